"""A job scheduler that loses no job when a server dies: scheduler.py ID DIRECTORY CLIENT_ADDRESS PEER_ADDRESS...

Any program adds jobs, with keel.Client(client_addresses, cluster="scheduler").queue("jobs").put("ann 5", delay=60).
"""
import asyncio
import sys

import keel


class Ledger(keel.TypedMachine):
    """What the jobs have done. A job may be delivered again, so it is recorded by its id."""

    def __init__(self) -> None:
        self.done: dict[int, str] = {}

    @keel.command
    def record(self, job: int, result: str) -> None:
        self.done.setdefault(job, result)

    @keel.query
    def results(self) -> list[str]:
        return list(self.done.values())


async def work(cluster: keel.Replica) -> None:
    jobs, ledger = cluster.queue("jobs"), Ledger.on(cluster)
    while job := await jobs.take_async(lease=10):
        account = job.text.partition(" ")[0]  # two jobs of one account never run at once
        async with job, cluster.lock(f"account {account[:90]!r}", lease=5) as token:
            await ledger.record.call_async(job.id, f"{job.text} with token {token}")


async def main(id: str, directory: str, client_address: str, *peers: str) -> None:
    async with keel.Replica(Ledger(), recipes=True, cluster="scheduler", id=int(id), members=dict(enumerate(peers, 1)),
                            directory=directory, client_listen=client_address) as cluster:
        async def lead(_: keel.Leadership) -> None:
            await cluster.map("scheduler").put_async("leader", id)
            await work(cluster)

        cluster.while_leading(lead)  # is cancelled when this replica no longer leads
        await asyncio.Event().wait()


asyncio.run(main(*sys.argv[1:]))
