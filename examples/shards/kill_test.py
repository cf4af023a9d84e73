"""Writers work while three hosts grow to five, one restarts and one dies for good. Then another host may fail too."""
import http.client
import json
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
    clients = []
    progress = threading.Semaphore(0)
    enough = threading.Event()
    deadline = time.monotonic() + 200

    def start(number):
        hosts[number] = subprocess.Popen([sys.argv[1], str(number), f"data-{number}"], cwd=folder)

    def start_client():
        client = subprocess.Popen([sys.argv[1], "client"], text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        clients.append(client)
        return client

    def admin(number, path, body=None):
        """The answer of a host's admin port; None after an error."""
        assert time.monotonic() < deadline, path
        connection = http.client.HTTPConnection("127.0.0.1", 7710 + number, timeout=70)
        try:
            connection.request("POST" if body else "GET", path, body and json.dumps(body),
                               {"Content-Type": "application/json", "Keel-Request": "1"})
            answer = connection.getresponse()
            return json.load(answer) if answer.status == 200 else None
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()

    def groups_of(number):
        return admin(number, "/groups") or {}

    def ask(client, line):
        while True:
            assert time.monotonic() < deadline, line
            print(line, file=client.stdin, flush=True)
            if not (reply := client.stdout.readline().strip()).startswith("error"):
                return reply
            time.sleep(0.001)

    def write(name, client):
        keys = []
        while not enough.is_set():
            keys.append(f"{random.randrange(10**6):06}-{name}-{len(keys)}")
            assert ask(client, f"set {keys[-1]} {value_of(keys[-1])}") == "ok"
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

    def is_at_rest(number, dead):
        placement = groups_of(number).get("placement", {})
        is_busy = any(placement.get(field) for field in ("moving", "next", "problem"))
        return placement.get("on") and not is_busy and len(placement["dead"]) == dead

    def wait_for_rest(dead):
        while not all(is_at_rest(number, dead) for number in (2, 3, 4, 5)):
            wait_for_writes()

    try:
        for number in (1, 2, 3):
            start(number)
        while admin(1, "/groups/create", {"id": 1, "begin": ""}) is None:
            time.sleep(0.2)
        writers = [pool.submit(write, name, start_client()) for name in "abc"]
        wait_for_writes()
        for number in (4, 5):
            start(number)
            while not groups_of(number).get("here"):
                if hosts[number].poll() is not None:  # it was refused during an election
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
            counts = [groups_of(number) for number in (2, 3, 4, 5)]
            if all(counts) and {3 * each["in_cluster"] for each in counts} == {sum(each["here"] for each in counts)}:
                break
            time.sleep(0.1)
        kill(3)
        for key in written:
            assert ask(clients[0], f"get {key}") == f"= {value_of(key)}", key
        ranges = counts[0]["in_cluster"]
        assert ranges > 1
    finally:
        enough.set()
        for process in [*hosts.values(), *clients]:
            process.kill()
            process.wait()
print(f"{len(written)} writes in {ranges} ranges")
