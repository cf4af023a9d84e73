"""Typed commands through a replica, a session and a client."""
from __future__ import annotations

import asyncio
import collections
import contextlib
import dataclasses
import enum
import pickle
import uuid
from typing import Annotated

import keel
from sole import LONG, Sole, Text, until


class Overdrawn(Exception):
    def __init__(self, account: str, missing: int) -> None:
        super().__init__(f"{account} lacks {missing}")
        self.missing = missing


class Frozen(Overdrawn):
    pass


@dataclasses.dataclass
class Entry:
    amount: int
    index: int
    note: str = ""


class Bank(keel.TypedMachine):
    def __init__(self) -> None:
        self.entries: dict[str, list[Entry]] = {}
        self.visits = collections.defaultdict(int)

    @keel.command
    def deposit(self, account: str, amount: int = 1, *, note: str = "") -> int:
        self.entries.setdefault(account, []).append(Entry(amount, self.command.index, note))
        return self.balance(account)

    @keel.command(raises=Overdrawn)
    def withdraw(self, account: str, amount: int) -> int:
        if account == "frozen":
            raise Frozen(account, 0)
        if self.balance(account) < amount:
            raise Overdrawn(account, amount - self.balance(account))
        return self.deposit(account, -amount)

    @keel.command(raises=keel.Error)
    def deposit_later(self, id: str, seconds: float, amount: int) -> None:
        self.deposit.schedule(id, self.command.time + seconds, id, amount, note="timer")

    @keel.command
    def cancel(self, id: str) -> bool:
        return self.command.cancel(id)

    @keel.command
    def share(self, account: str, among: int) -> float:
        self.visits[account] += 1
        return self.balance(account) / among

    @keel.command
    def read_file(self, path: str) -> None:
        open(path).close()

    @keel.query
    def balance(self, account: str) -> int:
        return sum(entry.amount for entry in self.entries.get(account, []))

    @keel.query(raises=KeyError)
    def statement(self, account: str) -> list[Entry]:
        return self.entries[account]

    @keel.query
    def visits_of(self, account: str) -> int:
        return self.visits[account]

    @keel.query
    def cheat(self) -> int:
        return self.deposit("ann")


