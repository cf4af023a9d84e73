"""Run by the Python of a virtual environment, with that environment on the PATH.

Checks that the engine and keelctl come from there, starts three servers, and kills the leader. It does so
without TLS and with it.
"""
import json
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

import keel

IDS = (1, 2, 3)
PATIENCE = 120
USER = "alice"


class Counter(keel.Machine):
    total = 0

    def execute(self, command):
        self.total += int(command.data)
        return str(self.total)

    def save(self):
        return str(self.total)

    def load(self, state):
        self.total = int(state)


def serve(id, folder, addresses, certificates):
    members = {each: addresses["peer"][str(each)] for each in IDS}
    with keel.Replica(Counter(), cluster="counter", id=id, members=members, directory=f"{folder}/{id}",
                      client_listen=addresses["client"][str(id)],
                      admin_listen=addresses["admin"][str(id)], tls_directory=certificates):
        sys.stdin.read()


def reserve_address(stack):
    """Bound without listening: no other program gets the port, and Keel can use it."""
    held = stack.enter_context(socket.socket())
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    held.bind(("127.0.0.1", 0))
    return f"127.0.0.1:{held.getsockname()[1]}"


def make_certificates(folder):
    nodes = [("node", "--id", str(id), "--host", "127.0.0.1") for id in IDS]
    for command, *words in [("init", "--name", "counter"), ("user", USER, "--role", "admin"), *nodes]:
        subprocess.run(["keelctl", "cert", command, folder, *words], check=True, stdout=subprocess.DEVNULL)
    return folder


def check_pythons_own_tls(address, certificates):
    host, port = address.split(":")
    context = ssl.create_default_context(cafile=f"{certificates}/ca.crt")
    with context.wrap_socket(socket.create_connection((host, port), PATIENCE), server_hostname=host) as connection:
        assert connection.version() == "TLSv1.3"


def wait_for_leader(admin_ports, certificates):
    tls = ["--tls-dir", certificates, "--user", USER] if certificates else []
    deadline = time.monotonic() + PATIENCE
    while True:
        status = subprocess.run(["keelctl", "status", "--json", "--admin", ",".join(admin_ports), *tls], text=True,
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


def run_cluster(with_tls):
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory())
        certificates = make_certificates(f"{folder}/certificates") if with_tls else None
        tls = {"tls_directory": certificates, "user": USER} if with_tls else {}
        addresses = {kind: {id: reserve_address(stack) for id in IDS} for kind in ("peer", "client", "admin")}
        client = stack.enter_context(keel.Client(list(addresses["client"].values()), cluster="counter", **tls))
        check_origins()
        servers = {}
        for id in IDS:
            command = [sys.executable, __file__, json.dumps([id, folder, addresses, certificates])]
            servers[id] = stack.enter_context(subprocess.Popen(command, stdin=subprocess.PIPE))
            stack.callback(servers[id].kill)
        assert client.submit("2", timeout=PATIENCE).text == "2"
        leader = wait_for_leader(addresses["admin"].values(), certificates)
        if with_tls:
            check_pythons_own_tls(addresses["admin"][leader], certificates)
        servers[leader].kill()
        servers[leader].wait()
        assert client.submit("3", timeout=PATIENCE).text == "5"


if __name__ == "__main__":
    if sys.argv[1:]:
        serve(*json.loads(sys.argv[1]))
    else:
        run_cluster(with_tls=False)
        run_cluster(with_tls=True)
