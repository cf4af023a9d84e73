"""Runs ./dev install --profile with the real compiler on a project of a few lines, and Keel's own training briefly."""
import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
PROJECT = """
cmake_minimum_required(VERSION 4.4)
project(small LANGUAGES CXX)
set(KEEL_PROFILE OFF CACHE STRING "")
include(cmake/KeelProfile.cmake)
add_library(libraries STATIC src/library.cpp)
keel_profile(libraries)
add_executable(keel-train EXCLUDE_FROM_ALL apps/train.cpp)
target_link_libraries(keel-train libraries)
set_target_properties(keel-train PROPERTIES RUNTIME_OUTPUT_DIRECTORY bin)
add_custom_target(keelctl)
install(TARGETS libraries DESTINATION lib COMPONENT dev)
"""
LIBRARY = "int step(int n) { return n % 2 ? 3 * n + 1 : n / 2; }\n"
TRAINING = "#include <unistd.h>\nint step(int);\nint main() { for (int n = 0; n < 100000; ++n) step(n); %s; }\n"


class Profile(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name)
        self.installed = self.root / "prefix/lib/liblibraries.a"
        for name in ("apps", "cmake", "include", "src"):
            (self.root / name).mkdir()
        for name in ("dev", "CMakePresets.json", "cmake/KeelProfile.cmake"):
            shutil.copy(REPOSITORY / name, self.root / name)
        (self.root / "CMakeLists.txt").write_text(PROJECT)
        (self.root / "src/library.cpp").write_text(LIBRARY)
        self.end_training_with("return 0")

    def end_training_with(self, statement):
        (self.root / "apps/train.cpp").write_text(TRAINING % statement)

    def run_in_root(self, *command, succeeds=True, compiler="g++"):
        ended = subprocess.run(command, cwd=self.root, env={**os.environ, "KEEL_NO_INSTALL": "1", "CXX": compiler},
                               text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(ended.returncode == 0, succeeds, ended.stdout)
        return ended.stdout

    def install(self, *options, **expected):
        return self.run_in_root("./dev", "install", "--prefix", "prefix", *options, **expected)

    def test_a_profile_is_used_only_for_the_sources_that_it_was_recorded_from(self):
        self.assertIn("Pass 1", self.install("--profile"))
        self.assertIn(b".text.hot", self.installed.read_bytes())
        self.assertNotIn(b"gcov", self.installed.read_bytes())
        self.assertNotIn("Pass 1", self.install("--profile"))

        (self.root / "src/library.cpp").write_text("int step(int n) { return n; }\n")
        self.assertIn("coverage-mismatch", self.run_in_root("cmake", "--build", "build/profile", succeeds=False))
        self.assertIn("Pass 1", self.install("--profile"))

    def test_an_upgraded_library_is_trained_again(self):
        header = self.root / "other_library.h"
        header.write_text(LIBRARY)
        (self.root / "src/library.cpp").write_text('#include "../other_library.h"\n')
        self.install("--profile")
        header.write_text("int step(int n) { return n; }\n")
        self.assertIn("Pass 1", self.install("--profile"))

    def test_a_source_that_was_changed_while_it_was_compiled_is_compiled_again(self):
        self.end_training_with("return 1")
        self.install("--profile", succeeds=False)
        source = self.root / "src/library.cpp"
        before = source.stat()
        source.write_text("int step(int n) { return n; }\n")
        os.utime(source, ns=(before.st_atime_ns, before.st_mtime_ns))
        self.end_training_with("return 0")
        self.install("--profile")
        self.assertTrue(self.installed.exists())

    def test_counters_are_never_installed_after_a_failed_training(self):
        self.end_training_with("return 1")
        self.assertIn("the training for the profile failed", self.install("--profile", succeeds=False))
        refusal = self.run_in_root("cmake", "--install", "build/profile", "--component", "dev", "--prefix", "prefix",
                                   succeeds=False)
        self.assertIn("only records a profile", refusal)
        self.assertFalse(self.installed.exists())
        self.install()
        self.assertNotIn(b"gcov", self.installed.read_bytes())

    def test_a_training_without_counts_does_not_pass_for_the_one_before(self):
        self.install("--profile")
        self.end_training_with("_exit(0)")
        self.assertIn("missing-profile", self.install("--profile", succeeds=False))

    @unittest.skipUnless(shutil.which("clang++-22"), "needs Clang")
    def test_clang_is_refused_before_anything_is_compiled(self):
        output = self.install("--profile", succeeds=False, compiler="clang++-22")
        self.assertIn("requires GCC", output)
        self.assertNotIn("Building", output)

    def test_the_training_reaches_every_kind_of_server_and_leaves_nothing(self):
        output = self.run_in_root(os.environ["KEEL_TRAIN"], "training", "100", os.environ["KEEL_KEELKV"])
        self.assertRegex(output, r"(?s)Replica, .*Client: .*groups: .*keelkv, ")
        self.assertFalse((self.root / "training").exists())


if __name__ == "__main__":
    unittest.main()
