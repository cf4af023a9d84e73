"""The encoding of typed commands, their annotations, their snapshots and their versions. No cluster runs."""
from __future__ import annotations

import collections
import dataclasses
import datetime
import decimal
import enum
import functools
import logging
import os
import pathlib
import random
import subprocess
import sys
import threading
import typing
import unittest
import uuid
from typing import Annotated, Any, ClassVar, Literal, NamedTuple, NewType, Optional, Sequence, TypedDict, Union

import keel


class Colour(enum.Enum):
    RED = 1
    BLUE = 2


class Access(enum.IntFlag):
    READ = 1
    WRITE = 2


class Point(NamedTuple):
    x: int
    y: int = 0


@dataclasses.dataclass(frozen=True, slots=True)
class Tag:
    name: str


@dataclasses.dataclass
class Tree:
    size: int
    children: list[Tree] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Oak(Tree):
    def __post_init__(self):
        self.size *= 2


@dataclasses.dataclass
class Stamped:
    id: Annotated[uuid.UUID, keel.Since(2)] = dataclasses.field(default_factory=uuid.uuid4)


class Options(TypedDict):
    depth: int


class Zone(datetime.tzinfo):
    def utcoffset(self, _):
        return datetime.timedelta(hours=2)


UserId = NewType("UserId", int)
Json = Union[int, str, typing.List["Json"]]
VALUES = [
    None, True, 0, 23, 24, 255, 256, 2**16, 2**32, 2**64 - 1, 2**64, -1, -2**64, -2**64 - 1, 7**200, 1.0, -0.0,
    float("inf"), float("nan"), "", "ä\0😀", "\udc80", b"\xff", bytearray(b"a"), [], (), (1, [2]), {1, 2},
    frozenset({3}), {"b": 1, "a": 2}, {(1, 2): 3, Tag("t"): 4, None: 5, Colour.RED: 6}, collections.deque([1], 5),
    collections.OrderedDict(b=1, a=2), collections.Counter("aab"), decimal.Decimal("1.10"), decimal.Decimal("-1E+99"),
    decimal.Decimal("NaN"), uuid.UUID(int=5), datetime.date(2024, 2, 29), datetime.time(1, 2, 3, 4),
    datetime.datetime(2024, 1, 2, 3, fold=1), datetime.datetime(2024, 1, 2, tzinfo=datetime.timezone.utc),
    datetime.timedelta(-1, 2, 3), pathlib.Path("/a/b"), Colour.BLUE, Access.READ | Access.WRITE, Point(1, 2), Tag("a"),
    Tree(1, [Oak(2)])]


class Box(keel.TypedMachine):
    content: Any = None

    @keel.command
    def put(self, value):
        self.content = value
        return value


def run(machine, method, *args, version=1, **kwargs):
    return method.decode(machine.execute(keel.Command(method.encode(*args, **kwargs), version=version)))


def copy_of(machine, kind=None):
    other = (kind or type(machine))()
    other.load(machine.save())
    return other


class Quiet(unittest.TestCase):
    def setUp(self):
        handler = logging.NullHandler()
        logging.getLogger("keel").addHandler(handler)
        self.addCleanup(logging.getLogger("keel").removeHandler, handler)


