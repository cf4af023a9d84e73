"""The build backend of the Python package, with the engine in the build tree that KEEL_BUILD_DIR names."""
import base64
import csv
import email
import hashlib
import os
import platform
import shutil
import subprocess
import sys
import tarfile
import tempfile
import unittest
import venv
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
REPOSITORY = HERE.parents[1]
UNSET = ("KEEL_LIBRARY", "KEEL_SYSTEM_LIBRARY", "PYTHONPATH", "LD_LIBRARY_PATH", "CXX")


class Wheel(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="keel wheel ")
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)

    def call(self, *command, status=0, **variables):
        environment = {name: value for name, value in os.environ.items() if name not in UNSET}
        ended = subprocess.run(command, cwd=self.folder, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                               env={**environment, "PYTHONDONTWRITEBYTECODE": "1", **variables})
        self.assertEqual(ended.returncode, status, ended.stdout)
        return ended.stdout

    def hook(self, name, source=REPOSITORY, **options):
        """Calls the backend as pip does, which would take longer."""
        return self.call(sys.executable, "-c", f"import keel_wheel; keel_wheel.{name}('.')",
                         PYTHONPATH=str(source / "python/backend"), **options)

    def pip(self, *arguments, **options):
        return self.call(sys.executable, "-m", "pip", "--no-cache-dir", *arguments, "--no-index", **options)

    def install(self, *what, **options):
        venv.create(self.folder / "venv", symlinks=True)
        python = self.folder / "venv/bin/python"
        self.pip("--python", python, "install", "--no-compile", *what, **options)
        return python

    def test_the_wheel_is_complete_and_runs_a_cluster(self):
        self.pip("wheel", REPOSITORY)
        [file] = self.folder.glob(f"keel_raft-*-py3-none-linux_{platform.machine()}.whl")
        with zipfile.ZipFile(file) as wheel:
            info = "-".join(file.name.split("-")[:2]) + ".dist-info"
            self.assertEqual(wheel.read(f"{info}/licenses/LICENSE"), (REPOSITORY / "LICENSE").read_bytes())
            self.assertIn("Raft", email.message_from_bytes(wheel.read(f"{info}/METADATA")).get_payload())
            self.assertIn("keel/py.typed", wheel.namelist())
            *rows, _ = csv.reader(wheel.read(f"{info}/RECORD").decode().splitlines())
            self.assertEqual(len(rows), len(wheel.namelist()) - 1)
            for name, digest, _ in rows:
                actual = base64.urlsafe_b64encode(hashlib.sha256(wheel.read(name)).digest()).decode()
                self.assertEqual(digest + "=", "sha256=" + actual)
        python = self.install(file)
        self.check_engine(next(self.folder.glob("venv/lib/*/site-packages/keel/_native")))
        self.call(python, HERE / "installed_cluster.py", PATH=str(python.parent))

    def check_engine(self, folder):
        """Everything that it links is in the wheel, or comes with Debian's Python."""
        of_the_system = r"^(ld-linux.*|lib(c|m|gcc_s|stdc\+\+|ssl|crypto|sqlite3|pthread|dl|rt))\.so"
        for name in ("libkeel-c.so.1", "keelctl"):
            description = self.call("readelf", "--sections", "--dynamic", folder / name)
            self.assertNotRegex(description, r"\.symtab|\.debug_")
            needed = [line.partition("[")[2][:-1] for line in description.splitlines() if "(NEEDED)" in line]
            self.assertIn("libc.so.6", needed)
            for library in needed:
                if not (folder / library).exists():
                    self.assertRegex(library, of_the_system)

    def test_pip_names_missing_programs(self):
        output = self.pip("wheel", REPOSITORY / "python", status=1, PATH=str(self.folder))
        self.assertIn("needs GCC 16, CMake 4.4 and Ninja. Not on the PATH: CMake, GCC, Ninja.", output)

    def test_a_missing_library_is_named_before_anything_is_compiled(self):
        (self.folder / "without.cmake").write_text("set(CMAKE_DISABLE_FIND_PACKAGE_fmt ON)\n")
        query = self.folder / "dpkg-query"
        query.write_text(f'#!/bin/sh\n{shutil.which("dpkg-query") or "true"} "$@" | grep -v libfmt-dev\n')
        query.chmod(0o755)
        output = self.hook("build_wheel", status=1, KEEL_BUILD_DIR="", PATH=f"{self.folder}:{os.environ['PATH']}",
                           CMAKE_TOOLCHAIN_FILE=str(self.folder / "without.cmake"))
        self.assertRegex(output, r"CMake did not find.*are missing:\s+apt-get install .*libfmt-dev")
        self.assertNotIn("Building CXX", output)

    def test_a_relative_build_folder_is_refused(self):
        self.assertIn("expected an absolute path", self.hook("build_wheel", status=1, KEEL_BUILD_DIR="build"))

    def test_the_source_distribution_builds_a_wheel_for_the_library_of_the_system(self):
        self.hook("build_sdist")
        [file] = self.folder.glob("*.tar.gz")
        with tarfile.open(file) as archive:
            archive.extractall(self.folder)
        source = self.folder / file.name.removesuffix(".tar.gz")
        for name in ("PKG-INFO", "pyproject.toml", "CMakeLists.txt", "src/c/exports.map", "apps/keelctl/main.cpp"):
            self.assertTrue((source / name).exists(), name)
        self.hook("build_wheel", source, KEEL_SYSTEM_LIBRARY="1")
        [file] = self.folder.glob("*-py3-none-any.whl")
        with zipfile.ZipFile(file) as wheel:
            self.assertIn("keel/__init__.py", wheel.namelist())
            self.assertNotRegex(" ".join(wheel.namelist()), "_native/|entry_points")

    def test_an_editable_installation_uses_the_checkout(self):
        python = self.install("--editable", REPOSITORY / "python")
        self.assertEqual(self.call(python, "-c", "import keel; print(keel.__file__)"),
                         f"{REPOSITORY}/python/keel/__init__.py\n")


if __name__ == "__main__":
    unittest.main()
