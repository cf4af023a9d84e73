"""Runs servers as a container engine would: without root, on a read-only file system, with a new IP at each start.

This changes the network, so it is only for the namespaces that check.py makes.
"""
import contextlib
import http.client
import itertools
import os
import random
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Callable, Iterable

ROOT = Path(__file__).resolve().parents[2]
NUMBERS = itertools.count(2)
GATEWAY = "10.77.0.1"


def run(*command: Any, stdin: str = "", fails: bool = False) -> str:
    """Returns the command's output, or its errors if it is expected to fail."""
    done = subprocess.run(list(map(str, command)), input=stdin, capture_output=True, text=True, timeout=180)
    assert (done.returncode != 0) == fails, f"{command[-8:]}: status {done.returncode}\n{done.stdout}{done.stderr}"
    return done.stderr if fails else done.stdout


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 90
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.1)


def make_network() -> None:
    run("mount", "-t", "tmpfs", "tmpfs", "/run")  # for the names of the namespaces
    run("ip", "-batch", "-", stdin=f"""link set lo up
        link add name switch address 02:00:00:00:00:01 up type bridge
        address add {GATEWAY}/24 dev switch\n""")


def http_status(host: str, port: int, path: str, scheme: str = "HTTPS") -> int:
    """Asks as the kubelet does: without credentials, and accepting any certificate. 0 means no answer."""
    connection = (http.client.HTTPSConnection(host, port, timeout=2, context=ssl._create_unverified_context())
                  if scheme == "HTTPS" else http.client.HTTPConnection(host, port, timeout=2))
    with contextlib.closing(connection), contextlib.suppress(OSError, http.client.HTTPException):
        connection.request("GET", path)
        return connection.getresponse().status
    return 0


@dataclass
class Spec:
    """One server, as a deployment file describes it."""
    names: list[str]  # the first is its host name
    user: int
    command: list[str]
    environment: dict[str, str]
    files: dict[str, Path]  # read-only, by the path that the server sees
    volume: str
    client_port: int
    is_ready: Callable[["Server"], bool]


class Server:
    def __init__(self, spec: Spec, volume: Path, hosts: Path) -> None:
        self.spec, self._volume, self._hosts = spec, volume, hosts
        number = next(NUMBERS)
        self.ip, self._link = f"10.77.0.{number}", f"server{number}"
        run("ip", "-batch", "-", stdin=f"""netns add {self._link}
            link add name {self._link} master switch up type veth peer name eth0 netns {self._link}\n""")
        run("ip", "-netns", self._link, "-batch", "-",
            stdin=f"link set lo up\nlink set eth0 up\naddress add {self.ip}/24 dev eth0\n")
        volume.mkdir(mode=0o700, exist_ok=True)
        os.chown(volume, spec.user, spec.user)
        self.log = volume.with_suffix(f".{number}.log")
        with self.log.open("w") as log:
            self.process = subprocess.Popen(self.inside(*spec.command), stdout=log, stderr=log)

    def inside(self, *command: str) -> list[str]:
        """The command line that runs a command with this server's network, files, user and environment."""
        spec = self.spec
        files = {name: Path(name) for name in ("/usr", "/lib", "/lib64") if os.path.exists(name)}
        files |= {"/usr/local/bin": Path(os.environ["KEEL_BIN"]), "/etc/hosts": self._hosts} | spec.files
        mounts = [word for inner, outer in files.items()
                  for word in ("--dir", os.path.dirname(inner), "--ro-bind", str(outer), inner)]
        # Without RESOLV_MULTI, a name in a hosts file has only its first address.
        environment = {"PATH": "/usr/local/bin:/usr/bin", "RESOLV_MULTI": "on"} | spec.environment
        return ["nsenter", f"--net=/run/netns/{self._link}",
                "bwrap", "--unshare-pid", "--as-pid-1", "--unshare-uts", "--hostname", spec.names[0], *mounts,
                "--dir", spec.volume, "--bind", str(self._volume), spec.volume,
                "--proc", "/proc", "--dev", "/dev", "--remount-ro", "/",
                "/usr/bin/setpriv", f"--reuid={spec.user}", f"--regid={spec.user}", "--clear-groups",
                "--inh-caps=-all", "--bounding-set=-all",
                "/usr/bin/env", "-i", *(f"{name}={value}" for name, value in environment.items()), *command]

    def is_ready(self) -> bool:
        assert self.process.poll() is None, f"{self.spec.names[0]} has exited:\n{self.log.read_text()}"
        return self.spec.is_ready(self)

    def stop(self, how: signal.Signals) -> None:
        os.kill(int(run("pgrep", "--parent", self.process.pid)), how)
        status = self.process.wait(timeout=15)
        assert status == 0 or how == signal.SIGKILL, f"status {status} after SIGTERM:\n{self.log.read_text()}"
        run("ip", "link", "delete", self._link)


