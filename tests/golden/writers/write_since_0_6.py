#!/usr/bin/env python3
"""Writes the golden data that releases have from 0.6 on, with a release's own libraries.

    write_since_0_6.py VERSION SOURCE BUILD

Run this after write_level_4.py, with the same arguments. An archive that exists is kept.
"""
import sys
import tempfile
from pathlib import Path

from write import HERE, pack, write_with_library

WRITERS = {"plain": "plain_orders.cpp", "holds": "held_ids.cpp", "split": "split_without_a_host.cpp"}


def main() -> None:
    version, source, build = sys.argv[1], Path(sys.argv[2]), Path(sys.argv[3])
    for name, program in WRITERS.items():
        if (HERE.parent / version / f"{name}.tar.gz").exists():
            continue
        with tempfile.TemporaryDirectory() as scratch:
            folder = Path(scratch, name)
            folder.mkdir()
            write_with_library(program, source, build, folder)
            pack(folder, version)


if __name__ == "__main__":
    main()
