"""keel.testing, alone and against a real replica."""
import asyncio
import collections
import decimal
import itertools
import json
import logging
import os
import pickle
import random
import threading
import unittest
from concurrent.futures import ThreadPoolExecutor
from unittest import mock

import keel
from keel import testing
from sole import LONG, Sole, Text, Unsaved, until


class Scripted(keel.Machine):
    """A command or timer is a list of steps: [id] cancels a timer, and [id, time, steps] sets one."""

    def __init__(self):
        self.seen = []

    def execute(self, command):
        self.seen.append((command.timer_id or b"-").decode()[:9])
        return repr([command.schedule(id, rest[0], json.dumps(rest[1])) if rest else command.cancel(id)
                     for id, *rest in json.loads(command.data)])

    def save_stream(self):
        return [each + "\n" for each in self.seen]

    def load_stream(self, stream):
        self.seen = stream.read().decode().split()


def draw_steps(draw, depth=2):
    """The times are long past or far ahead, so a real clock gives the same order."""
    ids = draw.choices([*"abcdef" * 5, "", "x" * 1024, "x" * 1025], k=draw.randrange(5) if depth else 0)
    return [[id] if draw.random() < 0.25 else [id, draw.choice([1, 2, 2, 3, 1e11]), draw_steps(draw, depth - 1)]
            for id in ids]


class Shop(keel.TypedMachine):
    def __init__(self):
        self.stock = collections.defaultdict(int)
        self.ticks = []

    @keel.command(raises=ValueError)
    def add(self, item: str, count: int) -> int:
        if count < 0:
            raise ValueError("negative")
        self.stock[item] += count
        return self.stock[item]

    @keel.command
    def divide(self, by: int) -> decimal.Decimal:
        return decimal.Decimal(1) / by

    @keel.command
    def tick(self, period: float) -> int:
        self.ticks.append(self.command.time)
        self.tick.schedule("tick", self.command.time + period, period)
        return len(self.ticks)

    @keel.query
    def count(self, item: str) -> int:
        return self.stock[item]


class NewShop(Shop):
    machine_version = 2

    @keel.command(since=2)
    def version(self) -> int:
        return self.command.version


def outcome_of(call, *arguments, **options):
    try:
        result = call(*arguments, **options)
    except Exception as error:
        return type(error), getattr(error, "outcome", None)
    return getattr(result, "reply", result)


def silence(test):
    logging.disable(logging.CRITICAL)
    test.addCleanup(logging.disable, logging.NOTSET)


