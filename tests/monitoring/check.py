"""Real keelkv nodes behind a real HAProxy, and their metrics read by promtool, for the alerts and the dashboard.

Usage: check.py KEELKV HAPROXY PROMTOOL RULES
"""
import contextlib
import csv
import http.client
import re
import signal
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Callable, Iterator

from dashboard import HOST_ROW, Scrapes, check_dashboard

TOKEN = "a-token-of-24-characters"
NODES = (1, 2, 3)


def reserve_port(stack: contextlib.ExitStack) -> int:
    """Keeps it bound, so that nobody else gets it."""
    holder = stack.enter_context(socket.socket())
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("127.0.0.1", 0))
    return holder.getsockname()[1]


@contextlib.contextmanager
def running(*command: object) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen([str(word) for word in command], stdout=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.kill()


def ask(port: int, path: str) -> bytes:
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port)) as connection:
        connection.request("GET", path, headers={"Authorization": f"Bearer {TOKEN}"})
        return connection.getresponse().read()


def wait_until(what: str, holds: Callable[[], bool]) -> None:
    print("waiting until", what, flush=True)
    while True:
        with contextlib.suppress(ConnectionError):
            if holds():
                return
        time.sleep(0.02)


def haproxy_config(stats: int, front: int, admin: dict[int, int]) -> str:
    """One backend for each way in which people write a check."""
    checks = {"default": "option httpchk /ready", "no_host": "option httpchk GET /ready HTTP/1.1",
              "head": "option httpchk HEAD /ready", "alive": "option httpchk"}
    servers = "".join(f"  server {node} 127.0.0.1:{port} check\n" for node, port in admin.items())
    return ("defaults\n  mode http\n  default-server inter 50ms fall 1 rise 1\n"
            "  timeout connect 10s\n  timeout check 10s\n  timeout client 60s\n  timeout server 60s\n"
            f"listen stats\n  bind 127.0.0.1:{stats}\n  stats uri /\n"
            f"frontend front\n  bind 127.0.0.1:{front}\n  default_backend default\n"
            + "".join(f"backend {name}\n  {check}\n{servers}" for name, check in checks.items()))


def check_results(stats: int, node: int) -> dict[str, str]:
    """The HTTP status of the node's last check, by backend."""
    rows = csv.DictReader(ask(stats, "/;csv").decode().removeprefix("# ").splitlines())
    return {row["pxname"]: row["check_code"] for row in rows if row["svname"] == str(node)}


def check_metrics(promtool: str, scrapes: list[bytes], rules: Path) -> None:
    for scrape in scrapes:
        subprocess.run([promtool, "check", "metrics"], input=scrape, check=True)
        assert b"left out" not in scrape, scrape
    offered = set(re.findall(r"(?m)^keel_\w+", b"".join(scrapes).decode()))
    offered.add("keel_tls_expiry_timestamp_seconds")  # only with TLS; tests/unit/server/access asks for it
    assert set(re.findall(r"keel_\w+", rules.read_text())) <= offered, "a rule uses a metric that no node has"


def scrape_when_tolerated(admin: dict[int, int], failures: int) -> Scrapes:
    """Scrapes the nodes at a time when all are ready, and the only leader tolerates this many failures."""
    scrapes: dict[int, bytes] = {}

    def is_settled() -> bool:
        scrapes.update({node: ask(port, "/metrics") for node, port in admin.items()})
        text = b"".join(scrapes.values()).decode()
        tolerated = re.findall(r"(?m)^keel_failures_tolerated (\d+)", text)
        return tolerated == [str(failures)] and text.count("\nkeel_ready 1\n") == len(admin)

    wait_until(f"the leader tolerates {failures}", is_settled)
    return {node: scrapes.get(node) for node in NODES}


def writes(port: int) -> bool:
    with socket.create_connection(("127.0.0.1", port)) as client, client.makefile("rb") as replies:
        client.sendall(b"SET key value\r\n")
        return replies.readline() == b"+OK\r\n"


def check(stack: contextlib.ExitStack, keelkv: str, haproxy: str, promtool: str, rules: str) -> None:
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    (folder / "token").touch(0o600)
    (folder / "token").write_text(TOKEN)
    admin = {node: reserve_port(stack) for node in NODES}
    clients = {node: reserve_port(stack) for node in NODES}
    members = ",".join(f"{node}=127.0.0.1:{reserve_port(stack)}" for node in NODES)
    nodes = {node: stack.enter_context(running(
        keelkv, "--id", node, "--cluster", members, "--listen", f"127.0.0.1:{clients[node]}", "--start", "new",
        "--data", folder / str(node), "--segment-size", "4mb", "--admin", f"127.0.0.1:{admin[node]}",
        "--admin-token-file", folder / "token")) for node in NODES}
    stats, front = reserve_port(stack), reserve_port(stack)
    (folder / "haproxy.cfg").write_text(haproxy_config(stats, front, admin))
    stack.enter_context(running(haproxy, "-db", "-f", folder / "haproxy.cfg"))

    ready = dict.fromkeys(["default", "no_host", "head", "alive"], "200")
    wait_until("all checks pass", lambda: all(check_results(stats, node) == ready for node in NODES))
    wait_until("requests pass through", lambda: b'"ready":true' in ask(front, "/status"))
    before = scrape_when_tolerated(admin, 1)
    check_metrics(promtool, [scrape for scrape in before.values() if scrape], Path(rules))
    wait_until("a write succeeds", lambda: writes(clients[1]))
    check_dashboard(promtool, before, scrape_when_tolerated(admin, 1), HOST_ROW,
                    {"Failures tolerated": 1, "Nodes ready": 3, "Nodes down": 0, "States": 0})

    nodes[3].kill()
    nodes[3].wait()
    wait_until("a write succeeds without node 3", lambda: writes(clients[1]))
    check_dashboard(promtool, before, scrape_when_tolerated({1: admin[1], 2: admin[2]}, 0), HOST_ROW,
                    {"Failures tolerated": 0, "Nodes ready": 2, "Nodes down": 1})
    wait_until("the other two stay in service", lambda: all(check_results(stats, node) == ready for node in (1, 2)))

    nodes[2].kill()
    alone = {**dict.fromkeys(ready, "503"), "alive": "200"}
    wait_until("the last node is not ready", lambda: check_results(stats, 1) == alone)


def main() -> None:
    signal.signal(signal.SIGALRM, lambda *_: sys.exit("that never happened"))
    signal.alarm(100)
    with contextlib.ExitStack() as stack:
        check(stack, *sys.argv[1:])


if __name__ == "__main__":
    main()
