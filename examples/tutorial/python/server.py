"""One server of the lock service: server.py CLUSTER ID new|existing HOST..."""
import json
import re
import signal
import sys

import keel


class Locks(keel.Machine):
    def __init__(self) -> None:
        self.locks: dict[str, tuple[str, int]] = {}  # the owner and the token of each lock

    def execute(self, command: keel.Command) -> str:
        if command.timer_id is not None:
            self.locks.pop(command.timer_id.decode(), None)
            return "expired"
        match command.text.split():
            case ["acquire", name, owner, seconds] if re.fullmatch("[1-9][0-9]{0,8}", seconds):
                return self.acquire(command, name, owner, int(seconds))
            case ["release", name, owner]:
                return self.release(command, name, owner)
        return "invalid command"

    def acquire(self, command: keel.Command, name: str, owner: str, seconds: int) -> str:
        if name in self.locks:
            return self.show(name)
        try:
            command.schedule(name, command.time + seconds)
        except keel.Error:
            return "invalid command"
        self.locks[name] = (owner, command.index)
        return f"granted with token {command.index}"

    def release(self, command: keel.Command, name: str, owner: str) -> str:
        if name not in self.locks or self.locks[name][0] != owner:
            return self.show(name)
        command.cancel(name)
        del self.locks[name]
        return "released"

    def show(self, name: str) -> str:
        return "held by {} with token {}".format(*self.locks[name]) if name in self.locks else "free"

    def answer(self, query: bytes) -> str:
        return self.show(query.decode())

    def save(self) -> str:
        return json.dumps(self.locks, sort_keys=True)

    def load(self, state: bytes) -> None:
        self.locks = {name: (owner, token) for name, (owner, token) in json.loads(state).items()}


cluster, number, start, *hosts = sys.argv[1:]
host = hosts[int(number) - 1]
stop = {signal.SIGINT, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, stop)
with keel.Replica(Locks(), cluster=cluster, id=int(number), directory=f"{cluster}-{number}",
                  start="new_cluster" if start == "new" else "existing",
                  members={i + 1: f"{each}:7301" for i, each in enumerate(hosts)},
                  client_listen=f"{host}:7302", client_token_file="secret",
                  admin_listen=f"{host}:7303", admin_token_file="secret", sessions=True):
    signal.sigwait(stop)
