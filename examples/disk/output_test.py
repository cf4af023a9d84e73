"""output_test.py DISK: the program prints the text of output.txt, which the manual quotes."""
import subprocess
import sys
import tempfile
from pathlib import Path

with tempfile.TemporaryDirectory() as folder:
    output = subprocess.check_output([sys.argv[1], folder], text=True)
assert output == Path(__file__).with_name("output.txt").read_text(), output
