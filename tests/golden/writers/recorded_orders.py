"""recorded_orders.py FOLDER: writes clusters that record results, as a crash leaves them. Its test imports them.

One is in memory and one in SQLite. Each has three members with a named release and a snapshot, which is also the
backup. The log after it has commands, a refusal, the records of their results, a check of the state, and the comparison
for which a restarted follower has asked.
"""
import contextlib
import os
import sys
from pathlib import Path

import keel

RELEASE = "orders 1.0"


class Orders(keel.TypedMachine):
    def __init__(self):
        self.numbers = {}

    @keel.command(raises=ValueError)
    def order(self, item: str) -> int:
        if item in self.numbers:
            raise ValueError(item)
        self.numbers[item] = len(self.numbers) + 1
        return self.numbers[item]

    @keel.query
    def all(self) -> dict[str, int]:
        return self.numbers


class SqlOrders(keel.TypedMachine, keel.SqliteStore):
    schema = "CREATE TABLE orders (number INTEGER PRIMARY KEY, item TEXT)"

    @keel.command(raises=ValueError)
    def order(self, item: str) -> int:
        number = self.sql("INSERT INTO orders (item) VALUES (?) RETURNING number", [item])[0][0]
        if self.sql("SELECT count(*) FROM orders WHERE item = ?", [item])[0][0] > 1:
            raise ValueError(item)
        return number

    @keel.query
    def all(self) -> dict[str, int]:
        return dict(self.sql("SELECT item, number FROM orders"))


def write(machine, folder, first_port):
    folder.mkdir()
    members = {number: f"127.0.0.1:{first_port + number}" for number in (1, 2, 3)}

    def start(number):
        return keel.Replica(machine(), cluster="released", id=number, members=members, directory=folder / str(number),
                            start="new_cluster", release=RELEASE, closing_snapshot_time=0,
                            tuning={} if machine is SqlOrders else {"segment_bytes": 64 << 10})

    replicas = {number: start(number) for number in members}
    machine.on(replicas[1]).order("saved")
    snapshots = {}
    for number, replica in replicas.items():
        (folder / "backup").unlink(missing_ok=True)
        snapshots[number] = replica.backup(folder / "backup")
    leader = replicas[replicas[1].status().leader]
    orders = machine.on(leader)
    orders.order("logged")
    with contextlib.suppress(ValueError):
        orders.order("logged")
    leader.verify()

    follower = next(number for number, replica in replicas.items() if replica is not leader)
    replicas[follower].close()
    replicas[follower] = start(follower)
    replicas[follower].wait_until_ready()
    last = leader.submit(machine.order.encode("last")).index
    for number, replica in replicas.items():
        while (status := replica.status()).applied <= last:  # until the record of its result
            pass
        if status.snapshot != snapshots[number]:
            raise RuntimeError("a later snapshot has covered the log")
    return replicas


def main(folder):
    still_open = [write(Orders, folder / "memory", 27100), write(SqlOrders, folder / "sqlite", 27110)]
    os._exit(0 if all(each.status().failure is None for cluster in still_open for each in cluster.values()) else 1)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
