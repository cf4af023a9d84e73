"""Three processes. The leader is killed with SIGKILL and started again, twice: no word is lost."""
import re
import socket
import subprocess
import sys
import tempfile
import time


def reserve_port() -> socket.socket:
    """Bound, but not listening: the system gives the port to nobody else, and a node can listen on it."""
    reserved = socket.socket()
    reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reserved.bind(("127.0.0.1", 0))
    return reserved


def start(number: int) -> subprocess.Popen[str]:
    addresses = [f"127.0.0.1:{port.getsockname()[1]}" for port in ports]
    return subprocess.Popen([sys.argv[1], str(number), f"{folder}/{number}", *addresses], text=True,
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE)


def add_word(number: int) -> int:
    """Adds a new word through this node, checks that it has all the others, and returns its leader."""
    words.append(f"word{len(words)}")
    deadline = time.monotonic() + 60
    while True:
        print(words[-1], file=nodes[number].stdin, flush=True)
        answer = nodes[number].stdout.readline()
        if (added := re.fullmatch(r"(\d+) words, leader (\d)\n", answer)) and int(added[2]) in nodes:
            assert int(added[1]) == len(words), (answer, words)
            return int(added[2])
        assert answer and time.monotonic() < deadline, f"node {number}: {answer or 'has ended'}"
        time.sleep(0.05)


ports = [reserve_port() for _ in range(3)]
words: list[str] = []
with tempfile.TemporaryDirectory() as folder:
    nodes = {number: start(number) for number in (1, 2, 3)}
    try:
        for _ in range(2):
            leader = [add_word(number) for number in nodes][-1]
            with nodes.pop(leader) as killed:
                killed.kill()
            for number in nodes:
                add_word(number)
            nodes[leader] = start(leader)
        for number in nodes:
            add_word(number)
        for node in nodes.values():
            node.stdin.close()
            assert node.wait(60) == 0
    finally:
        for node in nodes.values():
            node.kill()
            node.wait()
print(f"all nodes have {len(words)} words")