class Encoding(Quiet):
    def test_values_come_back_with_their_types(self):
        for value in VALUES:
            with self.subTest(repr(value)):
                box = Box()
                self.assertEqual(repr(run(box, Box.put, value)), repr(value))
                self.assertEqual(repr(copy_of(box).content), repr(value))
                self.assertEqual(copy_of(box).save(), box.save())

    def test_the_bytes_never_change(self):
        start = "830163707574a16576616c7565"  # [1, "put", {"value":
        for value, expected in [  # the first are from appendix A of RFC 8949
                (1000000, "1a000f4240"), (2**64, "c249010000000000000000"), (-1000, "3903e7"), ("ü", "62c3bc"),
                (1.1, "fb3ff199999999999a"), ({"a": 1, "b": [2, 3]}, "a26161016162820203"), (False, "f4"),
                (-float("nan"), "fb7ff8000000000000"), ({2, 1}, "d90102820102"),
                ((1,), "d81b826870792e7475706c6501"), (Colour.RED, "d81b8266436f6c6f757263524544"),
                (Tag("a"), "d81b8263546167a1646e616d656161")]:
            with self.subTest(value):
                self.assertEqual(Box.put.encode(value).hex(), start + expected)
        box, shared = Box(), [1]
        box.content = [shared, shared]
        self.assertEqual(box.save().hex(), "8301a167636f6e74656e74d81c82d81c8101d81d0180")
        box.content = functools.reduce(lambda inner, _: [inner], range(33), 7)  # the last list is postponed
        self.assertEqual(box.save(), b"\x83\1\xa1gcontent" + b"\xd8\x1c\x81" * 32
                         + b"\xd8\x1c\xd8\x1b\x82hpy.latergpy.list\x80\x81\7")

    def test_the_bytes_do_not_depend_on_the_process(self):
        program = ("import decimal, sys, typed_values_test as t; decimal.getcontext().capitals = int(sys.argv[1]) % 2\n"
                   "box = t.Box(); box.content = [t.VALUES, set('abcdefgh'), {frozenset('xyz'), t.Tag('a'), None}]\n"
                   "print(box.save().hex(), t.Box.put.encode(box.content).hex())")
        outputs = {subprocess.check_output([sys.executable, "-c", program, seed], env={
            **os.environ, "PYTHONHASHSEED": seed, "PYTHONPATH": os.pathsep.join(sys.path)}) for seed in "12"}
        self.assertEqual(len(outputs), 1)

    def test_what_cannot_travel_is_named(self):
        circle, noted = [], Tree(1)
        circle.append(circle)
        noted.note = 1
        hidden = dataclasses.make_dataclass("Hidden", [])
        for text, value in [(r"value\['a'\]\[0\]: cannot encode a value of type function", {"a": [run]}),
                            ("contains itself", circle), ("does not know the class Hidden", hidden()),
                            ("note is not a field", noted), ("factory", collections.defaultdict(lambda: 1))]:
            with self.subTest(text), self.assertRaisesRegex(TypeError, text):
                Box.put.encode(value)

    def test_a_zone_travels_as_its_offset_and_is_never_saved(self):
        box, moment = Box(), datetime.datetime(2024, 1, 1, tzinfo=Zone())
        self.assertEqual(run(box, Box.put, moment).isoformat(), moment.isoformat())
        self.assertEqual(copy_of(box).content, moment)
        box.content = moment
        self.assertRaisesRegex(TypeError, "time zone", box.save)

    def test_any_bytes_get_a_reply(self):
        chance, box, start = random.Random(1), Box(), Box.put.encode(None)[:-1]
        samples = [Box.put.encode(value) for value in VALUES]
        calls = [start + b"\x81" * 100_000, start + b"\x9b" + b"\xff" * 8, start + b"\x5b" + b"\xff" * 8,
                 start + b"\xa1\x80\0", start + b"\xd8\x1d\0", start + b"\0\0"]
        calls += [samples[-1][:size] for size in range(len(samples[-1]))]
        for call in calls:
            self.assertRaises(keel.InvalidError, Box.put.decode, box.execute(keel.Command(call)))
        for _ in range(3000):
            call = bytearray(chance.choice(samples))
            call[chance.randrange(len(call))] = chance.randrange(256)
            self.assertGreaterEqual(box.version_needed_for(bytes(call)), 1)
            self.assertEqual(box.execute(keel.Command(bytes(call)))[0], 0x82)
        self.assertEqual(copy_of(box).save(), box.save())


