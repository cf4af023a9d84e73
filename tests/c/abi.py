"""abi.py LIBRARY [--print]: keel.h and the library have the ABI in abi.txt, and the Python package agrees with them.

To add to the ABI, write the output of --print into abi.txt. Lines may be added there, and the size of a struct other
than keel_member may grow. Any other change breaks programs that were built before, so the abi.txt of each release in
tests/golden is checked too.
"""
import ctypes
import difflib
import re
import subprocess
import sys
import tempfile
from pathlib import Path

import keel
from keel import _abi

HERE = Path(__file__).resolve().parent
INCLUDE = HERE.parents[1] / "include"
HEADER = re.sub(r"//.*", "", (INCLUDE / "keel/keel.h").read_text())
STRUCTS = {name: [" ".join(field.split()) for field in body.split(";")[:-1]]
           for name, body in re.findall(r"typedef struct (\w+) \{(.*?)\}", HEADER, re.DOTALL)}


def name_of(declaration):
    return re.search(r"\(\*(\w+)\)|(\w+)$", declaration).group(0).strip("(*)")


def type_of(declaration):
    """Without the names of parameters, which are no part of the ABI."""
    return re.sub(r"(?<=[\w*]) \w+(?=[,)])", "", " ".join(declaration.split()))


def compiled_layout():
    """Structs and constants, from a program that is strict C99."""
    lines = [f'printf("{name} = %d\\n", {name});' for name in re.findall(r"(KEEL_\w+) =", HEADER)]
    for struct, fields in STRUCTS.items():
        lines.append(f'printf("{struct} has %zu bytes\\n", sizeof({struct}));')
        lines += [f'printf("{struct} at %zu: {type_of(field)}\\n", offsetof({struct}, {name_of(field)}));'
                  for field in fields]
    source = "#include <keel/keel.h>\n#include <stdio.h>\nint main(void) {\n" + "\n".join(lines) + "\n}\n"
    with tempfile.TemporaryDirectory() as folder:
        # A new field must not land in padding, which older programs need not have cleared.
        flags = ["-std=c99", "-pedantic", "-Wall", "-Wextra", "-Wstrict-prototypes", "-Wpadded", "-Werror"]
        subprocess.run(["gcc", *flags, f"-I{INCLUDE}", "-x", "c", "-", "-o", f"{folder}/layout"], input=source,
                       text=True, check=True)
        return subprocess.check_output([f"{folder}/layout"], text=True).splitlines()


def check_python(lines, functions):
    for struct, fields in STRUCTS.items():
        mirror = getattr(_abi, struct.removeprefix("keel_").title().replace("_", ""))
        assert f"{struct} has {ctypes.sizeof(mirror)} bytes" in lines, struct
        for field in fields:
            assert f"{struct} at {getattr(mirror, name_of(field)).offset}: {type_of(field)}" in lines, (struct, field)
    for name, (_, *parameters) in _abi.FUNCTIONS.items():
        declared = re.sub(r"\(\*\w*\)\(.*?\)", "", functions["keel_" + name])
        assert len(parameters) == (0 if "(void)" in declared else declared.count(",") + 1), name
    classes = {each.code for each in keel.Error.__subclasses__()}
    for name, number in re.findall(r"KEEL_(\w+) = (\d+)", re.search(r"enum keel_code \{.*?\}", HEADER, re.DOTALL)[0]):
        assert _abi.library().keel_code_name(int(number)).decode() == name.lower() and name.lower() in classes, name


def sizes_in(lines):
    return {name: int(size) for name, size in re.findall(r"^(\w+) has (\d+) bytes$", "\n".join(lines), re.M)}


def check_releases(lines):
    files = list(HERE.parent.glob("golden/*/abi.txt"))
    assert files, "tests/golden has no abi.txt"
    for file in files:
        released = file.read_text().splitlines()
        grown = {f"{name} has {size} bytes" for name, size in sizes_in(released).items()
                 if name != "keel_member" and sizes_in(lines).get(name, 0) > size}
        # A compiled program has only the value of a constant, so the name may go.
        unnamed = {line for line in released if " = " in line and not re.search(rf"\b{line.split()[0]}\b", HEADER)}
        # Nor has it the names of fields, so a field may become `reserved`, with the same place and type.
        reserved = {line for line in released if " at " in line and re.sub(r"\w+$", "reserved", line) in lines}
        lost = [line for line in released if line not in {*lines, *grown, *unnamed, *reserved}]
        assert not lost, f"{file} has what is gone or has changed: {lost}"


def main(library):
    declarations = re.findall(r"^(?:typedef \w+ \(\*keel_\w+\)|[\w *]+ keel_\w+)\(.*?\);", HEADER, re.DOTALL | re.M)
    functions = {re.search(r"(\w+)\(", each)[1]: each for each in declarations if not each.startswith("typedef")}
    lines = compiled_layout() + [type_of(each) for each in declarations]
    if "--print" in sys.argv:
        print("\n".join(lines))
        return
    pinned = (HERE / "abi.txt").read_text().splitlines()
    assert lines == pinned, "the ABI differs:\n" + "\n".join(difflib.unified_diff(pinned, lines, lineterm="", n=0))
    check_releases(lines)

    symbols = subprocess.check_output(["nm", "--dynamic", "--defined-only", library], text=True).splitlines()
    exported = {line.split()[2] for line in symbols if line.split()[1] != "A"}  # "A" is the version's own name
    others = [re.sub(r"//.*", "", header.read_text()) for header in INCLUDE.glob("keel/*.h") if header.name != "keel.h"]
    declared = {*functions, *re.findall(r"\b(keel_\w+)\(", "".join(others))}
    differences = exported ^ {f"{name}@@KEEL_C_1" for name in declared}
    assert not differences, f"exported or declared, but not both: {sorted(differences)}"
    assert "[libkeel-c.so.1]" in subprocess.check_output(["readelf", "--dynamic", library], text=True)
    check_python(lines, functions)
    print(f"{len(functions)} functions and {len(STRUCTS)} structs are as pinned")


main(sys.argv[1])
