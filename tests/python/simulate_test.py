"""keel.testing.simulate names the cause of each usual slip, and lets correct machines pass."""
import datetime
import functools
import os
import random as unseeded
import subprocess
import sys
import tempfile
import time
import unittest
from pathlib import Path
from random import Random
from typing import Any

import keel
from keel.testing import simulate


class Shop(keel.TypedMachine):
    def __init__(self) -> None:
        self.sold: dict[str, int] = {}

    @keel.command(raises=(ValueError,))
    def sell(self, item: str, count: int) -> int:
        if count == 0:
            raise ValueError("nothing to sell")
        self.sold[item] = self.sold.get(item, 0) + count
        return self.on_sale(item)

    @keel.query
    def count(self, item: str) -> int:
        return self.sold.get(item, 0)

    @keel.query
    def report(self) -> int:
        return self.on_report()

    def on_sale(self, item: str) -> int:
        return 0

    def on_report(self) -> int:
        return sum(self.sold.values())


class Unsaved(Shop):
    not_saved = ["extra"]

    def __init__(self) -> None:
        super().__init__()
        self.extra = 0


class ShownByQuery(Unsaved):
    def on_sale(self, item: str) -> int:
        self.extra += 1
        return 0

    def on_report(self) -> int:
        return self.extra


class LateBonus(Unsaved):
    def on_sale(self, item: str) -> int:
        self.extra += 1
        return int(self.extra == 200)


class CountsReports(Unsaved):
    def on_report(self) -> int:
        self.extra += 1
        return self.extra


class StaleCache(Unsaved):
    def on_sale(self, item: str) -> int:
        self.extra = 0
        return 0

    def on_report(self) -> int:
        self.extra = self.extra or sum(self.sold.values())
        return self.extra


class CachedWithTimers(StaleCache):
    def load(self, state: bytes) -> None:
        super().load(state)
        self.extra = 0

    def on_sale(self, item: str) -> int:
        self.expire.schedule(item, self.command.time + 1, item)
        return super().on_sale(item)

    @keel.command
    def expire(self, item: str) -> None:
        del self.sold[item]
        self.extra = 0


class ReportClears(Shop):
    def on_report(self) -> int:
        return self.sold.pop("a", 0)


class WholeSeconds(Shop):
    def on_sale(self, item: str) -> int:
        return int(time.time())


class WholeDays(Shop):
    def on_sale(self, item: str) -> int:
        return int(time.time()) // 86_400


class LocalDate(Shop):
    def on_sale(self, item: str) -> int:
        return datetime.datetime.now().day


class Dice(Shop):
    def on_sale(self, item: str) -> int:
        return unseeded.randrange(6)


class ClassCounter(Shop):
    def on_sale(self, item: str) -> int:
        ClassCounter.NEXT += 1
        return ClassCounter.NEXT

    NEXT = 0


class SetOrder(Shop):
    def on_sale(self, item: str) -> int:
        return ord(next(iter(set(self.sold))))


class Plain(keel.Machine):
    def __init__(self, saves_all: bool) -> None:
        self.saves_all, self.total, self.count = saves_all, 0, 0

    def execute(self, command: keel.Command) -> str:
        self.total, self.count = self.total + int(command.data), self.count + 1
        return str(self.total)

    def answer(self, query: bytes) -> str:
        return str(self.count)

    def save(self) -> str:
        return f"{self.total} {self.count * self.saves_all}"

    def load(self, state: bytes) -> None:
        self.total, self.count = map(int, state.split())


def use_plain(plain: Any, random: Random) -> None:
    plain.submit(str(random.randrange(9)))
    plain.read("count")


STEPS = (lambda shop, random: shop.sell(random.choice("abcdefgh"), random.randrange(5)),
         lambda shop, random: shop.count(random.choice("abcdefgh")), lambda shop, random: shop.report())
SCRIPT = """
import keel.testing
class Names(keel.TypedMachine):
    @keel.command
    def first(self, names: list[str]) -> str:
        return set(names).pop()
keel.testing.simulate(Names, lambda names, random: names.first(random.sample("abcdef", 3)), count=20)
"""
PICKLING_SCRIPT = """
import collections, pickle
import keel.testing
def new_row():
    return Rows.Row()
class Rows(keel.Machine):
    class Row:
        count = 0
    def __init__(self):
        self.rows = collections.defaultdict(new_row)
    def execute(self, command):
        self.rows[command.data].count += 1
        return b""
    def save(self):
        return pickle.dumps(self.rows)
    def load(self, state):
        self.rows = pickle.loads(state)
keel.testing.simulate(Rows, lambda rows, random: rows.submit(random.choice("abc")), count=20)
"""


def errors_of(source: str) -> str:
    with tempfile.TemporaryDirectory() as folder:
        script = Path(folder, "script.py")
        script.write_text(source)
        return subprocess.run([sys.executable, script], capture_output=True, text=True, check=False,
                              env={**os.environ, "PYTHONPATH": str(Path(keel.__file__).parents[1])}).stderr


class Simulate(unittest.TestCase):
    def fails(self, machine: type[Shop], pattern: str, count: int = 100) -> None:
        with self.subTest(machine.__name__), self.assertRaisesRegex(keel.FailedError, pattern):
            simulate(machine, *STEPS, count=count)

    def test_correct_machines_pass(self) -> None:
        simulate(CachedWithTimers, *STEPS, count=300)
        simulate(functools.partial(Plain, True), use_plain, count=50)

    def test_a_field_that_is_not_saved_is_named(self) -> None:
        self.fails(ShownByQuery, r"not saved.*query 'report' in call \d+ is 0 instead of \d.*\['extra'\]")
        self.fails(LateBonus, "not saved.*command 'sell'.* is 0 instead of 1", count=1000)
        self.fails(StaleCache, "loading a snapshot keeps a part of the old state")
        with self.assertRaisesRegex(keel.FailedError, "not saved.*query b'count' in call 2 is b'0' instead of b'1'"):
            simulate(functools.partial(Plain, False), use_plain, count=50)

    def test_a_reply_that_depends_on_the_node_is_named(self) -> None:
        for machine in (WholeSeconds, WholeDays, LocalDate, Dice, ClassCounter, SetOrder):
            self.fails(machine, "not deterministic.*the reply to the command 'sell'")

    def test_a_query_that_changes_the_state_is_named(self) -> None:
        self.fails(ReportClears, "the query 'report' changes the state: when it is left out")
        self.fails(CountsReports, "the query 'report' changes the state: when it is repeated")

    def test_a_machine_in_the_main_script_runs_in_other_processes(self) -> None:
        self.assertRegex(errors_of(SCRIPT), "not deterministic.*in another process")

    def test_a_snapshot_may_name_the_classes_and_functions_of_the_main_script(self) -> None:
        self.assertEqual(errors_of(PICKLING_SCRIPT), "")

    def test_a_skipped_check_gives_a_warning(self) -> None:
        with self.assertWarnsRegex(UserWarning, "the order of sets is not checked"):
            simulate(lambda: Shop(), *STEPS, count=20)

    def test_wrong_steps_are_refused(self) -> None:
        self.assertRaisesRegex(TypeError, "the machine's class", simulate, Shop(), *STEPS)
        self.assertRaisesRegex(ValueError, "no command", simulate, Shop, STEPS[2])
        self.assertRaises(ZeroDivisionError, simulate, Shop, lambda shop, random: 1 / shop.report())
