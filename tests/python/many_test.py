"""Many commands at a time."""
import asyncio
import gc
import os

import keel
from sole import LONG, Sole, Unsaved


class Echo(Unsaved):
    def execute(self, command):
        return command.data


class Many(Sole):
    def test_each_task_gets_the_answer_to_its_own_command(self):
        replica = self.open(Echo(), sessions=True, client_listen="127.0.0.1:0", tuning={"max_entry_bytes": 1000})
        commands = [b"%d" % number * (number % 7) for number in range(700)]

        async def run(targets):
            calls = [asyncio.create_task(targets[number // 300].submit_async(command, timeout=LONG + number // 200))
                     for number, command in enumerate(commands)]
            large = asyncio.create_task(replica.submit_async(bytes(2000), timeout=LONG))
            await asyncio.sleep(0)
            calls.pop().cancel()
            self.assertEqual([each.reply for each in await asyncio.gather(*calls)], commands[:-1])
            with self.assertRaises(keel.TooLargeError):
                await large

        with keel.Client([replica.status().client_address], cluster="test") as client:
            asyncio.run(run([replica, replica.open_session(timeout=LONG), client]))

    def test_commands_of_one_turn_keep_their_order(self):
        replica = self.open(Echo())
        replica.submit("", timeout=LONG)

        async def run():
            return await asyncio.gather(*(replica.submit_async("", timeout=LONG) for _ in range(300)))

        indexes = [each.index for each in asyncio.run(run())]
        self.assertEqual(indexes, sorted(set(indexes)))

    def test_gathered_commands_fail_when_the_replica_is_closed(self):
        replica = self.open()
        replica.close()

        async def run():
            return await asyncio.gather(*(replica.submit_async("", timeout=each) for each in (1, 1, 1, -1)),
                                        return_exceptions=True)

        self.assertEqual([type(each) for each in asyncio.run(run())], [keel.StoppingError] * 3 + [ValueError])

    def test_a_loop_that_has_ended_keeps_no_descriptor(self):
        replica = self.open(Echo())

        def descriptors_after(loops):
            for _ in range(loops):
                asyncio.run(replica.submit_async("", timeout=LONG))
            gc.collect()
            return len(os.listdir("/proc/self/fd"))

        self.assertLess(-descriptors_after(1) + descriptors_after(30), 10)

    def test_submit_all_gives_each_command_its_own_outcome(self):
        replica = self.open(Echo(), tuning={"max_entry_bytes": 1000})
        first, large, last = replica.submit_all(iter(["a", bytes(2000), b"\0b"]), timeout=LONG)
        self.assertEqual((first.text, type(large), last.reply), ("a", keel.TooLargeError, b"\0b"))
        self.assertEqual(asyncio.run(replica.submit_all_async([])), [])
        self.assertRaises(keel.TooLargeError, replica.submit_all, [b""] * 65537)
        self.assertRaises(TypeError, replica.submit_all, "text")

    def test_a_timer_that_is_cancelled_in_the_same_batch_does_not_fire(self):
        fired = []

        def execute(_, command):
            if command.is_timer:
                fired.append(command.timer_id)
                command.cancel("b")
            for name in command.text:
                command.schedule(name, command.time + ord(name) / 1e3 - 1)

        replica = self.open(type("Timers", (Unsaved,), {"execute": execute})())
        replica.submit("abc", timeout=LONG)
        while replica.read(lambda: b"c" not in fired, timeout=LONG):
            pass
        self.assertEqual(fired, [b"a", b"c"])
