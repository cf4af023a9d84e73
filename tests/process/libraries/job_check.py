"""Checks that a job queue loses no job. A job makes a directory, so that another process can see that it has run."""
import contextlib
import functools
import itertools
import os
import subprocess
import tempfile
import time

import harness

MOST_WAITING = 5


def check_jobs(worker_command, enqueue):
    """Runs a worker, and calls `enqueue(port, path)` for all nodes until SIGTERM."""
    numbers = itertools.count()
    acknowledged = []

    def waiting():
        return [path for path in acknowledged if not os.path.exists(path)]

    def produce(port):
        assert worker.poll() is None, "the worker has ended"
        if len(waiting()) >= MOST_WAITING:
            harness.stopping.wait(0.02)
            return
        path = os.path.join(folder, str(next(numbers)))
        enqueue(port, path)
        acknowledged.append(path)
        if len(acknowledged) % 10 == 0:  # more often than the harness, because jobs are slow
            os.write(1, b"progress\n")

    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        worker = stack.enter_context(subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *worker_command], stdout=2))
        stack.callback(worker.kill)
        harness.repeat_until_stopped([functools.partial(produce, port) for port in harness.ports])
        deadline = time.monotonic() + 30
        while waiting() and worker.poll() is None and time.monotonic() < deadline:
            time.sleep(0.02)
        assert acknowledged and not waiting(), f"lost jobs: {waiting()}"