class Calls(Sole):
    def setUp(self):
        super().setUp()
        self.machine = Bank()
        self.port = self.reserve_address()
        self.replica = self.open(self.machine, sessions=True, client_listen=self.port)
        self.bank = Bank.on(self.replica, timeout=LONG)

    def client(self, **options):
        client = keel.Client([self.port], cluster="test", **options)
        self.addCleanup(client.close)
        return client

    def test_every_target_takes_ordinary_arguments(self):
        targets = [self.replica, self.replica.open_session(timeout=LONG), self.client(), self.client(exactly_once=True)]
        for number, target in enumerate(targets):
            with self.subTest(number):
                bank, name = Bank.on(target, timeout=LONG), str(number)
                self.assertEqual([bank.deposit(name), bank.deposit(name, 2), bank.deposit(amount=3, account=name)],
                                 [1, 3, 6])
                self.assertEqual(asyncio.run(bank.deposit.call_async(name, 4, note="n")), 10)
                self.assertEqual(asyncio.run(bank.balance.call_async(name)), 10)
                self.assertEqual(bank.statement(name)[-1].note, "n")
                self.assertEqual(Bank.on(target, level="local", timeout=LONG).balance(name), 10)
                self.assertRaises(ValueError, Bank.on(target, level="fast").balance, name)
                self.assertRaises(ValueError, Bank.on(target, timeout=-1).deposit, name)

    def test_a_refusal_reaches_the_caller_as_its_exception(self):
        for bank in (self.bank, Bank.on(self.client(), timeout=LONG)):
            with self.assertRaisesRegex(Overdrawn, "^ann lacks 5$") as caught:
                bank.withdraw("ann", 5)
            self.assertEqual(caught.exception.missing, 5)
            self.assertRaises(Frozen, asyncio.run, bank.withdraw.call_async("frozen", 5))
            self.assertRaisesRegex(KeyError, "bob", bank.statement, "bob")
        self.assertEqual(self.bank.deposit("ann"), 1)

    def test_an_undeclared_exception_stops_nothing_and_undoes_nothing(self):
        with self.assertLogs("keel", "ERROR") as logs:
            for _ in range(7):
                with self.assertRaises(keel.UnhandledError) as caught:
                    self.bank.share("ann", 0)
        error = pickle.loads(pickle.dumps(caught.exception))
        self.assertEqual((error.raised, error.outcome), ("ZeroDivisionError", keel.Outcome.UNKNOWN))
        self.assertEqual(["Traceback" in line for line in logs.output], [True] * 3)
        self.assertEqual(self.bank.visits_of("ann"), 7)

    def test_a_fault_of_one_computer_stops_its_machine(self):
        with self.assertLogs("keel", "ERROR"), self.assertRaises(keel.FailedError) as caught:
            self.bank.read_file(str(self.folder / "missing"))
        self.assertNotIsInstance(caught.exception, keel.UnhandledError)
        self.assertRaises(keel.Error, self.bank.deposit, "ann")

    def test_wrong_arguments_are_refused_before_they_are_sent(self):
        for text, args, kwargs in [("amount: expected int, not str", ("ann", "5"), {}), ("account", (), {}),
                                   ("colour", ("ann",), {"colour": 1}), ("too many", ("ann", 1, ""), {}),
                                   ("multiple values", ("ann",), {"account": "bob"}),
                                   ("account: cannot encode a value of type object", (object(),), {})]:
            with self.subTest(text), self.assertRaisesRegex(TypeError, text):
                self.bank.deposit(*args, **kwargs)

    def test_a_caller_with_another_class_gets_errors(self):
        class Other(keel.TypedMachine):
            @keel.command
            def deposit(self, account: int) -> int: ...

            @keel.command
            def balance(self, account: str) -> int: ...

            @keel.query
            def withdraw(self, account: str, amount: int) -> int: ...

        other = Other.on(self.client(), timeout=LONG)
        with self.assertLogs("keel", "WARNING"):
            self.assertRaisesRegex(keel.InvalidError, "'account'", other.deposit, 5)
            self.assertRaises(keel.UnsupportedError, other.balance, "ann")
            self.assertRaises(keel.UnsupportedError, other.withdraw, "ann", 0)
            self.assertRaises(keel.InvalidError, Bank.deposit.decode, self.replica.submit("hello", timeout=LONG).reply)
        self.assertRaisesRegex(TypeError, "runs a Bank", Other.on, self.replica)
        self.assertRaises(TypeError, Bank.on, self.machine)
        self.assertEqual(Bank.deposit.decode(self.replica.submit(Bank.deposit.encode("ann"), timeout=LONG).reply), 1)

    def test_only_the_log_changes_the_state(self):
        self.assertRaisesRegex(keel.InvalidError, r"Bank.on\(replica\).deposit", self.machine.deposit, "ann")
        self.assertRaises(keel.InvalidError, Bank.deposit, self.machine, "ann")
        self.assertRaises(AttributeError, getattr, self.bank, "entries")
        self.assertRaises(AttributeError, setattr, self.bank, "entries", {})
        self.bank.deposit("ann")
        before = self.replica.read(self.machine.save, timeout=LONG)
        with self.assertLogs("keel", "ERROR"):
            self.assertRaisesRegex(keel.UnhandledError, "must not change the state", self.bank.cheat)
        self.bank.statement("ann")[0].amount = 1000
        self.assertEqual(self.bank.visits_of("nobody"), 0)
        self.assertEqual(self.replica.read(lambda: self.machine.visits_of("nobody"), timeout=LONG), 0)
        self.assertEqual(self.replica.read(self.machine.save, timeout=LONG), before)

    def test_a_timer_calls_a_command(self):
        self.bank.deposit_later("never", 1e6, 1)
        self.bank.deposit_later("soon", 0, 7)
        until(lambda: self.bank.balance("soon") == 7)
        self.assertEqual([self.bank.cancel("never"), self.bank.cancel("soon")], [True, False])
        with self.assertRaises(keel.TooLargeError) as caught:
            self.bank.deposit_later("x" * 100_000, 0, 1)
        self.assertIs(caught.exception.outcome, keel.Outcome.UNKNOWN)
        self.assertRaises(keel.InvalidError, self.bank.deposit.schedule, "id", 0, "ann")


