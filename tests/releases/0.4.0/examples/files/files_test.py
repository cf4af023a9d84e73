"""The log stays small, and the leader sends less than with the files in the log."""
import re
import subprocess
import sys
import tempfile

with tempfile.TemporaryDirectory() as folder:
    shown = subprocess.run([sys.argv[1], folder], check=True, text=True, capture_output=True).stdout
print(shown)
(beside_log, beside_sent), (inside_log, inside_sent) = (
    map(int, found) for found in re.findall(r"log (\d+) bytes, leader sent (\d+) bytes", shown))
assert beside_log < 100_000 < 96_000_000 < inside_log
if "did not lead throughout" not in shown:  # after an election, the leader has sent only a part
    assert beside_sent < inside_sent
