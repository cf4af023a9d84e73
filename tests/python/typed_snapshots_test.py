"""A typed machine that has loaded a snapshot behaves like the one that has saved it."""
import dataclasses
import datetime
import unittest

import keel


@dataclasses.dataclass(eq=False)
class User:
    name: str
    debts: dict = dataclasses.field(default_factory=dict)
    is_new = True

    def __hash__(self):
        return hash(self.name)


@dataclasses.dataclass(frozen=True)
class Denied(Exception):
    why: str


class Holder(keel.TypedMachine):
    def __init__(self, value=None):
        self.value = value

    @keel.command(raises=(Denied, PermissionError))
    def fail(self, how: int) -> None:
        raise [Denied("no"), PermissionError(13, "not the owner")][how]

    @keel.command
    def year(self, seconds: float) -> int:
        return datetime.datetime.fromtimestamp(seconds, datetime.timezone.utc).year


def copy_of(value):
    loaded = Holder()
    loaded.load(Holder(value).save())
    return loaded.value


class Snapshots(unittest.TestCase):
    def test_keys_in_a_cycle_and_the_order_of_fields(self):
        ann, bob = User("ann"), User("bob")
        ann.debts.update({"first": 0, bob: 1, "last": 2})
        bob.debts[ann] = 3
        loaded = copy_of(ann)
        self.assertEqual((list(vars(loaded)), list(loaded.debts.values())), (["name", "debts"], [0, 1, 2]))
        self.assertEqual(list(loaded.debts)[1].debts[loaded], 3)

    def test_the_deepest_state_that_is_saved_loads(self):
        chain = None
        with self.assertRaisesRegex(TypeError, "too deeply"):
            while True:
                self.assertEqual(type(copy_of(chain)), type(chain))
                chain = User("", chain)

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
