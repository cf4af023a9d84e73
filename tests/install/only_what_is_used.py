"""Asks Ninja which sources each usual build compiles, and CMake what it says about missing libraries."""
import re
import subprocess
import tempfile
import unittest
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
PARTS = {
    "replica": r"src/server/replica/replica\.",
    "hosts": r"src/hosts/(?!log/|formats/|offline/)",
    "files of hosts": r"src/hosts/(log|formats|offline)/",
    "old formats": r"src/server/upgrade/",
    "recipes": r"src/recipes/",
    "simulator": r"src/sim/(?!trace/)",
    "TOML": r"apps/keelkv/config/config_file\.",
}
WHOLE = {"replica", "hosts", "files of hosts", "old formats"}


class Builds(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.tree = folder.name

    def configure(self, *options, status=0):
        ended = subprocess.run(["cmake", "-G", "Ninja", "-B", self.tree, "-DCMAKE_UNITY_BUILD=OFF", *options],
                               cwd=REPOSITORY, text=True, capture_output=True)
        self.assertEqual(ended.returncode, status, ended.stderr)
        return ended.stderr

    def parts_of(self, *targets):
        commands = subprocess.check_output(["ninja", "-C", self.tree, "-t", "commands", *targets], text=True)
        self.assertFalse("-Werror" in commands)
        return {name for name, pattern in PARTS.items() if re.search(pattern, commands)}

    def test_the_demo(self):
        self.configure("--preset", "quick")
        self.assertEqual(self.parts_of("keelkv", "keel-demo"), {"replica", "TOML"})

    def test_the_wheel_and_the_installation(self):
        self.configure("--preset", "release")
        self.assertEqual(self.parts_of("keel_c"), {"replica", "recipes"})
        self.assertEqual(self.parts_of("keelctl"), {"replica", "files of hosts", "old formats"})
        self.assertEqual(self.parts_of("libraries"), WHOLE | {"recipes", "simulator"})
        self.configure("--preset", "release", "-DKEEL_WITH_SIM=OFF")
        self.assertEqual(self.parts_of("libraries", "keelctl"), WHOLE | {"recipes"})

    def test_programs_of_another_project(self):
        self.configure("-S", "tests/install", f"-DKEEL={REPOSITORY}", "-DKEEL_WITH_SQLITE=ON")
        self.assertEqual(self.parts_of("with_one_group", "with_sqlite", "with_client"), {"replica"})
        self.assertEqual(self.parts_of("with_one_group_recipes"), {"replica", "recipes"})
        self.assertEqual(self.parts_of("with_keel"), WHOLE)
        self.assertEqual(self.parts_of("with_typed"), WHOLE)
        self.assertEqual(self.parts_of("with_recipes"), WHOLE | {"recipes"})

    def test_one_message_names_all_missing_libraries(self):
        hidden = [f"-DCMAKE_DISABLE_FIND_PACKAGE_{name}=ON" for name in ("fmt", "Boost", "CLI11", "GTest")]
        message = self.configure("--preset", "quick", *hidden, status=1)
        self.assertRegex(message, r"(?s)libfmt-dev.*libboost-json-dev.*libcli11-dev.*libgmock-dev")
        self.assertNotIn("xxHash", message)

    def test_no_source_includes_a_private_header_of_a_dependency(self):
        private = re.compile(r"^ *# *include <(?!keel/)(.*/)?(impl|details?|internal|bits)/.*", re.MULTILINE)
        files = [file for folder in ("include", "src", "apps", "examples", "tests", "cmake")
                 for file in (REPOSITORY / folder).rglob("*.[ch]pp")]
        self.assertGreater(len(files), 1000)
        self.assertEqual([file for file in files if private.search(file.read_text("utf-8"))], [])


if __name__ == "__main__":
    unittest.main()
