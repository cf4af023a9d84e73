"""Writers work while a fourth host joins and each host is killed in turn: every acknowledged write is found."""
import random
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor

with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(3) as pool:
    hosts = {}
    locks = {number: threading.Lock() for number in (1, 2, 3, 4)}
    progress = threading.Semaphore(0)
    enough = threading.Event()
    deadline = time.monotonic() + 200

    def start(number):
        hosts[number] = subprocess.Popen([sys.argv[1], str(number), f"data-{number}"], cwd=folder, bufsize=0,
                                         stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def ask(number, line):
        """Empty if the host has ended."""
        assert time.monotonic() < deadline, line
        with locks[number]:
            host = hosts[number]
            try:
                host.stdin.write(line.encode() + b"\n")
            except BrokenPipeError:
                return ""
            return host.stdout.readline().decode().strip()

    def ask_any(line):
        while (reply := ask(random.choice(list(hosts)), line)) in ("", "retry") or reply.startswith("ask"):
            time.sleep(0.001)
        return reply

    def write(name):
        keys = []
        while not enough.is_set():
            keys.append(f"{random.randrange(10**6):06}-{name}-{len(keys)}")
            assert ask_any(f"set {keys[-1]} of-{keys[-1]}") == "ok"
            progress.release()
            time.sleep(0.01)
        return keys

    def wait_for_writes():
        while progress.acquire(blocking=False):
            pass
        for _ in range(100):
            assert progress.acquire(timeout=100)

    try:
        for number in (1, 2, 3):
            start(number)
        writers = [pool.submit(write, name) for name in "abc"]
        wait_for_writes()
        start(4)
        while not (reply := ask(4, "groups")) or reply.startswith("0 "):
            if not reply:  # it was refused during an election
                start(4)
            wait_for_writes()
        for number in (1, 2, 3, 4):
            hosts[number].kill()
            hosts[number].wait()
            wait_for_writes()
            start(number)
            wait_for_writes()
        enough.set()
        written = [key for writer in writers for key in writer.result(timeout=100)]
        for key in written:
            assert ask_any(f"get {key}") == f"= of-{key}", key
        ranges = int(ask_any("groups").split()[-1])
        assert ranges > 1
    finally:
        enough.set()
        for host in hosts.values():
            host.kill()
print(f"{len(written)} writes in {ranges} ranges")
