"""reminders.py ADDRESS DIRECTORY TEXT...: asyncio, timers, a consumer, and a task on the leader."""
import asyncio
import sys

import keel


class Reminders(keel.Machine):
    """Each command comes back half a second later. Keel keeps the timers, so there is no other state."""

    def execute(self, command: keel.Command) -> str:
        try:
            if not command.is_timer:
                command.schedule(str(command.index), command.time + 0.5, command.data)
        except (keel.TooLargeError, keel.OverloadedError) as error:  # the same on every replica
            return f"refused: {error}"
        return "ok"

    def save(self) -> bytes:
        return b""

    def load(self, state: bytes) -> None:
        pass


def announce(leadership: keel.Leadership) -> None:
    print(f"leading with token {leadership.token}", file=sys.stderr)
    leadership.wait()


async def main(address: str, directory: str, *texts: str) -> None:
    async with keel.Replica(Reminders(), cluster="reminders", id=1, members={1: address},
                            directory=directory) as replica:
        replica.while_leading(announce)
        applied = await asyncio.gather(*(replica.submit_async(text, timeout=60) for text in texts))
        for refusal in (each.text for each in applied if each.text != "ok"):
            print(refusal, file=sys.stderr)
        waiting = {str(each.index).encode() for each in applied if each.text == "ok"}
        consumer = replica.follow(min((each.index for each in applied), default=1))
        while waiting:
            command = await anext(consumer)
            if command.timer_id in waiting:
                print(command.text)
                waiting.remove(command.timer_id)


asyncio.run(main(*sys.argv[1:]))
