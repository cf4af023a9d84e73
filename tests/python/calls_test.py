"""Each call of the package, and its errors."""
import asyncio
import logging
import pickle
import queue
import threading

import keel
from keel._typed_encoding import QuietDefaults
from sole import LONG, Sole, Text, Unsaved, until


class Calls(Sole):
    def test_commands_are_text_or_bytes(self):
        machine = Text()
        replica = self.open(machine)
        first = replica.submit("ä", timeout=LONG)
        second = replica.submit(memoryview(b"\0\xff"), timeout=LONG)
        self.assertEqual((first.text, second.reply), ("ä", b"\xc3\xa4\0\xff"))
        self.assertGreater(second.index, first.index)
        self.assertEqual(replica.read(lambda: [len(machine.state)], timeout=LONG), [4])

    def test_a_reply_with_half_a_surrogate_pair_does_not_stop_the_machine(self):
        replica = self.open(type("Half", (Text,), {"execute": lambda self, command: "a\ud83d"})())
        self.assertEqual(replica.submit("", timeout=LONG).text, "a\\ud83d")

    def test_bad_arguments_are_refused(self):
        for error, options in [(ValueError, dict(id=-1)), (ValueError, dict(id=2**64 + 1)), (TypeError, dict(id="1")),
                               (ValueError, dict(cluster="a\0b")), (TypeError, dict(members=[self.address])),
                               (TypeError, dict(join_through=self.address)), (ValueError, dict(start="soon")),
                               (ValueError, dict(lease=float("nan"))), (keel.InvalidError, dict(id=2)),
                               (TypeError, dict(machine=Text))]:
            with self.subTest(options), self.assertRaises(error):
                self.open(**options)
        replica = self.open()
        self.assertRaises(TypeError, replica.submit, 5)
        self.assertRaisesRegex(TypeError, "timeout must be", replica.submit, "a", timeout="5")
        self.assertRaisesRegex(TypeError, "max_bytes must be", replica.follow, max_bytes=1e6)
        self.assertRaisesRegex(TypeError, "sessions must be", self.open, sessions="false")
        self.assertRaises(ValueError, replica.submit, "a", timeout=-1)
        self.assertRaises(ValueError, replica.read, list, level="fast")
        self.assertRaises(TypeError, replica.read, "text")
        self.assertRaises(TypeError, replica.while_leading, asyncio.sleep)
        self.assertEqual(replica.submit("", timeout=float("inf")).reply, b"")

    def test_errors_have_a_class_and_an_outcome(self):
        with self.open() as replica:
            self.assertRaises(keel.LockedError, self.open)
        with self.assertRaises(keel.StoppingError) as caught:
            replica.submit("a")
        self.assertEqual((caught.exception.code, caught.exception.outcome), ("stopping", keel.Outcome.NOT_APPENDED))
        copy = pickle.loads(pickle.dumps(keel.TimedOutError("late", keel.Outcome.UNKNOWN)))
        self.assertEqual((type(copy), str(copy), copy.outcome), (keel.TimedOutError, "late", keel.Outcome.UNKNOWN))

    def test_the_exception_of_a_query_goes_to_its_caller(self):
        replica = self.open()
        self.assertRaises(KeyError, replica.read, lambda: {}["missing"], timeout=LONG)
        self.assertRaises(keel.FailedError, replica.read, lambda: next(iter(())), timeout=LONG)
        self.assertRaises(keel.InvalidError, replica.read, lambda: replica.submit("a"), timeout=LONG)
        self.assertEqual(replica.submit("b", timeout=LONG).text, "b")

    def test_a_query_adds_no_key_to_a_defaultdict_of_a_typed_machine(self):
        tags = QuietDefaults(list)
        self.assertEqual((self.open().read(lambda: tags["new"], timeout=LONG), tags), ([], {}))

    def test_an_exception_or_a_wrong_reply_stops_the_machine(self):
        for number, execute in enumerate([lambda *_: 1 / 0, lambda *_: 5, lambda *_: exec("raise SystemExit")]):
            machine = type("Broken", (Unsaved,), {"execute": execute})()
            with self.open(machine, directory=self.folder / str(number)) as replica, self.assertLogs("keel") as logs:
                self.assertRaises(keel.FailedError, replica.submit, "a", timeout=LONG)
                self.assertRaisesRegex(keel.Error, "^this node's state machine has failed", replica.submit, "b",
                                       timeout=10 * LONG)
                self.assertRegex(str(replica.status().failure), "ZeroDivisionError|must be str or bytes|SystemExit")
            self.assertIn("Traceback", logs.output[0])

    def test_a_stuck_machine_and_a_stuck_log_stop_no_commit(self):
        go_on = threading.Event()
        handler = logging.Handler()
        handler.emit = lambda _: go_on.wait()
        logger = logging.getLogger("keel")
        logger.addHandler(handler)
        logger.setLevel(logging.INFO)
        self.addCleanup(logger.setLevel, logging.NOTSET)
        self.addCleanup(logger.removeHandler, handler)
        slow = type("Slow", (Unsaved,), {"execute": lambda *_: str(go_on.wait())})()
        replica = self.open(slow, log_levels="info")
        self.addCleanup(go_on.set)

        async def run():
            calls = []
            for _ in range(5):
                before = until(lambda: (status := replica.status()).role == "leader" and status).last
                calls.append(asyncio.create_task(replica.submit_async("a", timeout=LONG)))
                await asyncio.sleep(0)
                until(lambda: replica.status().commit > before)
            go_on.set()
            return [each.text for each in await asyncio.gather(*calls)]

        self.assertEqual(asyncio.run(run()), ["True"] * 5)

    def test_a_client_and_a_session(self):
        replica = self.open(client_listen="127.0.0.1:0")
        with replica.open_session(timeout=LONG) as session:
            self.assertEqual(session.submit("a", timeout=LONG).text, "a")
        self.assertRaises(keel.StoppingError, session.submit, "b")
        with keel.Client([replica.status().client_address], cluster="test") as client:
            self.assertEqual(client.submit("bc", timeout=LONG).text, "abc")
            self.assertEqual(asyncio.run(client.read_async("1", timeout=LONG)), b"bc")
            self.assertRaisesRegex(keel.Error, "ValueError", client.read, "one", timeout=LONG)
            self.assertEqual(next(client.follow()).text, "a")

    def test_members_users_backup_and_restore(self):
        self.make_reachable()
        with self.open() as replica:
            written = replica.submit("kept", timeout=LONG)
            replica.change_members([keel.MemberChange(1, priority=7)], timeout=LONG)
            replica.change_user("ada", role="admin", password="a long password", timeout=LONG)
            status = replica.status()
            self.assertEqual(status.members, [keel.Member(1, self.address, "voter", 7)])
            self.assertEqual(status.users, [keel.User("ada", "admin", True)])
            self.assertGreaterEqual(replica.backup(self.folder / "backup", timeout=LONG), written.index)
        new = dict(cluster="restored", id=1, members={1: self.address}, directory=self.folder / "restored")
        keel.restore(self.folder / "backup", **new)
        self.assertEqual(self.open(**new, start="existing").submit("!", timeout=LONG).text, "kept!")

    def test_a_task_runs_until_it_is_closed(self):
        replica = self.open()
        events = queue.Queue()

        def work(leadership):
            events.put((leadership, replica.submit("a", timeout=LONG)))
            leadership.wait()
            events.put("ended")

        with replica.while_leading(work):
            leadership, _ = events.get()
            self.assertGreater(leadership.token, 0)
        self.assertTrue(leadership.has_ended)
        self.assertEqual(events.queue[-1], "ended")

    def test_a_command_sets_no_timer_after_its_execution(self):
        commands = []
        replica = self.open(type("Keeper", (Unsaved,), {"execute": lambda _, each: commands.append(each)})())
        replica.submit("a", timeout=LONG)
        self.assertRaises(keel.InvalidError, commands[0].schedule, "late", 0)


