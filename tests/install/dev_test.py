"""Runs ./dev on imitated systems, whose apt, CMake and CTest only record how they are called."""
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]


class Dev(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.root = Path(folder.name).resolve()
        for name in ("bin", "keel/packaging", "keel/scripts", "keel/tests"):
            (self.root / name).mkdir(parents=True)
        for name in ("dev", "packages.txt", "packaging/missing-packages", "scripts/clang++", "tests/report"):
            shutil.copy(REPOSITORY / name, self.root / "keel" / name)
        for name in "awk bash cat dirname echo env grep mkdir nproc realpath rm sed sort true xargs".split():
            (self.root / "bin" / name).symlink_to(shutil.which(name))
        self.program("cmake", 'test "$1" != --version || echo "cmake version 4.4.0"; echo "CXX=$CXX cmake $*"')
        self.program("ctest", 'echo "ctest $*"')
        self.program("sudo", 'shift; "$@"')

    def program(self, name, script):
        file = self.root / "bin" / name
        file.write_text(f"#!/bin/sh\n{script}\n")
        file.chmod(0o755)

    def apt(self, unknown="none", installed="none"):
        self.program("apt-get", 'echo "apt-get $*" >&2')
        self.program("dpkg-query", f"echo installed {installed}")
        self.program("apt-cache", f'for p; do case $p in {unknown}) ;; *) echo "$p:\n  Candidate: 1" ;; esac; done')

    def dev(self, *arguments, status=0):
        ended = subprocess.run(["keel/dev", *arguments], cwd=self.root, text=True, stdin=subprocess.DEVNULL,
                               env={"PATH": f"{self.root}/bin", "HOME": f"{self.root}/home"},
                               stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        self.assertEqual(ended.returncode, status, ended.stdout)
        return ended.stdout

    def installs(self, part_of_name):
        calls = [line for line in self.dev("test").splitlines() if line.startswith("apt-get")]
        return [word for call in calls for word in call.split() if part_of_name in word]

    def test_picks_a_boost_that_exists(self):
        self.apt()
        self.assertEqual(self.installs("boost"), ["libboost-json1.81-dev"])
        self.apt(unknown="*1.81*")
        self.assertEqual(self.installs("boost"), ["libboost-json-dev"])

    def test_keeps_an_installed_boost_unless_it_is_too_old(self):
        self.apt(unknown="*1.81*", installed="libboost-json1.88-dev")
        self.assertEqual(self.installs("boost"), [])
        self.apt(installed="libboost-dev")
        self.assertEqual(self.installs("boost"), ["libboost-json1.81-dev"])

    def test_an_unknown_package_does_not_keep_the_others_from_being_installed(self):
        self.apt(unknown="mold")
        self.assertEqual(self.installs("mold") + self.installs("fmt"), ["libfmt-dev"])

    def test_the_tools_of_the_other_tier_are_required(self):
        self.apt()  # it installs nothing
        self.assertRegex(self.dev("setup", status=1), "dev: missing packages: .*python3-gevent")

    def test_the_quick_tier_installs_no_browser_or_database(self):
        self.apt()
        self.assertEqual(self.installs("chromium") + self.installs("rocksdb"), [])

    def test_goes_on_without_apt_and_says_what_the_other_tier_adds(self):
        self.assertRegex(self.dev("test"), r"(?s)CXX= cmake --preset quick.*ctest.*\./dev test all adds")

    def test_uses_only_a_clang_that_works(self):
        self.program("g++", "echo /gcc/16/libgcc.a")
        self.program("clang++-22", "exit 1")
        self.assertIn("CXX= cmake --preset quick", self.dev("test"))
        self.program("clang++-22", 'test "$1" = --gcc-install-dir=/gcc/16')
        self.assertIn("/scripts/clang++ cmake --preset quick", self.dev("test"))

    def test_names_the_versions_if_cmake_is_too_old(self):
        self.program("cmake", "echo cmake version 3.25.1")
        self.assertIn("needs CMake 4.4 or later", self.dev("test", status=1))

    def test_fetches_node_only_if_it_is_too_old(self):
        self.program("npm", "exit 0")
        self.program("node", "echo v20.20.2")
        self.assertIn("need Node.js 26", self.dev("setup"))
        self.program("micromamba", 'echo "micromamba $*"; mkdir -p build/node')
        self.program("node", "echo v26.0.0")
        self.assertEqual(self.dev("setup"), "")
        self.program("node", "echo v20.20.2")
        self.assertRegex(self.dev("setup"), "micromamba create .* nodejs>=26")

    def test_a_failure_in_either_tier_fails_all(self):
        for tree in ("quick", "debug"):
            self.program("ctest", f'echo "ctest $2"; test "$2" != build/{tree}')
            self.assertRegex(self.dev("test", "all", status=1), r"(?s)ctest build/quick.*TIER=slow.*ctest build/debug")

    def test_a_filter_reaches_every_test(self):
        self.assertRegex(self.dev("test", "--filter", "Raft"), r"(?s)TIER=all.*build/debug .*-R Raft")

    def test_a_skipped_test_says_why(self):
        log = self.root / "keel/build/quick/Testing/Temporary/LastTest.log"
        log.parent.mkdir(parents=True)
        log.write_text("1/3 Test: a\na.cpp:7: Skipped\nneeds root\n2/3 Test: b\n3/3 Test: c\nSkipped: not its turn\n")
        self.assertIn("\nskipped a: needs root\nskipped c: not its turn\n", self.dev("test"))

    def test_an_installation_keeps_its_parts(self):
        self.assertIn("SIM=OFF -DKEEL_WITH_ROCKSDB=OFF", self.dev("install", "--prefix", "my tools"))
        targets = self.root / "my tools/lib/cmake/keel/keelTargets.cmake"
        targets.parent.mkdir(parents=True)
        targets.write_text("add_library(keel::sim STATIC IMPORTED)\n")
        self.assertIn("SIM=ON -DKEEL_WITH_ROCKSDB=ON", self.dev("install", "RocksDB", "--prefix", "my tools"))

    def test_the_prefix_may_begin_with_a_tilde(self):
        self.assertIn(f"installed in {self.root}/home/.local.", self.dev("install", "--prefix=~/.local/"))

    def test_an_unknown_part_is_refused_before_anything_is_built(self):
        self.assertRegex(self.dev("install", "rocks", status=1), r"\Adev: unexpected argument 'rocks'.*\[rocksdb\]")


if __name__ == "__main__":
    unittest.main()
