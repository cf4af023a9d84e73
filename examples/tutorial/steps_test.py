"""steps_test.py SERVER CLIENT: the steps of the tutorial, with the programs in C++ or in Python."""
import json
import os
import secrets
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"]
IDS = (1, 2, 3)
SERVER, CLIENT = ([sys.executable, "-B", path] if path.endswith(".py") else [path] for path in sys.argv[1:])
processes = []


def start(*command):
    processes.append(subprocess.Popen(command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
    return processes[-1]


def start_server(cluster, number):
    return start(*SERVER, cluster, str(number), *HOSTS)


def ask(client, line):
    client.stdin.write(line + "\n")
    client.stdin.flush()
    return client.stdout.readline().strip()


def expect(client, line, reply):
    actual = ask(client, line)
    assert actual == reply, f"{line}: expected {reply!r}, got {actual!r}"


def acquire(client, what):
    reply = ask(client, "acquire " + what)
    assert reply.startswith("granted with token "), reply
    return int(reply.split()[-1])


def wait_for(what, condition):
    deadline = time.monotonic() + 60
    while not (result := condition()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
    return result


def leader_if_all_are_ready():
    status = subprocess.run(["keelctl", "status", "--json"], text=True, capture_output=True)
    return status.returncode == 0 and json.loads(status.stdout.splitlines()[0])["leader"]


def follow_the_tutorial():
    servers = {number: start_server("locks", number) for number in IDS}
    wait_for("the first leader", leader_if_all_are_ready)
    client = start(*CLIENT, "locks", *HOSTS)
    token = acquire(client, "printer ada 3600")
    held = f"held by ada with token {token}"
    for line in ("acquire printer bob 60", "release printer bob", "show printer"):
        expect(client, line, held)
    for line in ("", "open", "release printer", "acquire door bob -1", "acquire door bob 99999999999999999999",
                 f"acquire {'x' * 2000} bob 1"):
        expect(client, line, "invalid command")
    acquire(client, "door bob 1")
    wait_for("the lock to expire", lambda: ask(client, "show door") == "free")

    leader = wait_for("a leader", leader_if_all_are_ready)
    servers[leader].kill()
    servers[leader].wait()
    expect(client, "show printer", held)
    assert acquire(client, "scanner bob 3600") > token
    servers[leader] = start_server("locks", leader)
    wait_for("the killed server", leader_if_all_are_ready)

    subprocess.run(["keelctl", "backup", "locks.backup"], check=True)
    client.kill()
    for server in servers.values():
        server.terminate()
        assert server.wait() == 0
    members = ",".join(f"{number}={host}:7301" for number, host in zip(IDS, HOSTS))
    for number in IDS:
        subprocess.run(["keelctl", "restore", "locks.backup", f"locks2-{number}", "--id", str(number),
                        "--name", "locks2", "--cluster", members], check=True)
        start_server("locks2", number)
    wait_for("the restored cluster", leader_if_all_are_ready)
    client = start(*CLIENT, "locks2", *HOSTS)
    expect(client, "show printer", held)
    expect(client, "release printer ada", "released")
    assert acquire(client, "printer bob 60") > 4_000_000_000_000


with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    Path("secret").write_text(secrets.token_hex(16))
    os.environ.update(KEELCTL_ADMIN=",".join(f"{host}:7303" for host in HOSTS), KEELCTL_TOKEN_FILE="secret")
    try:
        follow_the_tutorial()
    finally:
        for process in processes:
            process.kill()
            process.wait()
