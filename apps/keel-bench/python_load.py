"""python_load.py PAYLOAD ID ADDRESS DIRECTORY ADDRESS DIRECTORY ADDRESS DIRECTORY: a member for `keel-bench python`.

Member 1 starts the others, each in a process of its own, and leads. For each line "WAY IN_FLIGHT SECONDS" on standard
input it runs that load, and prints the commands per second and their median latency in microseconds.
"""
import asyncio
import statistics
import subprocess
import sys
import time

import keel


class Stateless(keel.Machine):
    def execute(self, command: keel.Command) -> bytes:
        return b""

    def save(self) -> bytes:
        return b""

    def load(self, state: bytes) -> None:
        pass


def blocking(replica: keel.Replica, command: bytes, end: float) -> list[float]:
    times: list[float] = []
    while (began := time.monotonic()) < end or not times:
        replica.submit(command)
        times.append(time.monotonic() - began)
    return times


async def awaiting(replica: keel.Replica, command: bytes, end: float, in_flight: int) -> list[float]:
    times: list[float] = []

    async def caller() -> None:
        while (began := time.monotonic()) < end or not times:
            await replica.submit_async(command)
            times.append(time.monotonic() - began)

    await asyncio.gather(*(caller() for _ in range(in_flight)))
    return times


def measure(replica: keel.Replica, command: bytes, way: str, in_flight: str, seconds: str) -> None:
    replica.submit(b"", timeout=60)
    replica.transfer_leadership(1)
    began = time.monotonic()
    end = began + float(seconds)
    if way == "blocking":
        times = blocking(replica, command, end)
    else:
        times = asyncio.run(awaiting(replica, command, end, int(in_flight)))
    print(len(times) / (time.monotonic() - began), statistics.median(times) * 1e6, flush=True)


def main(payload: str, id: str, *site: str) -> None:
    others = [subprocess.Popen([sys.executable, "-B", __file__, payload, other, *site], stdin=subprocess.PIPE)
              for other in ("2", "3") if id == "1"]
    with keel.Replica(Stateless(), cluster="bench", id=int(id), members=dict(enumerate(site[::2], 1)),
                      directory=site[2 * int(id) - 1], start="new_cluster", log_levels="error") as replica:
        for line in sys.stdin:
            measure(replica, b"x" * int(payload), *line.split())
    for process in others:
        process.communicate()


if __name__ == "__main__":
    main(*sys.argv[1:])
