"""Releases of a typed machine: which ones start, and that all read a command alike."""
import logging
import random
import sys
import types
import unittest

import keel
from keel import testing
from keel._typed_sight import version_seen_by
from sole import LONG, Sole, admin_page, until

FIRST = """
import collections, dataclasses, enum, keel
from typing import Annotated, Any, Literal, TypedDict

Colour = enum.Enum("Colour", "RED GREEN")
BOUNDARY = {"boundary": enum.STRICT} if hasattr(enum, "STRICT") else {}
Right = enum.Flag("Right", "READ WRITE", **BOUNDARY)

class Extra(TypedDict):
    weight: int

@dataclasses.dataclass
class Job:
    size: int = 0
    colour: Colour = Colour.RED
    # field

class App(keel.TypedMachine):
    def __init__(self):
        self.added = []

    @keel.command
    def add(self, jobs: list[Job], mode: Literal["a"] = "a", more: tuple[str, Right] | Extra = None) -> int:
        self.added.append(self.command.time > 0)
        return len(self.added)

    @keel.command
    def rule(self) -> None:
        self.added.append(self.command.version)

    @keel.command
    def later(self) -> None:
        self.rule.schedule("t", 0)

    @keel.query
    def all(self) -> list:
        return self.added
    # member
"""
SECOND = ("# member", "machine_version = 2\n    reset = keel.command(since=2)(lambda self: self.added.clear())")
ORDER = ("class App", """Stage = enum.Enum("Stage", "OPEN PAID")

@dataclasses.dataclass
class Order:
    stage: Stage
    # order

class App""")
# An unmarked change, and a call that needs it.
WIDER = [(("mode:", "note: str = '', mode:"), "[]"), (("GREEN", "GREEN BLUE"), "[Job(1, Colour.BLUE)]"),
         (("size: int", "size: int | str"), "[Job('big')]"), (("# field", "title: str = ''"), "[Job()]"),
         (('["a"]', '["a", "b"]'), "[], 'b'"), (("list[Job]", "list[Job | None]"), "[None]"),
         (('Literal["a"]', "Any"), "[], 5"), (("WRITE", "WRITE RUN"), "[], more=('', Right.RUN)"),
         (("tuple[str,", "tuple[str | int,"), "[], more=(1, Right.READ)"),
         (("weight: int", "weight: float"), "[], more={'weight': 0.5}"),
         (("# field", "\n@dataclasses.dataclass\nclass Big(Job): pass"), "[Big()]")]
# A release that stores and returns jobs, and unmarked additions that no command fills.
STORING = (("self.command.time > 0", "Job()"), ("-> int", "-> Job"), ("len(self.added)", "Job()"),
           ('rule.schedule("t", 0)', 'rule.schedule("t", 1e10)'))
UNFILLED = (("# field", "title: str = ''"), ("# member", "extra = {}"), ("rule(self)", "rule(self, why: str = '')"))


def release(*changes):
    source = FIRST
    for old, new in changes:
        assert old in source
        source = source.replace(old, new)
    module = types.ModuleType(f"release_{len(sys.modules)}")
    sys.modules[module.__name__] = module
    exec(source, vars(module))
    return module


def call_of(module, arguments):
    return eval(f"App.add.encode({arguments})", vars(module))


def setUpModule():
    logging.disable(logging.WARNING)
    unittest.addModuleCleanup(logging.disable, logging.NOTSET)


