"""typed_depot.py FOLDER: writes a replica with typed commands, as a crash leaves it. Its test imports the machine.

The snapshot, which is also the backup, and the log after it each have every kind of value, a command of version 1, one
of version 2, a refusal, a timer that has fired and one that waits.
"""
import collections
import dataclasses
import datetime
import decimal
import enum
import os
import sys
import uuid
from pathlib import Path, PurePosixPath
from typing import Annotated, NamedTuple

import keel


class Size(enum.Enum):
    LARGE = 300


class Care(enum.Flag):
    DRY = 1
    COLD = 2


class Place(NamedTuple):
    row: int
    shelf: str


@dataclasses.dataclass
class Parcel:
    name: str
    content: object
    note: Annotated[str, keel.Since(2)] = ""


class Refused(Exception):
    pass


def every_value():
    deep = []
    for _ in range(40):  # a snapshot postpones what is more than 32 levels deep
        deep = [deep]
    zone = datetime.timezone(datetime.timedelta(hours=2))
    return [None, True, -300, 2**70, -2**70, -0.1, float("inf"), "\u00e9\ud800", b"\0\xff", bytearray(b"a"), (1, "a"),
            {1, 2}, frozenset({3}), {"z": 1, (2, 3): 4}, collections.deque([1], maxlen=5),
            collections.OrderedDict(b=1, a=2), collections.Counter("aab"), collections.defaultdict(list, a=[1]),
            decimal.Decimal("1.50"), uuid.UUID(int=7), Path("a/b"), PurePosixPath("/c"), datetime.date(2024, 2, 29),
            datetime.time(1, 2, 3, 4), datetime.datetime(2024, 2, 29, 5, 6, tzinfo=zone), datetime.timedelta(-1, 2, 3),
            Size.LARGE, Care.DRY | Care.COLD, Place(1, "top"), Parcel("inner", 0), deep]


class Depot(keel.TypedMachine):
    machine_version = 2

    def __init__(self):
        self.parcels = []
        self.same_parcels = self.parcels
        self.refusals = 0

    @keel.command
    def store(self, name: str, content, note: Annotated[str, keel.Since(2)] = "") -> int:
        self.parcels.append(Parcel(name, content, note))
        return len(self.same_parcels)

    @keel.command(since=2)
    def delay(self, name: str, seconds: int) -> None:
        self.store.schedule(name, self.command.time + seconds, name, None, "fired")

    @keel.command(raises=Refused)
    def refuse(self) -> None:
        self.refusals += 1
        raise Refused(self.refusals)

    @keel.query
    def contents(self) -> tuple[list[Parcel], int]:
        return self.parcels, self.refusals


def fill(depot, name):
    depot.store(name, every_value())
    count = depot.store(name, None, "new")
    depot.delay(name, 0)
    while len(depot.contents()[0]) == count:
        pass
    depot.delay(name, 3_000_000_000)
    try:
        depot.refuse()
    except Refused:
        pass


def main(folder):
    replica = keel.Replica(Depot(), cluster="released", id=1, members={1: "127.0.0.1:27101"},
                           directory=folder / "released", start="new_cluster", tuning={"segment_bytes": 64 << 10})
    fill(Depot.on(replica), "saved")
    snapshot = replica.backup(folder / "backup")
    fill(Depot.on(replica), "logged")
    os._exit(0 if replica.status().snapshot == snapshot else 1)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