class LikeARealReplica(Sole):
    def setUp(self):
        super().setUp()
        silence(self)
        self.numbers = itertools.count()

    def compare(self, make_machine, story):
        with self.open(make_machine(), sessions=True, directory=self.folder / str(next(self.numbers))) as real:
            real.wait_until_ready(timeout=LONG)
            self.assertEqual(list(story(testing.Replica(make_machine()))), list(story(real)))

    def test_random_timers_give_the_same_replies_and_order_through_restarts(self):
        draw, real, fake = random.Random(1), self.open(Scripted()), testing.Replica(Scripted())
        for number in range(1, 121):
            command = json.dumps(draw_steps(draw))
            self.assertEqual(fake.submit(command).reply, real.submit(command, timeout=LONG).reply)
            if number % 50 == 0:
                real.backup(self.folder / f"backup-{number}", timeout=LONG)
                fake.snapshot()
            if number % 30 == 0:
                real.close()
                real = self.open(Scripted(), start="existing")
                fake.restart(Scripted())
            for replica in (fake, real):  # a last timer shows that all earlier ones have fired
                replica.submit(json.dumps([["last", 4, []]]), timeout=LONG)
            until(lambda: real.read(lambda: real.machine.seen[-1] == "last", timeout=LONG))
            self.assertEqual(*([id for id in each.machine.seen if id != "-"] for each in (fake, real)))
            self.assertEqual(len(fake.timers), real.status().timers)

    def test_limits_and_wrong_calls(self):
        class Sized(Unsaved):
            def execute(self, command):
                self.last = command
                command.schedule("a", 1e11 if command.data else float("nan"), command.data)

            def version_needed_for(self, data):
                return {b"new": 2, b"none": None}.get(data[:9], 1)

        def story(replica):
            for command in (b"", bytes(1 << 20), bytes((1 << 20) + 1), bytes((8 << 20) + 1), "new", "none", 5):
                yield outcome_of(replica.submit, command, timeout=LONG)
            yield [type(each) for each in replica.submit_all(["a", "new", "b"], timeout=LONG)]
            yield outcome_of(replica.submit_all, "a")
            yield outcome_of(replica.submit, "a", timeout=-1)
            for query in (5, lambda: 1 / 0, lambda: replica.submit("a"), lambda: replica.machine.last.cancel("a")):
                yield outcome_of(replica.read, query, timeout=LONG)
            with replica.open_session(timeout=LONG) as session:
                yield outcome_of(session.submit, "a", timeout=LONG)
            yield outcome_of(session.submit, "a")
            replica.close()
            yield outcome_of(replica.submit, "a"), outcome_of(replica.read, int)

        self.compare(Sized, story)

    def test_an_exception_or_a_wrong_reply_stops_the_machine(self):
        def story(replica):
            yield outcome_of(replica.submit, "a", timeout=LONG)
            yield outcome_of(replica.submit, "b", timeout=LONG)
            yield outcome_of(replica.read, int, timeout=LONG)

        for execute in (lambda *_: 1 / 0, lambda *_: 5):
            self.compare(type("Broken", (Unsaved,), {"execute": execute}), story)

    def test_typed_calls(self):
        def story(replica):
            for target in (replica, replica.open_session(timeout=LONG)):
                shop = Shop.on(target, timeout=LONG)
                yield [outcome_of(shop.add, "tea", count) for count in (2, -1, "3")]
                with decimal.localcontext(decimal.Context(prec=2)):
                    yield [outcome_of(shop.divide, by) for by in (3, 0)]
                yield asyncio.run(shop.add.call_async("tea", 1)), asyncio.run(shop.count.call_async("none"))
            yield outcome_of(replica.submit, "junk"), outcome_of(replica.machine.add, "tea", 1)
            yield replica.read(lambda: replica.machine.stock["other"]), replica.read(replica.machine.save)

        self.compare(Shop, story)

    def test_the_same_machines_are_refused(self):
        used = testing.Replica(Shop()).machine
        only_saves = type("OnlySaves", (keel.Machine,), {"execute": Text.execute, "save": Text.save})()
        for machine in (Text, used, only_saves):
            self.assertEqual(outcome_of(testing.Replica, machine), outcome_of(self.open, machine))


