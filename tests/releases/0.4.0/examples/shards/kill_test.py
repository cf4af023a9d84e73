"""Writers work while three hosts grow to five, one restarts and one dies for good. Then another host may fail too."""
import random
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor


def value_of(key):
    return key * 5


with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(3) as pool:
    hosts = {}
    locks = {number: threading.Lock() for number in range(1, 6)}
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
        while (reply := ask(random.choice(list(hosts)), line)) == "" or reply.startswith("error"):
            time.sleep(0.001)
        return reply

    def write(name):
        keys = []
        while not enough.is_set():
            keys.append(f"{random.randrange(10**6):06}-{name}-{len(keys)}")
            assert ask_any(f"set {keys[-1]} {value_of(keys[-1])}") == "ok"
            progress.release()
            time.sleep(0.01)
        return keys

    def wait_for_writes():
        while progress.acquire(blocking=False):
            pass
        for _ in range(100):
            assert progress.acquire(timeout=100)

    def kill(number):
        hosts[number].kill()
        hosts[number].wait()

    def wait_for_rest(dead):
        while not all(ask(number, "ranges").endswith(f"{dead}; at rest") for number in (2, 3, 4, 5)):
            wait_for_writes()

    try:
        for number in (1, 2, 3):
            start(number)
        writers = [pool.submit(write, name) for name in "abc"]
        wait_for_writes()
        for number in (4, 5):
            start(number)
            while not (reply := ask(number, "ranges")) or reply.startswith("0 "):
                if not reply:  # it was refused during an election
                    start(number)
                wait_for_writes()
        kill(2)
        wait_for_writes()
        start(2)
        wait_for_rest(dead=0)
        kill(1)
        wait_for_rest(dead=1)
        enough.set()
        written = [key for writer in writers for key in writer.result(timeout=100)]
        while True:  # a split may still be under way
            counts = [ask(number, "ranges").split() for number in (2, 3, 4, 5)]
            if all(sum(int(each[0]) for each in counts) == 3 * int(count[2]) for count in counts):
                break
            time.sleep(0.1)
        kill(3)
        for key in written:
            assert ask_any(f"get {key}") == f"= {value_of(key)}", key
        ranges = int(ask_any("ranges").split()[2])
        assert ranges > 1
    finally:
        enough.set()
        for host in hosts.values():
            host.kill()
print(f"{len(written)} writes in {ranges} ranges")