class Life(Sole):
    def test_a_backup_brings_back_the_state(self):
        replica = self.open(Bank())
        Bank.on(replica, timeout=LONG).deposit("ann", 5, note="first")
        statement = Bank.on(replica, timeout=LONG).statement("ann")
        replica.backup(self.folder / "backup", timeout=LONG)
        replica.close()
        place = dict(cluster="other", id=1, members={1: self.reserve_address()}, directory=self.folder / "other")
        keel.restore(self.folder / "backup", **place)
        restored = self.open(Bank(), start="existing", **place)
        self.assertEqual(Bank.on(restored, timeout=LONG).statement("ann"), statement)

    def test_a_start_that_would_drop_or_repeat_commands_is_refused(self):
        def machine(method, version=1, **others):
            members = dict(machine_version=version, add=keel.command(method), total=[], **others)
            return type(keel.TypedMachine)("Sum", (keel.TypedMachine,), members)()

        first = machine(lambda self, k: self.total.append(k), 2, later=keel.command(since=2)(lambda self: None))
        with self.open(first, start="join_or_found") as replica:
            type(first).on(replica, timeout=LONG).add(5)
        for wrong in (first, machine(lambda self, amount: None, 2), machine(lambda self, k, more: None),
                      machine(lambda self, k: None, 2)):
            self.assertRaisesRegex(keel.InvalidError, "twice|would lose", self.open, wrong, start="existing")
        grown = machine(lambda self, k, more=1: self.total.append(k), 2, later=keel.command(since=2)(lambda self: 1))
        with self.assertLogs("keel", "WARNING") as logs:
            self.assertEqual(self.open(grown, start="existing").read(lambda: list(grown.total), timeout=LONG), [5])
        self.assertIn("Sum adds add(more) without a new machine_version", logs.output[0])

    def test_the_names_within_arguments_are_checked_too(self):
        def machine(*fields, members="RED", version=1):
            def add(self, jobs):
                pass

            job = dataclasses.make_dataclass("Job", [("colour", enum.Enum("Colour", members)), *fields])
            add.__annotations__ = {"jobs": list[job]}
            members = dict(machine_version=version, add=keel.command(add))
            return type(keel.TypedMachine)("Jobs", (keel.TypedMachine,), members)()

        name, random_id = ("name", str), ("id", object, dataclasses.field(default_factory=uuid.uuid4))
        self.open(machine(name)).close()
        for text, wrong in [("Job.name is gone", machine()), ("Colour.RED is gone", machine(name, members="ROSE")),
                            ("Job.size is new", machine(name, ("size", int))),
                            ("Job.id is new", machine(name, random_id))]:
            self.assertRaisesRegex(keel.InvalidError, text, self.open, wrong, start="existing")
        held_back = machine(name, ("size", Annotated[int, keel.Since(2)], 0), members="RED BLUE", version=2)
        held_back.machine_version = 1
        with self.assertNoLogs("keel", "WARNING"):
            self.open(held_back, start="existing").close()
            self.open(machine(name), start="existing").close()

    def test_a_release_that_changes_a_mark_is_refused(self):
        def machine(command=1, parameter=1, field=1, removed=2, attribute=1):
            def add(self, job, note="", urgent=False):
                self.notes.append(note + job.title)

            job = dataclasses.make_dataclass("Job", [("title", Annotated[str, keel.Since(field)], "")])
            add.__annotations__ = {"job": job, "note": Annotated[str, keel.Since(parameter)],
                                   "urgent": Annotated[bool, keel.Since(removed)]}
            members = dict(machine_version=2, add=keel.command(since=command)(add), Job=job, notes=[],
                           __annotations__={"notes": Annotated[list, keel.Since(attribute)]})
            return type(keel.TypedMachine)("Jobs", (keel.TypedMachine,), members)()

        first = machine()
        with self.open(first) as replica:
            type(first).on(replica, timeout=LONG).add(first.Job("b"), "a")
        for name, wrong in [(r"add\(\)", machine(command=2)), (r"add\(note\)", machine(parameter=2)),
                            ("Job.title", machine(field=2)), (r"add\(urgent\)", machine(removed=1))]:
            self.assertRaisesRegex(keel.InvalidError, f"{name} was of version", self.open, wrong, start="existing")
        harmless = machine(attribute=2)
        self.assertEqual(self.open(harmless, start="existing").read(lambda: list(harmless.notes), timeout=LONG), ["ab"])

    def test_a_damaged_file_of_names_is_refused_until_it_is_deleted(self):
        self.open(Bank()).close()
        file = self.folder / "data" / "typed-names.json"
        whole = file.read_bytes()
        for damaged in (b"", bytes(len(whole)), whole[:-1], b"[]", whole.replace(b": 1,", b": 3,", 1)):
            file.write_bytes(damaged)
            self.assertRaisesRegex(keel.CorruptError, "names.json is damaged", self.open, Bank(), start="existing")
        file.unlink()
        self.open(Bank(), start="existing")
        self.assertEqual(file.read_bytes(), whole)

    def test_a_lock_s_token_and_rows_travel_as_plain_values(self):
        class Table(keel.TypedMachine, keel.SqliteStore):
            count = 0

            @keel.query
            def rows(self, number: int) -> list[tuple[int]]:
                return self.sql("SELECT ?", [number])

            @keel.command
            def forgetful(self) -> None:
                self.count += 1

        with self.open(recipes=True, directory=self.folder / "locks") as replica:
            token = replica.lock("l").acquire(timeout=LONG)
        table = Table.on(self.open(Table()), timeout=LONG)
        self.assertEqual(table.rows(token), [(token,)])
        self.assertEqual(Table.rows.encode(token), Table.rows.encode(int(token)))
        with self.assertLogs("keel"):
            self.assertRaises(keel.UnhandledError, table.forgetful)

    def test_in_sqlite_an_exception_undoes_the_command(self):
        class Names(keel.TypedMachine, keel.SqliteStore):
            schema = "CREATE TABLE names (name TEXT PRIMARY KEY)"

            @keel.command(raises=keel.ConflictError)
            def add(self, *names: str) -> None:
                for name in names:
                    self.sql("INSERT INTO names VALUES (?)", [name])

            @keel.query
            def all(self) -> list[str]:
                return [name for name, in self.sql("SELECT name FROM names ORDER BY name")]

        names = Names.on(self.open(Names()), timeout=LONG)
        names.add("ann", "bob")
        self.assertRaises(keel.ConflictError, names.add, "eve", "ann")
        self.assertEqual(names.all(), ["ann", "bob"])

    def test_a_command_of_a_later_release_is_refused(self):
        class Later(Bank):
            machine_version = 2

            @keel.command(since=2)
            def audit(self) -> int:
                return self.command.version

        held_back = Later()
        held_back.machine_version = 1
        replica = self.open(held_back)
        self.assertRaises(keel.WrongVersionError, Later.on(replica, timeout=LONG).audit)
        replica.close()
        bank = Later.on(self.open(Later(), start="existing"), timeout=LONG)

        def audit():
            with contextlib.suppress(keel.WrongVersionError):  # until the cluster's version has risen
                return bank.audit()
        self.assertEqual(until(audit), 2)

    def test_a_cluster_with_a_plain_machine_is_noticed(self):
        port = self.reserve_address()
        self.open(Text(), client_listen=port)
        with keel.Client([port], cluster="test") as client:
            self.assertRaisesRegex(keel.FailedError, "cannot decode", Bank.on(client, timeout=LONG).deposit, "ann")