class Annotations(Quiet):
    def test_sender_and_machine_check_arguments(self):
        for annotation, right, wrong in [
                (float, 1, "1"), (bytes, b"", ""), (Optional[int], None, 1.5), (int | str, "a", None),
                (Literal["a", 1], 1, True), (list[int], [1], [1, ""]), (Sequence[str], ("a",), [1]),
                (tuple[int, str], (1, ""), (1,)), (tuple[int, ...], (1, 2), [1]), (set[Tag], {Tag("a")}, {Tag(1)}),
                (dict[int, Colour], {1: Colour.RED}, {1: 1}), (typing.Mapping[str, int], {"": 1}, {1: 1}),
                (Tree, Tree(1, [Oak(1)]), Tree(1, [Oak("a")])), (Point, Point(1), (1, 0)), (UserId, 1, ""),
                (Options, {"depth": 1}, {}), (Json, [1, ["a"]], [1, [None]]), (Annotated[int, "x"], 1, ""),
                (collections.Counter[str], collections.Counter("a"), {"a": 1})]:
            with self.subTest(annotation):
                def put(self, value):
                    return value
                put.__annotations__ = {"value": annotation}
                kind = type(Box)("Strict", (Box,), {"put": keel.command(put), "__module__": __name__})
                self.assertEqual(run(kind(), kind.put, right), right)
                self.assertRaises(TypeError, kind.put.encode, wrong)
                reply = kind().execute(keel.Command(Box.put.encode(wrong)))
                self.assertRaises(keel.InvalidError, kind.put.decode, reply)

    def test_all_kinds_of_parameters_and_local_classes_work(self):
        @dataclasses.dataclass
        class Local:
            next: Local | None = None

        class Base(keel.TypedMachine):
            @keel.command
            def call(self, a: Local, /, *more: int, b: list[int] = [], c: str = None, **named: str) -> Any:
                b.append(1)
                return a, more, b, named

        class Derived(Base):
            @keel.command
            def call(self, *args, **kwargs):
                return super().call(*args, **kwargs), Base.call(self, Local(), b=[])

        for _ in range(2):
            self.assertEqual(run(Base(), Base.call, Local(Local()), 1, 2, id="x"),
                             (Local(Local()), (1, 2), [1], {"id": "x"}))
        self.assertRaises(TypeError, Base.call.encode, Local(), "1")
        self.assertEqual(run(Derived(), Derived.call, Local(), b=[]), ((Local(), (), [1], {}),) * 2)

    def test_a_class_that_cannot_work_is_refused_early(self):
        mark = "@keel.command\n    "
        for text, body in [
                ("Wrong.f.x: cannot encode a value of type Thread", mark + "def f(self, x: threading.Thread): ..."),
                ("cannot evaluate", mark + "def f(self, x: Missing): ..."), ("async", mark + "async def f(self): ..."),
                ("uses that name", mark + "def save(self): ..."), ("marked too", "def put(self): ..."),
                ("needs a default", mark + "def f(self, x: Annotated[int, keel.Since(2)]): ..."),
                ("whole type", mark + "def f(self, x: list[Annotated[int, keel.Since(2)]]): ..."),
                ("whole type", mark + "def f(self, x: TypedDict('D', {'n': Annotated[int, keel.Since(2)]})): ..."),
                ("constant default", mark + "def f(self, x: Stamped): ..."),
                ("raise its machine_version", "@keel.command(since=2)\n    def f(self): ..."),
                ("raises must be", "@keel.command(raises='KeyError')\n    def f(self): ..."),
                ("Wrong.lock: .* not_saved", "def __init__(self): self.lock = threading.Lock()"),
                ("Wrong.ids: .* not_saved", "ids = iter(range(9))"),
                ("Wrong.lock: .* not_saved", "lock = threading.Lock()"),
                ("Wrong.load .* uses that name", "def __init__(self): self.load = {}"),
                ("Wrong.save .* uses that name", "save = False"),
                ("Wrong.workers: cannot encode", "workers: list[threading.Thread] = []"),
                ("__slots__", "__slots__ = ('a',)")]:
            with self.subTest(text), self.assertRaisesRegex(TypeError, text):
                exec(f"class Wrong(Box):\n    {body}\nWrong()", dict(globals()))


class Snapshots(Quiet):
    def test_order_and_shared_objects_survive(self):
        box, tree = Box(), Tree(1)
        tree.children.append(tree)
        box.content = {"z": tree, "a": (tree, Tree(1)), "m": collections.defaultdict(list)}
        loaded = copy_of(box).content
        self.assertEqual(list(loaded), ["z", "a", "m"])
        self.assertTrue(loaded["z"] is loaded["a"][0] is loaded["z"].children[0])
        self.assertEqual(loaded["m"]["new"], [])

    def test_load_replaces_all_that_is_saved_and_nothing_else(self):
        class Parts(keel.TypedMachine):
            not_saved = ["lock"]
            jobs: dict[str, int] = {}
            shared: ClassVar[list[int]] = []
            LIMIT: typing.Final = 5
            total = 0

            def __init__(self):
                self.lock, self.gone = threading.Lock(), 1

        first, second = Parts(), Parts()
        first.jobs["a"] = 1
        del first.gone
        self.assertEqual((second.jobs, Parts.jobs), ({}, {}))
        second.total, lock = 5, second.lock
        second.load(first.save())
        self.assertEqual((second.jobs, second.total, second.lock, hasattr(second, "gone")), ({"a": 1}, 0, lock, False))
        self.assertIs(second.shared, Parts.shared)
        for size in range(len(first.save())):
            self.assertRaises(ValueError, second.load, first.save()[:size])
        self.assertEqual(second.save(), first.save())

    def test_all_that_can_change_in_the_class_body_is_saved(self):
        class Lanes(keel.TypedMachine):
            lanes = ([], [])
            constants = (None, "a", Colour.RED, Tag("b"), range(3), KeyError, int | None)
            logger = logging.getLogger("lanes")
            count = property(lambda self: len(self.lanes))

        machine = Lanes()
        machine.lanes[0].append(1)
        self.assertEqual((copy_of(machine).lanes, Lanes.lanes), (([1], []), ([], [])))
        self.assertFalse({"constants", "logger", "count"} & set(vars(machine)))

    def test_a_machine_may_be_a_dataclass_or_save_itself(self):
        @dataclasses.dataclass
        class Fields(Box):
            names: list[str] = dataclasses.field(default_factory=list)

        class Own(Box):
            def __init__(self):
                self.lock = threading.Lock()

            def save(self):
                return self.content

            def load(self, state):
                self.content = state

        self.assertEqual(copy_of(Fields(["a"])).names, ["a"])
        own = Own()
        run(own, Own.put, b"x")
        self.assertEqual(copy_of(own).content, b"x")

    def test_a_command_that_spoils_the_state_is_reported_at_once(self):
        class Spoiling(Box):
            @keel.command
            def spoil(self):
                self.content = {"key": object()}

        with self.assertLogs("keel", "ERROR") as logs:
            run(Spoiling(), Spoiling.spoil)
        self.assertRegex(logs.output[0], r"after spoil, the state cannot be saved.*content\['key'\]")


