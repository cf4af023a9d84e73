"""twice_test.py PROGRAM EXPECTED: runs a program twice in one directory, and compares the output of the second run."""
import subprocess
import sys
import tempfile

program, expected = sys.argv[1:]
command = [sys.executable, "-B", program] if program.endswith(".py") else [program]
with tempfile.TemporaryDirectory() as folder:
    outputs = [subprocess.check_output([*command, f"{folder}/data"], text=True) for _ in range(2)]
assert " / ".join(outputs[1].splitlines()) == expected, outputs