class Following(Sole):
    def test_a_cancelled_wait_loses_no_command(self):
        replica = self.open()

        async def run():
            async with replica.follow(wait=LONG) as consumer:
                for text in "abc":
                    waiting = asyncio.create_task(consumer.next_async())
                    await asyncio.sleep(0)
                    self.assertRaises(keel.ConflictError, consumer.next)
                    waiting.cancel()
                    await asyncio.wait([waiting])
                    applied = await replica.submit_async(text, timeout=LONG)
                    self.assertLessEqual(consumer.position, applied.index)
                    self.assertEqual((await anext(consumer)).text, text)
                    self.assertGreater(consumer.position, applied.index)

        asyncio.run(run())

    def test_a_stored_position_is_refused_in_another_history(self):
        with self.open() as replica:
            replica.submit("kept", timeout=LONG)
            replica.backup(self.folder / "backup", timeout=LONG)
            replica.submit("lost", timeout=LONG)
            consumer = replica.follow()
            self.assertEqual([next(consumer).text, next(consumer).text], ["kept", "lost"])
            position, history = consumer.position, list(consumer.history)
            self.assertEqual(replica.follow(position, history=history, wait=0).next(), [])
        new = dict(cluster="restored", id=1, members={1: self.address}, directory=self.folder / "restored")
        keel.restore(self.folder / "backup", **new)
        with keel.Replica(Text(), **new) as replica:
            replica.submit("new", timeout=LONG)
            consumer = replica.follow(position, history=history)
            with self.assertRaises(keel.CompactedError) as caught:
                consumer.next()
            self.assertTrue(caught.exception.other_history)
            consumer.read_snapshot()
            self.assertGreater(consumer.history.rank, history[1])

    def test_a_client_does_not_move_to_a_cluster_that_began_empty(self):
        port = self.reserve_address()
        with keel.Client([port], cluster="test") as client:
            with self.open(client_listen=port):
                client.submit("a", timeout=LONG)
            with self.open(client_listen=port, directory=self.folder / "unmounted") as empty:
                empty.submit("other", timeout=LONG)
                self.assertRaises(keel.Error, client.submit, "lost", timeout=4)
            with self.open(client_listen=port, start="existing"):
                self.assertEqual(client.submit("b", timeout=LONG).reply, b"ab")

    def test_a_release_does_not_wait_for_a_cancelled_call(self):
        async def run():
            async with self.open().follow(name="reader", wait=10 * LONG) as consumer:
                waiting = asyncio.create_task(consumer.next_async())
                await asyncio.sleep(0)
                waiting.cancel()
                await asyncio.wait([waiting])
                self.assertIsNone(await consumer.release_async())

        asyncio.run(run())

    def test_closing_ends_the_iteration(self):
        replica = self.open()
        replica.submit("a", timeout=LONG)
        consumer = replica.follow(name="test", wait=LONG, timeout=LONG)
        self.assertEqual(next(consumer).text, "a")
        consumer.release()
        threading.Thread(target=consumer.close).start()
        self.assertEqual(list(consumer), [])

    def test_a_late_consumer_starts_from_a_snapshot(self):
        replica = self.open(snapshot_log_bytes=1)
        while replica.status().first < 5:
            whole = replica.submit("abc", timeout=LONG).reply
        consumer = replica.follow(max_bytes=4, timeout=LONG)
        with self.assertRaises(keel.CompactedError) as caught:
            consumer.next()
        self.assertGreaterEqual(caught.exception.first_available, 5)
        state = consumer.read_snapshot().data
        while len(state) < len(whole):
            state += next(consumer).data
        self.assertEqual(state, whole)