def first_release():
    @dataclasses.dataclass
    class Job:
        name: str

    class Jobs(keel.TypedMachine):
        jobs: list[Job] = []

        @keel.command
        def add(self, job: Job, copies: int = 1) -> Job:
            self.jobs += [dataclasses.replace(job) for _ in range(copies)]
            return self.jobs[0]

    return Jobs, Job


def second_release():
    @dataclasses.dataclass
    class Job:
        name: str
        tags: Annotated[list[str], keel.Since(2)] = dataclasses.field(default_factory=list)

    class Jobs(keel.TypedMachine):
        machine_version = 2
        jobs: list[Job] = []
        notes: Annotated[list[str], keel.Since(2)] = []

        @keel.command
        def add(self, job: Job, copies: int = 3, note: Annotated[str | None, keel.Since(2)] = None) -> Job:
            self.jobs += [Job(job.name, list(job.tags)) for _ in range(copies)]
            self.notes += [note] if note else []
            return self.jobs[0]

        @keel.command(since=2)
        def clear(self) -> None:
            self.jobs.clear()

    return Jobs, Job


class Versions(Quiet):
    def setUp(self):
        super().setUp()
        (self.Old, self.OldJob), (self.New, self.Job) = first_release(), second_release()
        self.new_calls = [self.New.clear.encode(), self.New.add.encode(self.Job("a"), note="n"),
                          self.New.add.encode(self.Job("a", ["tag"]))]

    def test_both_releases_agree_while_the_version_is_old(self):
        old, new = self.Old(), self.New()
        old_calls = [self.Old.add.encode(self.OldJob("a")), self.New.add.encode(self.Job("b"))]
        understated = [b"\x83\1" + call[2:] for call in self.new_calls]
        for call in old_calls + self.new_calls + understated:
            self.assertEqual(old.execute(keel.Command(call)), new.execute(keel.Command(call)))
            self.assertEqual(old.save(), new.save())
            self.assertEqual([old.version_needed_for(call), new.version_needed_for(call)],
                             [2 if call in self.new_calls else 1] * 2)
        self.assertEqual([job.name for job in new.jobs], ["a", "b", "b", "b"])
        self.assertEqual((copy_of(old, self.New).jobs, copy_of(old, self.New).notes), (new.jobs, []))
        self.assertRaises(keel.WrongVersionError, run, new, self.New.clear)

    def test_a_call_does_not_depend_on_the_order_of_parameters(self):
        Job = self.OldJob

        class Reordered(keel.TypedMachine):
            @keel.command
            def add(self, copies: int, job: Job): ...

        self.assertEqual(Reordered.add.encode(2, Job("a")), self.Old.add.encode(Job("a"), 2))

    def test_a_reply_has_no_new_fields_while_the_version_is_old(self):
        def replies(job, version):
            class Maker(keel.TypedMachine):
                kind = type(job)

                @keel.command(raises=ValueError)
                def make(self, refuses):
                    if refuses:
                        raise ValueError(job)
                    return job

            return [Maker().execute(keel.Command(Maker.make.encode(flag), version=version)) for flag in (False, True)]

        self.assertEqual(replies(self.Job("a", ["tag"]), 1), replies(self.OldJob("a"), 1))
        self.assertEqual([b"Job" in reply and b"tags" in reply for reply in replies(self.Job("a", ["tag"]), 2)],
                         [True, True])

    def test_new_parts_work_once_the_version_has_risen(self):
        new = self.New()
        run(new, self.New.add, self.Job("a", ["tag"]), 1, "note", version=2)
        self.assertEqual((copy_of(new).jobs, copy_of(new).notes), ([self.Job("a", ["tag"])], ["note"]))
        reply = new.execute(keel.Command(self.Old.add.encode(self.OldJob("b")), version=2))
        self.assertEqual(self.Old.add.decode(reply), self.OldJob("a"))
