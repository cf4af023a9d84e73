"""Runs the example twice on one directory: the count survives, and the token rises."""

import socket
import subprocess
import sys
import tempfile


def token_of_run(command: list[str], count: int) -> int:
    """Orders one report, and waits for its reply and its publication."""
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
        assert program.stdin and program.stdout
        print("sales", file=program.stdin, flush=True)
        token, answered = 0, False
        while not (token and answered):
            line = program.stdout.readline()
            if line.startswith(f"published {count} "):
                token = int(line.split()[-1])
            elif not line.startswith("published "):
                assert line == f"report {count} on sales\n", line
                answered = True
        program.communicate()
        assert program.returncode == 0
        return token


def main() -> None:
    with tempfile.TemporaryDirectory() as directory, socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind(("127.0.0.1", 0))
        command = [sys.argv[1], "1", directory, f"127.0.0.1:{reserved.getsockname()[1]}"]
        assert token_of_run(command, 1) < token_of_run(command, 2)


main()
