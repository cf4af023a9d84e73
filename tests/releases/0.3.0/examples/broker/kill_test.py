"""Publishers and consumers work while the leader is killed three times: each message arrives exactly once."""
import os
import queue
import subprocess
import sys
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor

with tempfile.TemporaryDirectory() as folder, ThreadPoolExecutor(8) as pool:
    processes = []
    leaders = queue.Queue()
    progress = threading.Semaphore(0)
    enough = threading.Event()

    def start(*command):
        processes.append(subprocess.Popen(command, cwd=folder, text=True, stdin=subprocess.PIPE,
                                          stdout=subprocess.PIPE))
        return processes[-1]

    def serve(number):
        server = start(sys.argv[1], "serve", str(number), f"data-{number}", "archive")

        def watch():
            for line in server.stdout:
                leaders.put((int(line.split()[-1]), number))
        threading.Thread(target=watch, daemon=True).start()
        return server

    def send(publisher, delay, text):
        print(delay, text, file=publisher.stdin, flush=True)
        reply = publisher.stdout.readline()
        assert reply == "ok\n", reply
        return text

    def publish(name, publisher):
        sent = []
        while not enough.is_set():
            sent.append(send(publisher, len(sent) % 3 * 150, f"{name} says {len(sent)}"))
            progress.release()
        return sent

    def receive(process):
        """The lines up to the last message, which is published with the longest delay."""
        lines = []
        for line in process.stdout:
            if line.endswith(" the end\n"):
                return lines
            lines.append(line.rstrip())
        raise AssertionError("a consumer has ended")

    try:
        servers = {number: serve(number) for number in (1, 2, 3)}
        open(os.path.join(folder, "archive"), "a").close()
        consumers = [pool.submit(receive, start(sys.argv[1], "consume")) for _ in range(2)]
        archive = pool.submit(receive, start("tail", "-n", "+1", "-f", "archive"))
        publishers = [pool.submit(publish, name, start(sys.argv[1], "publish")) for name in "abcd"]
        token = 0
        for _ in range(3):
            newer, leader = leaders.get(timeout=60)
            while newer <= token or not leaders.empty():
                newer, leader = max((newer, leader), leaders.get(timeout=60))
            token = newer
            while progress.acquire(blocking=False):
                pass
            for _ in range(200):
                assert progress.acquire(timeout=60)
            servers[leader].kill()
            servers[leader].wait()
            servers[leader] = serve(leader)
        enough.set()
        sent = sorted(text for publisher in publishers for text in publisher.result(timeout=120))
        send(start(sys.argv[1], "publish"), 300, "the end")

        first, second = (consumer.result(timeout=60) for consumer in consumers)
        assert first == second
        assert sorted(line.split(" ", 1)[1] for line in first) == sent
        rows = [line.split(" ", 1) for line in archive.result(timeout=60)]
        assert [rest for _, rest in rows] == first
        tokens = [int(each) for each, _ in rows]
        assert tokens == sorted(tokens)
    finally:
        enough.set()
        for process in processes:
            process.kill()
print(f"{len(sent)} messages, each of them once")
