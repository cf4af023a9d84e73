#!/usr/bin/env python3
"""Writes the golden data of what release 0.5 has added, with a release's own programs and libraries.

    write_level_4.py VERSION SOURCE BUILD

Run this after write_more.py, with the same arguments. An archive that exists is kept.
"""
import sys
import tempfile
from pathlib import Path

from keelkv_version_4 import write_databases
from write import HERE, pack, write_with_library
from write_more import write_with_package


def main() -> None:
    version, source, build = sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3])
    writers = {
        "databases": lambda folder: write_databases(build / "bin", folder),
        "results-python": lambda folder: write_with_package("recorded_orders.py", source, build, folder),
        "results": lambda folder: write_with_library("recorded_stock.cpp", source, build, folder),
        "segments": lambda folder: write_with_library("reused_segments.cpp", source, build, folder),
        "merges": lambda folder: write_with_library("merged_ranges.cpp", source, build, folder),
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
