"""Three servers of 0.1.0's example: they agree, refuse one that has lost its disk, and accept it after --forget.

Usage: lost_disk_test.py SERVER
"""
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
from pathlib import Path


class Cluster:
    def __init__(self, program: str, folder: Path) -> None:
        self.program = program
        self.folder = folder
        self.running: dict[int, subprocess.Popen[str]] = {}
        self.ports = [socket.socket() for _ in range(3)]  # bound, so that nobody else gets them
        for port in self.ports:
            port.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            port.bind(("127.0.0.1", 0))

    def start(self, node: int, *flags: str) -> None:
        self.stop(node)
        addresses = [f"127.0.0.1:{port.getsockname()[1]}" for port in self.ports]
        self.running[node] = subprocess.Popen(
            [self.program, *flags, str(node), str(self.folder / str(node)), *addresses],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def stop(self, node: int) -> None:
        if process := self.running.pop(node, None):
            process.kill()
            process.communicate()

    def add(self, node: int, number: int) -> str:
        process = self.running[node]
        assert process.stdin and process.stdout
        print(number, file=process.stdin, flush=True)
        return process.stdout.readline().strip()

    def total(self, node: int) -> str:
        """Adding 0 may be repeated if its outcome is unknown."""
        while (answer := self.add(node, 0)).startswith("error"):
            print(answer)
        return answer

    def says(self, node: int, words: str) -> bool:
        return any(words in line for line in self.running[node].stderr or [])


def check(cluster: Cluster) -> None:
    for node in (1, 2, 3):
        cluster.start(node)
    assert [cluster.total(node) for node in (1, 2, 3)] == ["0"] * 3
    answer = cluster.add(1, 42)
    total = cluster.total(3)
    assert answer == total == "42" or answer.startswith("error"), (answer, total)

    cluster.stop(3)
    shutil.rmtree(cluster.folder / "3")
    cluster.start(3)
    assert cluster.says(3, "another data directory")
    cluster.stop(3)

    for node in (1, 2):
        cluster.start(node, "--forget", "3")
    cluster.start(3)
    assert cluster.total(3) == total


def main() -> None:
    signal.signal(signal.SIGALRM, lambda *_: sys.exit("the servers hang"))
    signal.alarm(120)
    with tempfile.TemporaryDirectory() as folder:
        cluster = Cluster(sys.argv[1], Path(folder))
        try:
            check(cluster)
        finally:
            for node in (1, 2, 3):
                cluster.stop(node)


if __name__ == "__main__":
    main()
