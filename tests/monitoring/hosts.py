"""Three real hosts with one group: what they say when one of them dies, and the dashboard on their metrics.

Usage: hosts.py UPGRADE_HOST PROMTOOL
"""
import contextlib
import json
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from check import NODES, ask, reserve_port, scrape_when_tolerated, wait_until
from dashboard import KEELKV_ROW, check_dashboard


def succeeds(host: subprocess.Popen[str], command: str) -> bool:
    assert host.stdin and host.stdout
    print(command, file=host.stdin, flush=True)
    return host.stdout.readline() == "ok\n"


def all_say(admin: dict[int, int], summary: str, reason: str) -> bool:
    reports = [json.loads(ask(port, "/redundancy")) for port in admin.values()]
    return all((report["summary"], report["reason"]) == (summary, reason) for report in reports)


def check(stack: contextlib.ExitStack, program: str, promtool: str) -> None:
    folder = Path(stack.enter_context(tempfile.TemporaryDirectory()))
    admin = {node: reserve_port(stack) for node in NODES}
    members = [f"{node}=127.0.0.1:{reserve_port(stack)}" for node in NODES]
    hosts = {}
    for node in NODES:
        command = [program, str(node), str(folder / str(node)), f"127.0.0.1:{admin[node]}", "-", *members]
        hosts[node] = stack.enter_context(
            subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True))
        stack.callback(hosts[node].kill)

    before = scrape_when_tolerated(admin, 1)
    wait_until("a group exists", lambda: succeeds(hosts[1], "create 7"))
    wait_until("the group commits", lambda: succeeds(hosts[1], "add 7 key"))
    wait_until("all tolerate a failure", lambda: all_say(admin, "1 failure is tolerated", ""))
    check_dashboard(promtool, before, scrape_when_tolerated(admin, 1), KEELKV_ROW,
                    {"Failures tolerated": 1, "Groups": 1})

    hosts[3].kill()
    del admin[3]
    wait_until("both miss it", lambda: all_say(admin, "no further failure is tolerated", "node 3 is not connected"))


def main() -> None:
    signal.signal(signal.SIGALRM, lambda *_: sys.exit("that never happened"))
    signal.alarm(100)
    with contextlib.ExitStack() as stack:
        check(stack, *sys.argv[1:])


if __name__ == "__main__":
    main()