class Releases(Sole):
    replica = None

    def start(self, *changes, **options):
        if self.replica:
            self.replica.close()
        self.module = release(*changes)
        self.replica = self.open(self.module.App(), admin_listen="127.0.0.1:0", **options)
        return self.module.App.on(self.replica, timeout=LONG)

    def upgrade(self, *changes):
        app = self.start(SECOND, *changes)
        until(lambda: self.replica.status().machine_version == 2)
        return app

    def test_a_release_that_would_misread_is_refused(self):
        self.start().add([])
        self.replica.backup(self.folder / "backup", timeout=LONG)
        self.replica.close()
        place = dict(cluster="other", id=1, members={1: self.address}, directory=self.folder / "other")
        keel.restore(self.folder / "backup", **place)
        for text, change in [("Job.size was", ("size: int", "size: str")), ("GREEN is gone", ("GREEN", "LIME")),
                             ("self.added is gone", ("added", "jobs")), ("self.added was", ("= []", "= {}")),
                             (r"add\(jobs\) was", ("list[Job]", "set[Job]")),
                             ("READ was", ("READ WRITE", "WRITE READ")),
                             ("Job.id is new", ("size:", "id: int\n    size:")),
                             ("needs=weight", ("weight:", "id: int\n    weight:"))]:
            for options in ({}, place):
                with self.subTest(text), self.assertRaisesRegex(keel.InvalidError, text):
                    self.start(change, start="existing", **options)
        self.assertEqual(self.start(start="existing", **place).add([]), 2)

    def test_a_part_may_go_on_purpose(self):
        self.start().add([])
        renamed = ("def later", "def soon")
        self.start(renamed, ("# member", "schema_exceptions = ['later']")).all()
        self.module.App.on(self.replica, timeout=LONG).add([])
        self.assertEqual(self.start(renamed).add([]), 3)

    def test_a_refused_call_stays_refused_in_a_replay(self):
        for number, (change, arguments) in enumerate(WIDER):
            with self.subTest(change):
                self.options["directory"] = self.folder / str(number)
                call = call_of(release(change), arguments)
                self.start().add([self.module.Job()])
                self.replica.submit(call, timeout=LONG)
                self.assertEqual(len(self.start(change).all()), 1)
                self.replica.submit(call, timeout=LONG)
                self.assertEqual(len(self.start(change).all()), 2)
                self.assertRaises(keel.InvalidError, self.start)

    def test_an_unused_member_of_an_enum_may_go_again(self):
        self.start().add([])
        self.start(("GREEN", "GREEN BLUE")).add([self.module.Job()])
        self.assertEqual(self.start().add([]), 3)

    def test_the_way_back_ends_with_the_first_use(self):
        for use, added in [("reset", []), ("rule", [True] * 3 + [2]), ("later", [True] * 3 + [2])]:
            with self.subTest(use):
                self.options["directory"] = self.folder / use
                self.start().add([])
                self.upgrade().add([])
                self.assertIn('"used_machine_version":1', admin_page(self.replica, "/status"))
                self.start().add([])
                app = self.upgrade()
                getattr(app, use)()
                until(lambda: len(app.all()) == len(added))
                self.assertEqual(app.all(), added)
                self.assertRaises(keel.WrongVersionError, self.start)

    def test_a_timer_uses_its_unmarked_command_when_it_is_set(self):
        self.start().add([])
        self.start(("# member", "expire = keel.command(lambda self: None)"),
                   ('rule.schedule("t", 0)', 'expire.schedule("t", self.command.time + 3600)')).later()
        self.assertRaisesRegex(keel.InvalidError, "expire", self.start)

    def test_an_old_command_can_set_a_timer_of_the_new_version(self):
        for number, code in enumerate(['self.reset.schedule("t", 0)', 'self.command.schedule("t", 0, RESET)']):
            with self.subTest(code):
                self.options["directory"] = self.folder / str(number)
                self.start().add([])
                app = self.upgrade(('self.rule.schedule("t", 0)', code))
                self.module.RESET = self.module.App.reset.encode()
                app.later()
                self.assertNotIn("used_machine_version", admin_page(self.replica, "/status"))
                until(lambda: not app.all())

    def test_a_timer_of_the_old_version_leaves_the_way_back_open(self):
        timer = ('rule.schedule("t", 0)', 'add.schedule("t", self.command.time + 3600, [])')
        self.start(timer).add([])
        self.upgrade(timer, ORDER, ("machine_version = 2", "machine_version = 2\n"
                                    "    orders: Annotated[list[Order], keel.Since(2)] = []")).later()
        self.assertEqual(self.start(timer).add([]), 2)

    def test_any_command_uses_the_unmarked_parts_of_the_state(self):
        stored = (ORDER, ("# member", "orders: list[Order] = []"))
        for name, change in [("SENT", ("PAID", "PAID SENT")), ("note", ("# order", "note: str = ''"))]:
            with self.subTest(name):
                self.options["directory"] = self.folder / name
                self.start().add([])
                self.start(*stored).add([])
                self.start(*stored, change).add([])
                self.assertRaisesRegex(keel.InvalidError, f"{name} is gone", self.start, *stored)
                self.assertEqual(self.start(*stored, change).add([]), 4)

    def test_unmarked_additions_with_their_defaults_do_not_change_the_past(self):
        app = self.start(*STORING, closing_snapshot_time=0)
        app.add([])
        app.later()
        self.replica.verify(timeout=LONG)
        app.add([])
        self.assertEqual(len(self.start(*STORING, *UNFILLED).all()), 2)
        self.assertEqual(len(self.start(*STORING).all()), 2)

    def test_an_own_execute_sees_the_new_version(self):
        self.start().add([])
        self.upgrade(("    @keel.query", "    def execute(self, command):\n        return b'%d' % command.version "
                      "if command.data == b'plain' else super().execute(command)\n    @keel.query"))
        self.assertEqual(self.replica.submit(b"plain", timeout=LONG).reply, b"2")

    def test_a_timer_of_the_earlier_release_sees_the_new_version(self):
        again = ("self.added.append(self.command.version)",
                 "self.added[:] = [self.command.version]; self.rule.schedule('t', self.command.time + 0.02)")
        self.start(again).rule()
        app = self.start(again, SECOND)
        until(lambda: app.all() == [2])


