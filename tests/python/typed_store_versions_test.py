"""A typed SqliteStore uses a new version only in the commands that can see it, like a machine in memory."""
import sys
import types
import unittest

import keel
from keel._typed_sight import timers_of, version_seen_by
from sole import LONG, Sole, until

SOURCE = """
import keel, typing

class Helpers:
    def insert(self, id):
        self.sql("INSERT INTO orders VALUES (?)", [id])

    def version(self):
        return self.command.version

class Store(keel.SqliteStore):
    pass

class TypedStore(keel.TypedMachine, keel.SqliteStore):
    pass

class Named(typing.Generic[typing.AnyStr]):
    pass

class App({bases}):
    schema = "CREATE TABLE orders (id INTEGER)"
    machine_version = {version}

    def __init__(self):
        super().__init__()

    @keel.command
    def order(self, id: int) -> None:
        {body}

    @keel.command
    def check(self) -> int:  # the code of `sql` uses this name too
        return self.command.version

    {member}
"""
BASES = ("keel.TypedMachine, keel.SqliteStore, Helpers", "Helpers, keel.SqliteStore, keel.TypedMachine",
         "Store, Helpers, keel.TypedMachine", "Helpers, TypedStore", "TypedStore, Helpers, Named")


def release(bases, version=2, body="self.insert(id)", member=""):
    module = types.ModuleType(f"store_{len(sys.modules)}")
    sys.modules[module.__name__] = module
    exec(SOURCE.format(bases=bases, version=version, body=body, member=member), vars(module))
    return module.App


class Sight(unittest.TestCase):
    def test_the_code_of_keel_sees_no_version_and_sets_no_timer(self):
        for bases in BASES:
            for body in ("pass", "self.sql('SELECT 1')", "self.insert(self.command.index)"):
                with self.subTest(bases=bases, body=body):
                    schema = release(bases, body=body)()._keel_schema
                    self.assertEqual(version_seen_by(schema.signatures["order"], schema), 1)
                    self.assertEqual(timers_of(schema.signatures["order"], schema), [])

    def test_the_code_of_the_user_still_sees_it(self):
        for bases in BASES:
            for body, member in [("self.insert(self.command.version)", ""), ("self.version()", ""),
                                 ("self.check()", ""), ("print(self)", ""),
                                 ("self.insert(id)", "def sql(self, *args): return self.version()"),
                                 ("self.x = id", "def __setattr__(self, *args): super().__setattr__(*args); id(self)"),
                                 ("self.running.version", "running = keel.TypedMachine.command")]:
                with self.subTest(bases=bases, body=body):
                    schema = release(bases, body=body, member=member)()._keel_schema
                    self.assertGreater(version_seen_by(schema.signatures["order"], schema), 1)


class Rollback(Sole):
    def test_a_version_can_be_rolled_back_until_a_command_sees_it(self):
        for number, bases in enumerate(BASES):
            with self.subTest(bases):
                self.options["directory"] = self.folder / str(number)
                old, new = release(bases, version=1), release(bases)
                for kind in (old, new, old):
                    with self.open(kind()) as replica:
                        until(lambda: replica.status().machine_version >= kind.machine_version)
                        kind.on(replica, timeout=LONG).order(1)
                with self.open(new()) as replica:
                    until(lambda: new.on(replica, timeout=LONG).check() == 2)
                self.assertRaisesRegex(keel.Error, "version", self.open, old())
