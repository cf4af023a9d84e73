"""Run by the Python of a virtual environment, with that environment on the PATH.

Checks that the engine and keelctl come from there, starts three servers, and kills the leader.
"""
import json
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import keel

IDS = (1, 2, 3)
PATIENCE = 120


class Counter(keel.Machine):
    total = 0

    def execute(self, command):
        self.total += int(command.data)
        return str(self.total)


def serve(id, folder, addresses):
    members = {each: addresses["peer"][str(each)] for each in IDS}
    with keel.Replica(Counter(), cluster="counter", id=id, members=members, directory=f"{folder}/{id}",
                      start="new_cluster", sessions=True, client_listen=addresses["client"][str(id)],
                      admin_listen=addresses["admin"][str(id)]):
        sys.stdin.read()


def reserve_address(stack):
    """Bound without listening: no other program gets the port, and Keel can use it."""
    held = stack.enter_context(socket.socket())
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    held.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{held.getsockname()[1]}"


def wait_for_leader(admin_ports):
    deadline = time.monotonic() + PATIENCE
    while True:
        status = subprocess.run(["keelctl", "status", "--json", "--admin", ",".join(admin_ports)], text=True,
                                capture_output=True)
        if status.returncode == 0 and (leader := json.loads(status.stdout.splitlines()[0])["leader"]):
            return leader
        assert status.stdout and time.monotonic() < deadline, status


def check_origins():
    prefix = Path(sys.prefix).resolve()
    assert Path(shutil.which("keelctl")).resolve().is_relative_to(prefix), shutil.which("keelctl")
    assert keel.__version__ in subprocess.check_output(["keelctl", "--version"], text=True)
    for name in ("libkeel-c", "libfmt"):
        mapped = [line for line in Path("/proc/self/maps").read_text().splitlines() if name in line]
        assert all(str(prefix) in line for line in mapped), mapped
        assert mapped or name != "libkeel-c"


def main():
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        addresses = {kind: {id: reserve_address(stack) for id in IDS} for kind in ("peer", "client", "admin")}
        client = stack.enter_context(keel.Client(list(addresses["client"].values()), cluster="counter",
                                                 exactly_once=True))
        check_origins()
        servers = {}
        for id in IDS:
            command = [sys.executable, __file__, str(id), folder, json.dumps(addresses)]
            servers[id] = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE))
            stack.callback(servers[id].kill)
        assert client.submit("2", timeout=PATIENCE).text == "2"
        leader = servers[wait_for_leader(addresses["admin"].values())]
        leader.kill()
        leader.wait()
        assert client.submit("3", timeout=PATIENCE).text == "5"


if __name__ == "__main__":
    serve(int(sys.argv[1]), sys.argv[2], json.loads(sys.argv[3])) if sys.argv[1:] else main()
