"""What the Python programs of keelkv_libraries_test.cpp have in common."""
import itertools
import os
import signal
import sys
import threading
import traceback

import redis

ports = [int(word) for word in sys.argv[1:]]
stopping = threading.Event()
_done = itertools.count(1)
_FAILOVER_WORDS = ("TIMEOUT", "TRYAGAIN", "CLUSTERDOWN", "LOADING")


def count_progress():
    if next(_done) % 25 == 0:
        os.write(1, b"progress\n")


def is_from_failover(error):
    return isinstance(error, redis.ConnectionError) or any(word in str(error) for word in _FAILOVER_WORDS)


def _repeat(step):
    while not stopping.is_set():
        try:
            step()
        except Exception as error:
            if not is_from_failover(error):
                traceback.print_exc()
                os._exit(1)
            stopping.wait(0.02)


def repeat_until_stopped(steps):
    """Repeats each function in a thread of its own, until SIGTERM. Only the errors of a failover are tolerated."""
    signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])
    threads = [threading.Thread(target=_repeat, args=[step]) for step in steps]
    for thread in threads:
        thread.start()
    signal.sigwait([signal.SIGTERM])
    stopping.set()
    for thread in threads:
        thread.join()