class InUnitTests(unittest.TestCase):
    def setUp(self):
        self.replica = testing.Replica(release(*STORING).App())
        self.restart().add([])

    def restart(self, *changes):
        kind = release(*STORING, *changes).App
        self.replica.restart(kind())
        return kind.on(self.replica)

    def test_a_release_that_would_misread_is_refused(self):
        self.assertRaisesRegex(keel.InvalidError, "Job.size was", self.restart, ("size: int", "size: str"))

    def test_the_way_back_ends_with_the_first_use(self):
        note = ("rule(self)", "rule(self, note: str = '')")
        for change in (SECOND, note):
            self.restart(change).add([])
            self.restart()
        self.restart(note).rule()
        self.assertRaisesRegex(keel.InvalidError, "note", self.restart)
        self.restart(note, SECOND).reset()
        self.assertRaises(keel.WrongVersionError, self.restart, note)

    def test_a_new_field_of_a_class_without_an_annotation_does_not_change_a_reply(self):
        returned = (ORDER, ("self.added.append(self.command.version)", "return Order(Stage.OPEN)"))
        self.restart(*returned).rule()
        self.restart(*returned, ("# order", "note: str = ''")).rule()
        self.replica.snapshot()
        self.restart()

    def test_snapshots_get_unmarked_additions_once_those_are_recorded(self):
        before = self.replica.machine.save()
        for _ in ("replayed", "loaded"):
            app = self.restart(*UNFILLED)
            self.assertEqual(self.replica.machine.save(), before)
            self.replica.snapshot()
        app.later()
        for _ in ("executed", "loaded"):
            self.assertRegex(self.replica.machine.save(), b"(?s)title.*extra")
            self.replica.snapshot()
            self.restart(*UNFILLED)


def beside(old, new):
    """Gives the new machine the schema that the old one would record."""
    old._keel_describe()
    new._keel_describe()
    lines = (line for line in old._keel_runner.description if line.kind in ("part", "required"))
    new._keel_runner.use_schema("".join(f"{line.name}\t{line.types}\t1\t0\n" for line in lines).encode())
    return new


class WithoutReplica(unittest.TestCase):
    def test_unknown_bits_of_a_flag_are_treated_as_in_the_recorded_release(self):
        for boundary in ("CONFORM", "KEEP"):
            changes = ("STRICT", boundary), ("return len(self.added)", "return more[1].value")
            old, module = release(*changes).App(), release(*changes, ("WRITE", "WRITE RUN"))
            command = keel.Command(call_of(module, "[], more=('', Right.RUN | Right.READ)"), 9)
            self.assertEqual(beside(old, module.App()).execute(command), old.execute(command))

    def test_a_wider_release_gives_the_replies_of_the_recorded_one(self):
        draw = random.Random(1)
        for change, arguments in WIDER:
            old, module = release().App(), release(change)
            new = beside(old, module.App())
            calls = [call_of(module, arguments), call_of(release(), "[Job(2)], more=('x', Right.READ)")]
            for call in calls:
                command = keel.Command(call, 9)
                self.assertEqual(new.execute(command), old.execute(command), change)
            for _ in range(200):
                garbage = bytearray(draw.choice(calls))
                garbage[draw.randrange(len(garbage))] = draw.randrange(256)
                command = keel.Command(bytes(garbage), 9)
                self.assertEqual(new.execute(command)[:2], old.execute(command)[:2], garbage)

    def test_an_unreadable_timer_stops_the_machine_unless_a_client_may_have_made_it(self):
        typed, plain = release().App(), release(("self.rule.schedule", "self.command.schedule")).App()
        for machine in (typed, plain):
            machine._keel_use_schema(b"self\tmachine\t1\t0\n")
        for call in (call_of(release(WIDER[0][0]), "[]"), release(("def later", "def soon")).App.soon.encode()):
            timer = keel.Command(call, 9, timer_id=b"t")
            self.assertRaisesRegex(ImportError, "cannot read the timer", typed.execute, timer)
            for reply in (plain.execute(timer), typed.execute(keel.Command(call, 9))):
                self.assertRaises(keel.Error, typed.add.decode, reply)

    def test_a_command_that_can_reach_its_version_sees_it(self):
        for sees, code in [(False, "self.command.time"), (False, "sum(self.added[0] for _ in self.all())"),
                           (True, "self.rule()"), (True, "print(self)"), (True, "print(self, jobs)"),
                           (True, "print(self.command)"), (True, "(lambda: self.command.version)()")]:
            schema = release(("self.command.time > 0", code)).App()._keel_schema
            self.assertEqual(version_seen_by(schema.signatures["add"], schema) > 1, sees, code)
        schema = release(SECOND, ("-> int", "-> Job"), ("# field", "n: Annotated[int, keel.Since(2)] = 0")
                         ).App()._keel_schema
        self.assertEqual(version_seen_by(schema.signatures["add"], schema), 2)
