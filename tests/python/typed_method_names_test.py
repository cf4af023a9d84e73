"""Which names a command, a query or an attribute may have."""
import unittest

import keel

NAMES = ("register", "mro", "call", "close", "decode", "encode", "list", "name", "read", "schedule", "schema", "submit")


def machine_with(**members):
    return type(keel.TypedMachine)("Users", (keel.TypedMachine,), members)


class MethodNames(unittest.TestCase):
    def test_only_the_members_of_a_machine_are_taken(self):
        for mark in (keel.command, keel.query):
            base = machine_with(**{name: mark(lambda self, cls, function: cls + function) for name in NAMES})
            derived = type(base)("Derived", (base,), {})
            replica = keel.testing.Replica(derived())
            for name in NAMES:
                self.assertEqual(getattr(base.on(replica), name)(cls=1, function=2), 3)
                self.assertIn(name.encode(), getattr(derived, name).encode(1, 2))
            replica.restart(derived())
            for name in ("answer", "command", "execute", "load", "not_saved", "on"):
                self.assertRaisesRegex(TypeError, "uses that name", machine_with, **{name: mark(lambda self: None)})

    def test_an_attribute_may_have_a_name_of_the_metaclass(self):
        kind = machine_with(register=[], mro=[], add=keel.command(lambda self: self.register.append(1)))
        replica = keel.testing.Replica(kind())
        kind.on(replica).add()
        replica.snapshot()
        replica.restart(kind())
        self.assertEqual((replica.machine.register, kind.register), ([1], []))