class Cluster:
    """Servers by their ordinals, and a client that keeps writing to all of them, whether they are ready or not."""

    def __init__(self, folder: Path, name: str, hosts: str, describe: Callable[[int], Spec]) -> None:
        self.folder, self.secrets, self._describe = folder, folder / "secrets", describe
        run(ROOT / "packaging/make-secrets", self.secrets, name, hosts)
        self.tls_name: str | None = hosts.split(",")[0]
        self.servers: dict[int, Server] = {}
        self.acknowledged: list[str] = []
        self._hosts = folder / "hosts"
        self._hosts.touch()
        self.hide_names([])
        self._ended = threading.Event()
        self._writer = threading.Thread(target=self._write, daemon=True)
        self._writer.start()

    def close(self) -> None:
        self._ended.set()
        self._writer.join()
        self.kill(*self.servers)

    def hide_names(self, ordinals: Iterable[int]) -> None:
        self._hidden = set(ordinals)
        self._publish_names()

    def start(self, *ordinals: int) -> None:
        for ordinal in ordinals:
            self.servers[ordinal] = Server(self._describe(ordinal), self.volume(ordinal), self._hosts)
            self._publish_names()

    def start_copy(self, ordinal: int, number: int) -> None:
        """Starts a server with the settings of `ordinal`, but with the volume of `number`, under which it is known."""
        self.servers[number] = Server(self._describe(ordinal), self.volume(number), self._hosts)
        self._publish_names()

    def stop(self, *ordinals: int, how: signal.Signals = signal.SIGTERM) -> None:
        for ordinal in ordinals:
            self.servers.pop(ordinal).stop(how)
            self._publish_names()

    def kill(self, *ordinals: int) -> None:
        self.stop(*ordinals, how=signal.SIGKILL)

    def volume(self, ordinal: int) -> Path:
        return self.folder / f"volume-{ordinal}"

    def lose(self, *ordinals: int) -> None:
        self.kill(*ordinals)
        for ordinal in ordinals:
            shutil.rmtree(self.volume(ordinal))

    def connect(self, server: Server, timeout: float) -> socket.socket:
        connection = socket.create_connection((server.ip, server.spec.client_port), timeout=timeout / 2)
        connection.settimeout(timeout)
        if not self.tls_name:
            return connection
        context = ssl.create_default_context(cafile=self.secrets / "ca.crt")
        return context.wrap_socket(connection, server_hostname=self.tls_name)

    def ask(self, server: Server, request: str, signs_in: bool = True, password: str = "") -> list[str]:
        """The lines of the reply to a Redis request."""
        connection = self.connect(server, 2 if request.startswith("SADD") else 20)
        greeting = "AUTH " + (password or (self.secrets / "password").read_text()) if signs_in else "PING"
        with connection, connection.makefile() as replies:
            connection.sendall(f"{greeting}\r\n{request}\r\nQUIT\r\n".encode())
            return replies.read().splitlines()[1:-1]

    def expect_service(self) -> None:
        """All running servers become ready, the cluster takes writes, and each server has every acknowledged one."""
        wait_until("all are ready", lambda: all([server.is_ready() for server in self.servers.values()]))
        before = len(self.acknowledged)
        wait_until("writes are acknowledged", lambda: len(self.acknowledged) > before + 3)
        written = set(self.acknowledged)
        for server in self.servers.values():
            reply = self.ask(server, "SMEMBERS written")
            assert written <= set(reply), f"{server.spec.names[0]} lacks acknowledged writes: {reply[:1]}"

    def _publish_names(self) -> None:
        lines = [f"{server.ip} {' '.join(server.spec.names)}\n" for ordinal, server in self.servers.items()
                 if ordinal not in self._hidden]
        with self._hosts.open("r+") as hosts:  # in place, because the servers have mounted this file
            hosts.write("".join(["127.0.0.1 localhost\n", *lines]).ljust(4096, "\n"))

    def _write(self) -> None:
        for number in itertools.count():
            if self._ended.wait(0.03):
                return
            servers = list(self.servers.values())
            with contextlib.suppress(OSError):
                if servers and self.ask(random.choice(servers), f"SADD written {number}") == [":1"]:
                    self.acknowledged.append(str(number))
