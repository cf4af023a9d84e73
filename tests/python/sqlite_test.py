"""A machine whose state is in SQLite."""
import contextlib
import os
import sqlite3
import subprocess
import sys
from pathlib import Path

import keel
from sole import LONG, Sole, Text, admin_page, until


class Bank(keel.SqliteStore):
    schema = "CREATE TABLE account(name TEXT PRIMARY KEY, balance INTEGER CHECK (balance >= 0), luck, opened)"

    def execute(self, command):
        name, amount = command.text.split()
        self.sql("INSERT OR IGNORE INTO account VALUES(?, 0, random(), strftime('%s', 'now'))", [name])
        command.schedule(name, command.time + 3600)
        try:
            rows = self.sql("UPDATE account SET balance = balance + ? WHERE name = ? RETURNING balance",
                            (int(amount), name))
        except keel.ConflictError:
            raise keel.Rollback("not enough money") from None
        return str(rows[0][0])

    def answer(self, query):
        return repr(self.sql(query.decode()))

    def balances(self):
        return self.sql("SELECT name, balance FROM account ORDER BY name")


class Plain(keel.SqliteStore):
    def execute(self, command):
        rows = self.sql(command.text)
        return f"{rows} {rows.changes} {rows.last_rowid}"


def balances(replica):
    return replica.read(replica.machine.balances, timeout=LONG)


