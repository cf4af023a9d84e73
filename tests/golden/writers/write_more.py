#!/usr/bin/env python3
"""Writes the golden data of what release 0.4 has added, with a release's own programs and libraries.

    write_more.py VERSION SOURCE BUILD

Run this after write.py, with the same arguments. SOURCE must be the release's tree, and BUILD must have libkeel-c too.
An archive that exists is kept. Each has a snapshot, and commands after it that are only in the log.
"""
import os
import subprocess
import sys
import tempfile
from pathlib import Path

from keelkv_version_3 import write_cluster
from write import HERE, pack, write_with_library


def write_with_package(program: str, source: Path, build: Path, folder: Path) -> None:
    release = {"PYTHONPATH": str(source / "python"), "KEEL_LIBRARY": str(next(build.rglob("libkeel-c.so.1")))}
    subprocess.run([sys.executable, "-B", HERE / program, folder], env=os.environ | release, check=True, timeout=300)


def main() -> None:
    version, source, build = sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3])
    writers = {
        "scripts": lambda folder: write_cluster(build / "bin", folder),
        "typed-python": lambda folder: write_with_package("typed_depot.py", source, build, folder),
        "typed": lambda folder: write_with_library("typed_depot.cpp", source, build, folder),
        "recipes": lambda folder: write_with_library("recipes.cpp", source, build, folder),
        "ranges": lambda folder: write_with_library("ranges_with_tails.cpp", source, build, folder),
    }
    for name, write in writers.items():
        if (HERE.parent / version / f"{name}.tar.gz").exists():
            continue
        with tempfile.TemporaryDirectory() as scratch:
            folder = Path(scratch, name)
            folder.mkdir()
            write(folder)
            pack(folder, version)


if __name__ == "__main__":
    main()
