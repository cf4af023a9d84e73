"""keelkv processes on loopback, each of which runs one of two versions."""
import contextlib
import hashlib
import json
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time
import urllib.request
from dataclasses import dataclass
from pathlib import Path

PATIENCE = 60  # seconds; only ends a check that hangs
OLD_LEVEL = 4  # the format level with which the old release founds a cluster
NEWEST_LEVEL = 5


class Failure(Exception):
    pass


class Refused(Exception):
    """An error reply of keelkv."""


def expect(condition, message):
    if not condition:
        raise Failure(message)


def wait_for(what, condition):
    """Returns the first true result. A node that does not answer yet counts as false."""
    deadline = time.monotonic() + PATIENCE
    while True:
        last = ""
        try:
            if result := condition():
                return result
        except (OSError, Refused) as error:
            last = f"; last error: {error}"
        expect(time.monotonic() < deadline, f"waited {PATIENCE} s for {what}{last}")
        time.sleep(0.05)


@contextlib.contextmanager
def unchanged(node):
    """Nothing may change the directory of this node meanwhile."""
    def files():
        return {str(file.relative_to(node.data)): hashlib.sha256(file.read_bytes()).digest()
                for file in node.data.rglob("*") if file.is_file()}

    before = files()
    yield
    after = files()
    changed = sorted(name for name in before | after if before.get(name) != after.get(name))
    expect(not changed, f"the directory of {node} was refused, but these files have changed: {changed}")


class Connection:
    """A client of the Redis protocol that never repeats a command."""

    def __init__(self, port):
        with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as connected:
            self._stream = connected.makefile("rwb")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._stream.close()

    def call(self, *words):
        parts = [f"*{len(words)}\r\n", *(f"${len(word)}\r\n{word}\r\n" for word in words)]
        self._stream.write("".join(parts).encode())
        self._stream.flush()
        return self._reply()

    def _reply(self):
        line = self._stream.readline().decode()
        if not line.endswith("\r\n"):
            raise ConnectionError("the node closed the connection")
        kind, text = line[0], line[1:-2]
        if kind == "-":
            raise Refused(text)
        if kind == "*":
            return [self._reply() for _ in range(int(text))]
        if kind == "$":
            return None if text == "-1" else self._stream.read(int(text) + 2)[:-2].decode()
        return text


@dataclass(frozen=True)
class Version:
    name: str
    programs: Path

    def try_keelctl(self, *words):
        environment = {name: value for name, value in os.environ.items() if not name.startswith("KEELCTL_")}
        return subprocess.run([self.programs / "keelctl", *map(str, words)], capture_output=True, text=True,
                              env=environment, timeout=2 * PATIENCE)

    def keelctl(self, *words):
        ended = self.try_keelctl(*words)
        expect(ended.returncode == 0,
               f"{self.name} keelctl {' '.join(map(str, words))}: status {ended.returncode}: {ended.stderr.strip()}")
        return ended.stdout


class Ports:
    """Ports that stay bound here, so that no other program gets them while a node is down."""

    def __init__(self):
        self._first = int(os.environ.get("KEEL_PORT", 0))
        self._sockets = []

    def take(self):
        held = socket.socket()
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", self._first and self._first + len(self._sockets)))
        self._sockets.append(held)
        return held.getsockname()[1]


class Node:
    def __init__(self, number, folder, ports):
        self.id = number
        self.data = folder / f"node-{number}"
        self.log = folder / f"node-{number}.log"
        self.port = ports.take()
        self.address = f"127.0.0.1:{ports.take()}"
        self.admin = f"127.0.0.1:{ports.take()}"
        self.flags = []  # how it finds its cluster
        self.version = None
        self._process = None

    def __str__(self):
        return f"node {self.id} ({self.version.name})"

    def start(self, version):
        self.version = version
        command = [version.programs / "keelkv", "--id", str(self.id), "--listen", f"127.0.0.1:{self.port}",
                   "--admin", self.admin, "--data", self.data, "--log-level", "info",
                   "--segment-size", "64kb", "--max-log-bytes", "32mb"]  # small files, so that snapshots soon free some
        with self.log.open("a") as log:
            print(f"== starting the {version.name} version", file=log, flush=True)
            self._process = subprocess.Popen(command + self.flags, stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def stop(self):
        self._process.send_signal(signal.SIGTERM)
        status = self.wait()
        expect(status == 0, f"{self} ended with status {status}")

    def kill(self):
        if self._process is not None:
            self._process.kill()
            self.wait()

    def wait(self):
        wait_for(f"the end of {self}", lambda: self._process.poll() is not None)
        status, self._process = self._process.returncode, None
        return status

    def status(self):
        expect(self._process.poll() is None, f"{self} has ended with status {self._process.returncode}")
        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://{self.admin}/status", timeout=PATIENCE) as answer:
            return json.load(answer)

    def call(self, *words):
        with Connection(self.port) as connection:
            return connection.call(*words)


class Cluster:
    def __init__(self, folder, node_class):
        self._folder = folder
        self._node_class = node_class
        self._ports = Ports()
        self._all = []
        self.members = []

    def new_node(self):
        self._all.append(self._node_class(len(self._all) + 1, self._folder, self._ports))
        return self._all[-1]

    def close(self):
        for node in self._all:
            node.kill()

    def settle(self):
        """Waits until all members are ready voters that know each other, and have what is committed now."""
        voters = {node.id: "voter" for node in self.members}
        committed = 0
        for node in self.members:
            def is_ready():
                status = node.status()
                roles = {member["id"]: member["role"] for member in status["members"]}
                return status["ready"] and roles == voters and status
            committed = max(committed, wait_for(f"{node} to be ready, with voters {list(voters)}", is_ready)["commit"])
        for node in self.members:
            wait_for(f"{node} to apply entry {committed}", lambda: node.status()["applied"] >= committed)

    def command(self, version, through, *words):
        """Runs a keelctl command that is safe to repeat: a busy machine can cause an election at any time."""
        for _ in range(5):
            try:
                return version.keelctl(*words, "--admin", through.admin)
            except Failure as failure:
                print(f"    repeating after: {failure}", flush=True)
                self.settle()
        return version.keelctl(*words, "--admin", through.admin)

    def make_leader(self, node):
        self.command(node.version, node, "transfer", "--to", node.id)


def passes(check_class, old, new, *arguments):
    """Runs the check on a cluster of its own."""
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(1))  # so that the nodes are ended
    folder = Path(tempfile.mkdtemp(prefix="keel-upgrade-"))
    cluster = Cluster(folder, check_class.node_class)
    check = check_class(old, new, cluster, *arguments)
    try:
        check.run()
    except (Failure, Refused, OSError) as failure:
        print(f"FAILED: {failure}\nThe nodes' logs and directories are in {folder}", file=sys.stderr, flush=True)
        return False
    finally:
        cluster.close()
    shutil.rmtree(folder)
    print(f"passed: all {check.writers.count()} acknowledged writes are on every member", flush=True)
    return True


def run_check(check_class, usage):
    """The command line names the folders with the old and the new programs."""
    if len(sys.argv) != 3:
        sys.exit(usage)
    old, new = (Version(name, Path(programs).resolve()) for name, programs in zip(("old", "new"), sys.argv[1:]))
    if not passes(check_class, old, new):
        sys.exit(1)
