"""A typed machine that has loaded a snapshot behaves like the one that has saved it."""
import collections
import dataclasses
import datetime
import enum
import functools
import json
import re
import unittest
from typing import Annotated

import keel
from keel._hosting import Host


@dataclasses.dataclass(eq=False)
class User:
    name: str
    debts: dict = dataclasses.field(default_factory=dict)
    boss: Annotated[object, keel.Since(2)] = None
    friends: Annotated[list, keel.Since(2)] = dataclasses.field(default_factory=list)
    is_new = True

    def __hash__(self):
        return hash(self.name)


@dataclasses.dataclass(frozen=True)
class Link:
    next: object


@dataclasses.dataclass(frozen=True)
class Denied(Exception):
    why: str


@dataclasses.dataclass(slots=True)
class Cell:
    number: int


class Colour(enum.Enum):
    RED = 1


Point = collections.namedtuple("Point", "x y")


class Holder(keel.TypedMachine):
    def __init__(self, value=None):
        self.value = value

    @keel.command(raises=(Denied, PermissionError))
    def fail(self, how: int) -> None:
        raise [Denied("no"), PermissionError(13, "not the owner")][how]

    @keel.command
    def year(self, seconds: float) -> int:
        return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).year


def saved_by_replica(machine, after_first_piece=lambda: None):
    host = Host(machine, ".", None)
    saved = host.next_piece(0)
    after_first_piece()
    while piece := host.next_piece(len(saved)):
        saved += piece
    return saved


def copy_of(value):
    machine, loaded = Holder(value), Holder()
    assert saved_by_replica(machine) == machine.save()
    loaded.load(machine.save())
    return loaded.value


class Pieces(unittest.TestCase):
    FIRST_PIECE = bytes(1 << 18)

    def test_later_changes_do_not_show(self):
        ann, bob, hidden = User("ann"), User("bob", friends=["eve"]), [1]
        ordered = collections.OrderedDict({ann: 1, "b": 2})
        ordered.move_to_end(ann)
        containers = [[ann], {bob: ann}, {(1, Link(2)), frozenset([3]), Colour.RED}, bytearray(b"ab"), ordered,
                      collections.deque([1], 5), collections.Counter("aab"), collections.defaultdict(list, a=[1])]
        machine = Holder([self.FIRST_PIECE, containers, (Link(Point(hidden, datetime.date.min)),)])
        cells = [Cell(number) for number in range(1024)]
        machine.word, machine.with_cells = "last", [cells[::-1], cells]
        expected = machine.save()

        def change():
            for container in (*containers, hidden, bob.friends, machine.value):
                container.clear()
            for cell in cells:
                cell.number = -1
            ann.friends.extend(range(100))
            ann.name, ann.boss, machine.word = "other", bob, object()

        self.assertTrue(saved_by_replica(machine, change) == expected)

    def test_later_pieces_are_encoded_later_and_errors_name_their_place(self):
        machine, began = Holder(), []
        machine.value = [self.FIRST_PIECE, {User("ann")}]
        with self.assertRaisesRegex(TypeError, r"Holder.value\[1\]: a member of a set"):
            saved_by_replica(machine, lambda: began.append(True))
        self.assertTrue(began)
        machine.value = [User("ann")]
        machine.value[0].age = 5
        self.assertRaisesRegex(TypeError, r"value\[0\]: the attribute age", saved_by_replica, machine)
        machine.value = {"key": object()}
        self.assertRaisesRegex(TypeError, r"value\['key'\]: cannot encode", saved_by_replica, machine)

    def test_a_subclass_keeps_the_bytes_of_its_own_save(self):
        class Marked(Holder):
            def save(self):
                return b"own" + super().save()

        self.assertEqual(saved_by_replica(Marked()), Marked().save())


