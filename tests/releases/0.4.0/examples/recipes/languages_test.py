"""languages_test.py PROGRAM...: the programs and tour.py continue each other's counter and tokens."""
import re
import socket
import subprocess
import sys
import tempfile
from pathlib import Path

programs = [[each] for each in sys.argv[1:]] + [[sys.executable, "-B", Path(__file__).with_name("tour.py")]]
with tempfile.TemporaryDirectory() as folder, socket.socket() as port:
    port.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    port.bind(("127.0.0.1", 0))
    arguments = [f"127.0.0.1:{port.getsockname()[1]}", f"{folder}/data"]
    output = "".join(subprocess.check_output([*program, *arguments], text=True) for program in programs)
assert re.findall(r"this is run (\d+)", output) == ["1", "2", "3"], output
tokens = [int(each) for each in re.findall(r"with token (\d+)", output)]
assert len(tokens) == 3 and tokens == sorted(set(tokens)), output
assert "web/1 None" in output and "sending welcome ann" in output and "10.0.0.7:8080" in output, output
