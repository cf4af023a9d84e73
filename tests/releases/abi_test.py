"""abi_test.py FILE: today's ABI of libkeel-c has all that is in FILE, the abi.txt of a release.

tests/c/abi.py checks that today's abi.txt describes the library.
"""
import re
import sys
from pathlib import Path


def sizes(abi):
    return {name: int(size) for name, size in re.findall(r"^(\w+) has (\d+) bytes$", "\n".join(abi), re.M)}


def main(file):
    today = (Path(__file__).resolve().parents[1] / "c/abi.txt").read_text().splitlines()
    released = file.read_text().splitlines()
    assert sizes(released), f"{file} has no structs"
    grown = {f"{name} has {size} bytes" for name, size in sizes(released).items()
             if name != "keel_member" and sizes(today).get(name, 0) > size}
    lost = [line for line in released if line not in today and line not in grown]
    assert not lost, f"{file} has what is gone or has changed: {lost}"


if __name__ == "__main__":
    main(Path(sys.argv[1]))
