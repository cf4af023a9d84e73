"""What the chart's pods meet around them: other clients and certificates, copies of volumes, a limit of memory."""
import contextlib
import http.client
import itertools
import re
import signal
import socket
import ssl
import subprocess
from pathlib import Path
from typing import Iterator

from deployments import Chart
from runs import expect_voters, expect_waiting, master_of
from sandbox import GATEWAY, Server, run, wait_until

PEERS = "kv-peers.default.svc.cluster.local"


def scrape(chart: Chart, server: Server, server_name: str) -> int:
    """As Prometheus does: it dials the pod's address, and checks the certificate for another name."""
    with contextlib.closing(http.client.HTTPConnection(server.ip, 9101, timeout=10)) as connection:
        connection.connect()
        context = ssl.create_default_context(cafile=chart.secrets / "ca.crt")
        connection.sock = context.wrap_socket(connection.sock, server_hostname=server_name)
        token = (chart.secrets / "token").read_text()
        connection.request("GET", "/metrics", headers={"Authorization": "Bearer " + token})
        return connection.getresponse().status


def first_lookup(chart: Chart, server: Server, name: str) -> bytes:
    """What the pod's resolver asks first, with the settings that Kubernetes gives it."""
    settings = server.spec.files["/etc/resolv.conf"] = chart.folder / "resolv.conf"
    settings.write_text(f"nameserver {GATEWAY}\nsearch wild.example\noptions ndots:5 timeout:1 attempts:1\n")
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as name_server:
        name_server.bind((GATEWAY, 53))
        name_server.settimeout(30)
        with subprocess.Popen(server.inside("getent", "ahostsv4", name)):
            return name_server.recv(512)


def expect_names(chart: Chart) -> None:
    for chart.tls_name in ("kv.default.svc.cluster.local", "kv.default.svc", "kv.default", f"kv-0.{PEERS}", "kv"):
        assert chart.ask(chart.servers[0], "PING") == ["+PONG"]
    assert scrape(chart, chart.servers[0], "kv") == 200


def expect_late_announcement(chart: Chart) -> None:
    """ioredis ends for good if +switch-master arrives before its lookup of the new master has ended."""
    chart.keelctl("transfer", "--to", "3")
    pod, old = chart.servers[0], f"kv-2.{PEERS}"
    wait_until("pod 2 is the master", lambda: master_of(chart, pod)[:1] == [old])
    sign_in = "HELLO 3 AUTH default " + (chart.secrets / "password").read_text()
    # With RESP3, one connection gets both replies and messages, which shows their order.
    with chart.connect(pod, 30) as connection, connection.makefile() as stream:
        lines = map(str.strip, stream)

        def call(request: str) -> list[str]:
            connection.sendall(f"{request}\r\nECHO end\r\n".encode())
            return list(itertools.takewhile("end".__ne__, lines))

        def finds_new_master() -> bool:
            reply = call("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster")
            assert "message" not in reply, reply
            return "6379" in reply and old not in reply

        call(f"{sign_in}\r\nSUBSCRIBE +switch-master")
        chart.kill(2)
        wait_until("there is a new master", finds_new_master)
        assert next(line for line in lines if line.startswith("mymaster ")).split()[1] == old
    chart.start(2)
    chart.expect_service()


def expect_migration(chart: Chart) -> None:
    """With the settings of Redis that the reference names."""
    run("keelctl", "cert", "user", chart.secrets, "mover", "--ca-key", chart.secrets / "authority/ca.key")
    certificate, key = (chart.secrets / f"user-mover.{kind}" for kind in ("crt", "key"))
    command = ["redis-server", "--bind", "127.0.0.1", "--save", "", "--tls-cluster", "yes", "--tls-ca-cert-file",
               chart.secrets / "ca.crt", "--tls-cert-file", certificate, "--tls-key-file", key]
    # Debian's redis-check-rdb is the server under another name, and its package starts no service.
    with subprocess.Popen(list(map(str, command)), executable="redis-check-rdb", stdout=subprocess.DEVNULL) as redis:
        try:
            wait_until("Redis listens", lambda: run("ss", "-Hltn", "sport = 6379"))
            run("redis-cli", "SET", "moved", "here")
            reply = run("redis-cli", "MIGRATE", chart.servers[0].ip, 6379, "", 0, 20000,
                        "AUTH", (chart.secrets / "password").read_text(), "KEYS", "moved")
        finally:
            redis.kill()
    assert chart.ask(chart.servers[0], "GET moved")[1:] == ["here"], reply


