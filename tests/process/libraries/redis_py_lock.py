"""The Lock of Debian's python3-redis never has two holders."""
import functools
import time

import redis

import harness

LIFETIME = 1.0
holdings = []  # from when to when a client could be sure to hold the lock


def hold(client):
    lock = client.lock("lock", timeout=LIFETIME)
    asked = time.monotonic()
    if not lock.acquire(blocking=False):
        return
    acquired = time.monotonic()
    expires = asked + 0.9 * LIFETIME
    try:
        try:
            lock.reacquire()
            lock.extend(0.1)
        finally:
            holdings.append((acquired, min(time.monotonic(), expires)))
        lock.release()
        harness.count_progress()
    except redis.exceptions.LockNotOwnedError:
        assert time.monotonic() > expires, "the lock was lost before it expired"


harness.repeat_until_stopped([functools.partial(hold, redis.Redis("127.0.0.1", port)) for port in harness.ports])
certain = sorted(holding for holding in holdings if holding[0] < holding[1])
assert certain
for earlier, later in zip(certain, certain[1:]):
    assert earlier[1] <= later[0], f"two holders: {earlier} and {later}"
print("ok")