class Sqlite(Sole):
    def test_a_command_that_fails_changes_nothing(self):
        replica = self.open(Bank(), client_listen="127.0.0.1:0")
        self.assertEqual(replica.submit("ann 5", timeout=LONG).text, "5")
        self.assertEqual(replica.submit("bob -1", timeout=LONG).text, "not enough money")
        with self.assertLogs("keel"):
            self.assertEqual(replica.submit("cy many", timeout=LONG).text, "ValueError")
        self.assertEqual((balances(replica), replica.status().timers), ([("ann", 5)], 1))
        with keel.Client([replica.status().client_address], cluster="test") as client:
            self.assertEqual(client.read("SELECT count(*) FROM account", timeout=LONG), b"[(1,)]")
            self.assertRaisesRegex(keel.Error, "readonly", client.read, "DELETE FROM account", timeout=LONG)

    def test_the_state_lasts_in_the_file_and_in_a_backup(self):
        machine = Bank()
        machine.file = self.folder / "bank.db"
        with self.open(machine, sessions=True) as replica:
            replica.open_session(timeout=LONG).submit("ann 5", timeout=LONG)
            replica.backup(self.folder / "backup", timeout=LONG)
        with contextlib.closing(sqlite3.connect(machine.file)) as database:
            self.assertEqual(database.execute("SELECT balance FROM account").fetchall(), [(5,)])
        with self.open(machine, sessions=True, start="existing") as replica:
            self.assertEqual(replica.submit("ann 1", timeout=LONG).text, "6")
        new = dict(cluster="restored", id=1, members={1: self.address}, directory=self.folder / "restored")
        keel.restore(self.folder / "backup", **new)
        self.assertEqual(balances(self.open(Bank(), **new, sessions=True, start="existing")), [("ann", 5)])

    def test_replicas_agree_on_random_numbers_and_the_time(self):
        replicas = self.open_three(Bank)
        replicas[0].submit_all(["ann 1", "bob 2"], timeout=LONG)
        tables = [each.read(lambda: each.machine.sql("SELECT * FROM account"), timeout=LONG) for each in replicas]
        self.assertEqual(tables, [tables[0]] * 3)
        outcome = until(lambda: (found := replicas[0].verify(timeout=LONG).outcome) != "incomplete" and found)
        self.assertEqual(outcome, "equal")

    def test_the_text_of_an_exception_does_not_make_replicas_differ(self):
        replicas = self.open_three(type("Failing", (Plain,), {"execute": lambda store, _: {}[store]}), sessions=True)
        with self.assertLogs("keel"):
            self.assertEqual(replicas[0].open_session(timeout=LONG).submit("a", timeout=LONG).text, "KeyError")
            outcome = until(lambda: (found := replicas[0].verify(timeout=LONG).outcome) != "incomplete" and found)
        self.assertEqual(outcome, "equal")

    def test_snapshots_work_after_the_working_directory_has_changed(self):
        self.addCleanup(os.chdir, os.getcwd())
        os.chdir(self.folder)
        replica = self.open(Bank(), directory="data")
        os.chdir("data")
        self.assertGreater(replica.backup(self.folder / "backup", timeout=LONG), 0)

    def test_a_reader_leaves_the_wal_file_alone_after_this_process_has_copied_the_database(self):
        file, wal = (self.folder / "data" / name for name in ("state.db", "state.db-wal"))
        read = "import sqlite3, sys; db = sqlite3.connect(sys.argv[1]); db.execute('PRAGMA user_version'); db.close()"
        with self.open(Bank()) as replica:
            replica.submit("ann 5", timeout=LONG)
            file.read_bytes()  # closing the file drops all POSIX locks that this process has on it
            subprocess.run([sys.executable, "-c", read, file], check=True)
            self.assertTrue(wal.exists())

    def test_a_reader_in_this_process_keeps_its_view_and_its_locks(self):
        """The manylinux wheel has a SQLite of its own, which must see the locks of Python's."""
        with self.open(Plain()) as replica:
            replica.submit("CREATE TABLE small AS SELECT 1 AS n; CREATE TABLE large(data)", timeout=LONG)
            with contextlib.closing(sqlite3.connect(self.folder / "data/state.db")) as reader:
                until(lambda: reader.execute("SELECT 1 FROM sqlite_master WHERE name = 'small'").fetchall())
                reader.executescript("BEGIN; SELECT * FROM large")
                for _ in range(8):  # enough for several checkpoints
                    replica.submit("UPDATE small SET n = n + 1; INSERT INTO large VALUES(zeroblob(3e6))", timeout=LONG)
                self.assertEqual(reader.execute("SELECT n FROM small").fetchall(), [(1,)])

    def test_a_lost_or_forgotten_database_is_noticed(self):
        store = Bank()
        store.file = self.folder / "bank.db"
        with self.open(store) as replica:
            replica.submit("ann 5", timeout=LONG)
            until((self.folder / "data" / "moved-log").exists)
        self.assertRaisesRegex(keel.InvalidError, "has had data", self.open, Text())
        os.remove(store.file)
        self.assertRaisesRegex(keel.InvalidError, "has had data .* with the SqliteStore and", self.open, store)

    def test_each_of_several_members_is_refused_without_its_store(self):
        members = self.open_three(Bank)
        for id, member in enumerate(members, 1):
            member.submit("ann 5", timeout=LONG)
            until((self.folder / str(id) / "moved-log").exists)
        for id, member in enumerate(members, 1):
            member.close()
            self.assertRaisesRegex(keel.InvalidError, "has had data", self.open_member, id, Text())

    def test_a_member_that_has_joined_is_refused_without_its_store(self):
        self.make_reachable()
        first = self.open(Bank(), admin_listen="127.0.0.1:0")
        first.submit("ann 5", timeout=LONG)
        joining = dict(id=2, members={2: self.reserve_address()}, directory=self.folder / "2", start="join_or_found",
                       join_through=[first.status().admin_address])
        with self.open(Bank(), **joining):
            until((self.folder / "2" / "moved-log").exists)
        self.assertRaisesRegex(keel.InvalidError, "has had data", self.open, Text(), **joining)

    def test_keelctl_recovers_a_stopped_survivor_with_every_write(self):
        members = self.open_three(Bank)
        members[0].submit("ann 5", timeout=LONG)
        for member in members:
            member.close()
        old, new = self.folder / "1", self.folder / "new"
        keelctl = Path(os.environ["KEEL_LIBRARY"]).parent / "bin/keelctl" if "KEEL_LIBRARY" in os.environ else "keelctl"
        wrong = subprocess.run([keelctl, "recover", old, "--sqlite", old / "identity"], capture_output=True, text=True)
        self.assertIn("name the store's own file", wrong.stderr)
        subprocess.run([keelctl, "recover", old, new, "--sqlite", old / "state.db", "--yes", "test"], check=True,
                       stdout=subprocess.DEVNULL)
        replica = self.open(Bank(), directory=new, members={1: self.address}, start="existing")
        self.assertEqual(replica.submit("ann 1", timeout=LONG).text, "6")

    def test_metrics_may_read_the_tables(self):
        store = Bank()
        replica = self.open(store, admin_listen="127.0.0.1:0",
                            metrics=lambda metrics: metrics.gauge("accounts", "", len(store.balances())))
        replica.submit("ann 5", timeout=LONG)
        until(lambda: "\naccounts 1\n" in admin_page(replica, "/metrics"))

    def test_the_child_of_a_fork_can_use_sqlite_while_the_store_allocates(self):
        process = self.run_program("""
            import sqlite3, warnings
            from sqlite_test import Plain
            warnings.simplefilter("ignore", DeprecationWarning)  # of a fork with threads
            def work(leadership):
                while replica.submit(f"WITH n(i) AS (VALUES(1) UNION ALL SELECT i + 1 FROM n LIMIT 20000) {allocate}"):
                    works.set()
            allocate, works = "SELECT count(upper(i || zeroblob(2000))) FROM n", threading.Event()
            with keel.Replica(Plain(), **options) as replica:
                replica.while_leading(work)
                works.wait()
                for _ in range(40):
                    if os.fork() == 0:
                        signal.alarm(LONG)
                        sqlite3.connect(":memory:").close()
                        os._exit(0)
                    assert os.wait()[1] == 0
            """)
        self.assertEqual((process.communicate(), process.returncode), (("", ""), 0))

    def test_a_fault_of_this_computer_stops_the_replica(self):
        replica = self.open(type("Lacking", (Plain,), {"execute": lambda *_: __import__("no_such_module")})())
        with self.assertLogs("keel"):
            self.assertRaises(keel.Error, replica.submit, "a", timeout=LONG)
        self.assertIsInstance(until(lambda: replica.status().failure), keel.Error)

    def test_values_keep_their_types(self):
        store, values = Plain(), (None, -2**63, 0.5, "", "ä\0b", b"", b"\0\xff")
        replica = self.open(store)
        rows = replica.read(lambda: store.sql("SELECT ? AS first" + ", ?" * 6, values), timeout=LONG)
        self.assertEqual((rows, rows.columns[0]), ([values], "first"))
        script = "CREATE TABLE t(a); INSERT INTO t VALUES(1), (2); -- end"
        self.assertEqual(replica.submit(script, timeout=LONG).text, "[] 2 2")

    def test_a_rollback_by_sqlite_ends_only_its_command(self):
        replica = self.open(Plain())
        replies = replica.submit_all(["CREATE TABLE t(a UNIQUE)", "INSERT INTO t VALUES(1)",
                                      "INSERT OR ROLLBACK INTO t VALUES(1)", "COMMIT", "SELECT * FROM t"], timeout=LONG)
        self.assertEqual([each.text.split()[0] for each in replies],
                         ["[]", "[]", "ConflictError:", "InvalidError:", "[(1,)]"])

    def test_a_query_leaves_no_transaction_open(self):
        replica = self.open(Bank())
        replica.read(lambda: replica.machine.sql("BEGIN; SELECT * FROM account"), timeout=LONG)
        replica.submit("ann 5", timeout=LONG)
        self.assertEqual(balances(replica), [("ann", 5)])

    def test_mistakes_are_refused(self):
        self.assertRaisesRegex(keel.InvalidError, "remove save", self.open, type("Saving", (Bank,), {"save": bytes})())
        self.assertRaisesRegex(keel.InvalidError, "no effect", self.open, Bank(), tuning={"max_log_bytes": 1 << 30})
        self.assertRaisesRegex(keel.InvalidError, "SqliteStore.schema: incomplete", self.open,
                               type("Broken", (Bank,), {"schema": "CREATE"})(), directory=self.folder / "broken")
        store = Plain()
        replica = self.open(store)
        self.assertRaisesRegex(keel.InvalidError, "only in execute", store.sql, "SELECT 1")
        for error, arguments in [(keel.InvalidError, ["SELECT ?"]), (keel.InvalidError, ["SELECT 1", [1]]),
                                 (TypeError, ["SELECT ?", "a"]), (TypeError, ["SELECT ?", [[]]]),
                                 (OverflowError, ["SELECT ?", [2**63]]), (ValueError, ["SELECT 1\0"])]:
            with self.subTest(arguments), self.assertRaises(error):
                replica.read(lambda: store.sql(*arguments), timeout=LONG)