class Snapshots(unittest.TestCase):
    def test_keys_in_a_cycle_and_the_order_of_fields(self):
        ann, bob = User("ann"), User("bob")
        ann.debts.update({"first": 0, bob: 1, "last": 2})
        bob.debts[ann] = 3
        loaded = copy_of(ann)
        self.assertEqual((list(vars(loaded)), list(loaded.debts.values())), (list(vars(ann)), [0, 1, 2]))
        self.assertEqual(list(loaded.debts)[1].debts[loaded], 3)

    def test_the_deepest_state_that_is_saved_loads(self):
        chain = None
        with self.assertRaisesRegex(TypeError, "too deeply"):
            while True:
                self.assertEqual(type(copy_of(chain)), type(chain))
                chain = Link(chain)

    def test_objects_may_refer_to_each_other_at_any_depth(self):
        users = [User(str(number)) for number in range(1000)]
        for user, friend in zip(users, users[1:] + users[:1]):
            user.debts[friend] = [user]
        trie = leaf = {}
        for letter in "x" * 1000:
            leaf = leaf.setdefault(letter, {})
        leaf["end"] = functools.reduce(lambda chain, _: Link(chain), range(63), [users[500]])  # as deep as an argument
        loaded = copy_of([users[0], trie])
        self.assertEqual(Holder(loaded).save(), Holder([users[0], trie]).save())
        user = loaded[0]
        for number in range(1000):
            (friend, (same,)), = user.debts.items()
            self.assertTrue(user.name == str(number) and same is user and friend in user.debts)
            user = friend
        self.assertIs(user, loaded[0])
        self.assertRaises(ValueError, Holder().load, Holder(trie).save()[:-1])

    def test_objects_may_refer_to_each_other_through_new_fields(self):
        users = [User(str(number)) for number in range(100)]
        for user, other in zip(users, users[1:] + users[:1]):
            user.boss, user.friends = other, [other]
        loaded = copy_of(users)
        self.assertTrue(all(user.boss is user.friends[0] is other for user, other in zip(loaded, loaded[1:])))

    def test_a_cached_property_is_no_state(self):
        class Cached(Holder):
            @functools.cached_property
            def doubled(self):
                return 2 * self.value

        class NotSaved(Cached):
            not_saved = ["doubled"]

        self.assertRaisesRegex(TypeError, "Cached.doubled: .* not_saved", Cached)
        machine = NotSaved(1)
        self.assertEqual(machine.doubled, 2)
        machine.load(NotSaved(5).save())
        self.assertEqual(machine.doubled, 10)

    def test_a_call_inside_the_machine_gets_its_own_defaults(self):
        class Lists(Holder):
            @keel.command
            def make(self, first=[], /, *, second=User("")):
                first.append(1)
                second.name += "x"
                return first, second.name

            @keel.command
            def twice(self):
                return self.make(), self.make()

        self.assertEqual(Lists.twice.decode(Lists().execute(keel.Command(Lists.twice.encode()))), (([1], "x"),) * 2)

    def test_a_reply_has_no_text_that_differs_between_versions_of_python(self):
        class Refusing(keel.TypedMachine):
            @keel.command(raises=(ValueError, KeyError, re.error))
            def refuse(self, how: str) -> None:
                if how == "own":
                    raise ValueError("my words")
                {"max": lambda: max([]), "json": lambda: json.loads("[1,]"), "re": lambda: re.compile("(")}[how]()

        def reply(how):
            return Refusing().execute(keel.Command(Refusing.refuse.encode(how)))

        self.assertRaisesRegex(ValueError, "^my words$", Refusing.refuse.decode, reply("own"))
        self.assertRaisesRegex(KeyError, "^'key'$", Refusing.refuse.decode, reply("key"))
        for how, kind in [("max", ValueError), ("json", json.JSONDecodeError), ("re", re.error)]:
            with self.assertLogs("keel", "WARNING"):
                self.assertRaisesRegex(kind, "^raised by Python itself", Refusing.refuse.decode, refusal := reply(how))
        self.assertIn(b"\x81\x65error", refusal)  # not PatternError

    def test_what_would_not_come_back_is_refused(self):
        user = User("ann")
        user.is_new = False
        self.assertRaisesRegex(TypeError, "is_new", Holder, user)
        self.assertRaisesRegex(TypeError, "Denied", Holder, Denied("no"))

    def test_a_subclass_with_slots_is_known_before_the_garbage_collector_has_run(self):
        @dataclasses.dataclass(slots=True)
        class Step:
            pass

        @dataclasses.dataclass(slots=True)
        class Add(Step):
            amount: int

        def machine(base):
            def do(self, step):
                return step.amount

            do.__annotations__ = {"step": base}
            return type(keel.TypedMachine)("Steps", (keel.TypedMachine,), {"do": keel.command(do)})

        steps = machine(Step)
        self.assertEqual(steps.do.decode(steps().execute(keel.Command(steps.do.encode(Add(5))))), 5)

    def test_no_argument_and_no_declared_refusal_stops_the_machine(self):
        def run(method, argument):
            return method.decode(Holder().execute(keel.Command(method.encode(argument))))

        self.assertRaises(Denied, run, Holder.fail, 0)
        self.assertRaises(PermissionError, run, Holder.fail, 1)
        with self.assertLogs("keel"):
            self.assertRaises(keel.UnhandledError, run, Holder.year, 1.7e18)