class Alone(unittest.TestCase):
    def setUp(self):
        self.replica = testing.Replica(Shop(), time=100)
        self.shop = Shop.on(self.replica)

    def test_it_has_no_thread_or_descriptor(self):
        threads, descriptors = set(threading.enumerate()), len(os.listdir("/proc/self/fd"))
        with testing.Replica(Text()) as replica:
            replica.wait_until_ready()
            self.assertEqual(replica.submit("a"), keel.Applied(b"a", 1, 1))
            self.assertLessEqual(set(threading.enumerate()), threads)
            self.assertLessEqual(len(os.listdir("/proc/self/fd")), descriptors)

    def test_each_timer_fires_at_its_time_and_never_early(self):
        self.shop.tick(10)
        self.assertEqual(self.replica.advance(9.999), [])
        self.assertEqual([Shop.tick.decode(each.reply) for each in self.replica.advance(19.001)], [2, 3])
        self.assertEqual((self.replica.time, self.replica.timers), (129, {b"tick": 130}))
        for _ in range(3):
            self.replica.advance(1 / 3)
        self.assertEqual(self.replica.machine.ticks, [100, 110, 120, 130])
        for wrong in (-1, float("inf"), float("nan")):
            self.assertRaises(ValueError, self.replica.advance, wrong)

    def test_a_command_can_come_before_a_late_timer(self):
        self.shop.tick(10)
        self.replica.advance(35, fire_timers=False)
        self.assertEqual(self.replica.submit(Shop.add.encode("tea", 1)).index, 2)
        self.assertEqual(self.replica.machine.ticks, [100, 135])

    @mock.patch("keel.testing._MAX_CHAINED_TIMERS", 20)
    def test_only_a_chain_of_timers_without_a_delay_is_cut_off(self):
        self.shop.tick(1)
        self.assertEqual(len(self.replica.advance(50)), 50)
        testing.Replica(Scripted()).submit(json.dumps([[str(id), 1, []] for id in range(50)]))
        self.assertRaises(keel.OverloadedError, self.shop.tick, 0)

    def test_a_timer_that_fails_shows_its_exception(self):
        replica = testing.Replica(Scripted(), time=0)
        replica.submit('[["a", 5, 7]]')
        with self.assertRaises(keel.FailedError) as caught:
            replica.advance(5)
        self.assertIsInstance(caught.exception.__cause__, TypeError)

    def test_a_restart_keeps_state_timers_and_proxies(self):
        self.shop.tick(10)
        self.assertEqual(self.replica.snapshot(), keel.Snapshot(1, self.replica.machine.save()))
        self.replica.advance(10)
        self.shop.add("tea", 2)
        self.replica.restart(Shop())
        self.assertEqual((self.shop.add("tea", 1), self.shop.count("tea")), (3, 3))
        self.assertEqual((self.replica.machine.ticks, self.replica.timers), ([100, 110], {b"tick": 120}))

    def test_a_release_that_changes_a_reply_starts_only_from_a_snapshot(self):
        class Doubling(Text):
            def execute(self, command):
                return super().execute(command) * 2

        replica = testing.Replica(Text())
        replica.snapshot()
        replica.submit("a")
        self.assertRaisesRegex(keel.FailedError, "entry 1", replica.restart, Doubling())
        self.assertRaises(keel.InvalidError, replica.restart, replica.machine)
        self.assertEqual(replica.submit("b").text, "ab")
        replica.snapshot()
        replica.restart(Doubling())
        self.assertEqual(replica.submit("c").text, "abcabc")

    def test_a_restart_notices_a_state_that_differs(self):
        def draw(self, _):
            self.state = os.urandom(16)

        for members in ({"execute": draw}, {"load": lambda *_: None}, {"load": lambda *_: False},
                        {"save": lambda _: "", "digest": lambda self: len(self.state)}):
            kind = type("Faulty", (Text,), members)
            replica = testing.Replica(kind())
            replica.submit("a")
            if "execute" not in members:
                replica.snapshot()
            self.assertRaises(keel.FailedError, replica.restart, kind())

    def test_pickles_are_compared_by_their_contents(self):
        class Pickled(Text):
            protocols = itertools.cycle([3, 4])

            def save(self):
                return pickle.dumps([self.state], next(self.protocols))

        testing.Replica(Pickled()).restart(Pickled())

    def test_a_new_command_waits_for_the_version_of_the_cluster(self):
        self.replica.restart(NewShop(), version=1)
        shop = NewShop.on(self.replica)
        self.assertRaises(keel.WrongVersionError, shop.version)
        self.assertRaises(ValueError, self.replica.restart, NewShop(), version=3)
        self.replica.restart(NewShop())
        self.assertEqual(shop.version(), 2)
        self.assertRaises(keel.WrongVersionError, self.replica.restart, Shop())

    def test_threads_take_turns(self):
        with ThreadPoolExecutor(4) as pool:
            self.assertEqual(sorted(pool.map(self.shop.add, ["tea"] * 500, [1] * 500)), list(range(1, 501)))

    def test_what_needs_a_real_replica_is_refused(self):
        replica, members = self.replica, {"execute": Text.execute}
        for call in (replica.status, replica.follow, replica.verify, lambda: replica.lock("a"),
                     lambda: replica.while_leading(print),
                     testing.Replica(type("Unsaved", (keel.Machine,), members)()).snapshot,
                     lambda: testing.Replica(type("Store", (keel.SqliteStore,), members)())):
            self.assertRaises(keel.UnsupportedError, call)