def clients(folder: Path) -> Iterator[str]:
    def takers(password: str) -> int:
        return sum(chart.ask(pod, "PING", password=password) == ["+PONG"] for pod in chart.servers.values())

    chart = Chart(folder)
    yield "clients and Prometheus dial each of the Service's names"
    chart.start(0, 1, 2)
    chart.expect_service()
    expect_names(chart)

    yield "a Sentinel client hears of a new master only after it has found it"
    expect_late_announcement(chart)

    yield "Redis moves a key in with MIGRATE"
    expect_migration(chart)

    yield "all pods accept a new password, and the old one until they restart"
    old = (chart.secrets / "password").read_text()
    (chart.secrets / "password").write_text("the-new-one")
    chart.mount_secrets()
    wait_until("all accept the new password", lambda: takers("the-new-one") == 3)
    assert takers(old) == 3
    chart.stop(2)
    chart.start(2)
    chart.expect_service()
    assert (takers(old), takers("the-new-one")) == (2, 3)
    assert chart.ask(chart.servers[0], "CONFIG SET requirepass a-third") == ["+OK"]
    assert (takers(old), takers("the-new-one")) == (1, 2)

    yield "no search domain comes before the name of the pods"
    chart.hide_names([0, 1, 2])
    assert b"wild" not in first_lookup(chart, chart.servers[0], PEERS)
    chart.close()


def cert_manager(folder: Path) -> Iterator[str]:
    issuer = "--set=certificateIssuer.name=ca"
    chart = Chart(folder, issuer)
    yield "each pod has the Secret of a Certificate"
    chart.issue_certificates()
    chart.start(0, 1, 2)
    expect_voters(chart, 3)
    expect_names(chart)
    template = chart.template
    chart.upgrade(issuer, "--set=replicas=5")
    assert chart.template == template, "scaling would restart the pods"

    yield "one certificate for all pods is refused with the cause"
    chart.certify(folder / "kv-0-tls", "kv", [f"URI:keel://kv/node/{n}" for n in (1, 2)], ["serverAuth", "clientAuth"])
    chart.mount_secrets()
    assert "each node needs its own" in run(*chart.servers[0].inside("keelkv"), fails=True)
    chart.close()


def copying(folder: Path) -> Iterator[str]:
    chart = Chart(folder)
    chart.start(0, 1, 2)
    chart.expect_service()
    for replicas in (1, 3):
        yield f"a copy of a volume runs in another namespace, with {replicas} listed, while the real pod is down"
        chart.stop(0)
        run("cp", "-a", chart.volume(0), chart.volume(100 + replicas))
        chart.namespace = "staging"
        chart.upgrade(f"--set=replicas={replicas}")
        chart.start_copy(0, 100 + replicas)
        expect_waiting(chart, 100 + replicas)
        chart.stop(100 + replicas, how=signal.SIGKILL)
        chart.namespace = "default"
        chart.upgrade()
        chart.start(0)
        expect_voters(chart, 3)
    chart.close()


def memory(folder: Path) -> Iterator[str]:
    limit = 256 << 20
    chart = Chart(folder, "--set=replicas=1,tls=false,settings.log-cache=8mb")
    chart.tls_name = None
    for name in ("memory.max", "memory/memory.limit_in_bytes"):  # nothing enforces it
        chart.more_files["/sys/fs/cgroup/" + name] = folder / "limit"
    (folder / "limit").write_text(str(limit))
    chart.start(0)
    chart.expect_service()
    pod = chart.servers[0]
    connection = chart.connect(pod, 60)
    replies = connection.makefile()

    def call(*words: str) -> str:
        connection.sendall((f"*{len(words)}\r\n" + "".join(f"${len(w)}\r\n{w}\r\n" for w in words)).encode())
        return replies.readline().strip()

    call("AUTH", (chart.secrets / "password").read_text())
    for size in (400, 4000, 40_000, 400_000):
        yield f"values of {size} bytes fill the pod, and most are deleted"
        keys: list[str] = []
        for start in itertools.count(step=400_000 // size):
            batch = [f"{size}:{start + i}" for i in range(400_000 // size)]
            if (reply := call("MSET", *(word for key in batch for word in (key, "v" * size)))) != "+OK":
                break
            keys += batch
        assert reply.startswith("-OOM") and keys, reply
        (resident,) = re.findall(r"used_memory_rss:(\d+)", " ".join(chart.ask(pod, "INFO memory")))
        assert int(resident) < limit, f"the pod takes {resident} bytes"
        for at in range(0, len(keys), 8000):
            assert call("DEL", "none", *(key for i, key in enumerate(keys[at:at + 8000]) if i % 8)).startswith(":")

    yield "the memory is free again after FLUSHALL"
    assert call("FLUSHALL") == "+OK"
    large = [word for key in "abcd" for word in (key, "v" * 1_000_000)]
    wait_until("large values fit", lambda: call("MSET", *large) == "+OK")
    chart.close()
