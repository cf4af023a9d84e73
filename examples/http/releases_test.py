"""releases_test.py LEDGER1 LEDGER2: the steps of docs/guide/http-service.md, with an upgrade and a rollback."""
import http.client
import subprocess
import sys
import tempfile
import time

NODES = (1, 2, 3)
running = {}


def call(port, method, path, body=None, headers=None):
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=30)
    try:
        connection.request(method, path, body, headers or {})
        response = connection.getresponse()
        return response.status, response.read().decode().strip()
    except OSError as error:
        return 504, str(error)
    finally:
        connection.close()


def post(node, key, form):
    headers = {"Idempotency-Key": key, "Content-Type": "application/x-www-form-urlencoded"}
    return call(26720 + node, "POST", "/accounts/ann", form, headers)


def until(is_done, attempt):
    deadline = time.monotonic() + 60
    while not is_done(answer := attempt()):
        assert time.monotonic() < deadline, answer
    return answer


def success(attempt):
    return until(lambda answer: answer[0] == 200, attempt)[1]


def deposit(node, key, form):
    return success(lambda: post(node, key, form))


def show(node):
    return success(lambda: call(26720 + node, "GET", "/accounts/ann"))


def start(node, release):
    running[node] = subprocess.Popen([sys.argv[release], str(node), f"{folder}/{node}"])


def wait_until_ready():
    for node in NODES:
        success(lambda: call(26710 + node, "GET", "/ready"))


def stop(node):
    running[node].terminate()
    assert running[node].wait() == 0


def restart(node, release):
    stop(node)
    start(node, release)
    wait_until_ready()


def follow_the_guide():
    for node in NODES:
        start(node, 1)
    wait_until_ready()
    assert deposit(1, "a", "amount=5") == "5"
    assert deposit(2, "a", "amount=5") == "5"
    assert show(3) == "5"
    for key, form in (("", "amount=5"), ("x", ""), ("x", "amount=-1"), ("x", "amount=5x"), ("x", "amount=4294967296")):
        assert post(1, key, form)[0] == 400

    restart(1, 2)
    assert deposit(1, "b", "amount=1") == "6"
    until(lambda answer: answer[0] == 503 and "version" in answer[1], lambda: post(1, "c", "amount=1&note=rent"))
    restart(2, 2)
    restart(3, 2)
    assert deposit(1, "d", "amount=1") == "7"

    for node in NODES:
        restart(node, 1)
    assert show(1) == "7"

    for node in NODES:
        restart(node, 2)
    assert deposit(1, "c", "amount=1&note=rent") == "8"
    assert show(3) == "8 (rent)"
    stop(3)
    start(3, 1)
    assert running[3].wait() == 1, "the first release must refuse data that has a note"
    start(3, 2)
    assert show(3) == "8 (rent)"


with tempfile.TemporaryDirectory() as folder:
    try:
        follow_the_guide()
    finally:
        for process in running.values():
            process.kill()
            process.wait()
