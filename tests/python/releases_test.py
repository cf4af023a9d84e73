"""A new release of a typed machine does not change what callers were told."""
import json
import os
import subprocess
from pathlib import Path
from unittest import mock

import keel
from sole import LONG, Sole, admin_page, until


class First(keel.TypedMachine):
    LAST_NAME = 1  # a bug, for people with one name
    REFUSAL = "taken"

    def __init__(self):
        self.seats = {}

    @keel.command(raises=ValueError)
    def book(self, seat: int, name: str) -> None:
        if seat in self.seats:
            raise ValueError(self.REFUSAL)
        self.seats[seat] = name.split()[self.LAST_NAME]

    @keel.query
    def all(self) -> dict:
        return self.seats


class Fixed(First):
    LAST_NAME = -1


class Reworded(First):
    REFUSAL = "that seat is taken"


class Forgetful(First):
    @keel.command(raises=ValueError)
    def book(self, seat: int, name: str) -> None:
        pass


class Orders(keel.TypedMachine, keel.SqliteStore):
    schema = "CREATE TABLE orders (item TEXT)"
    INSERT = "INSERT INTO orders VALUES (?)"

    @keel.command
    def order(self, item: str) -> None:
        self.sql(self.INSERT, [item])

    @keel.query
    def count(self) -> int:
        return self.sql("SELECT count(*) FROM orders")[0][0]


class MistypedOrders(Orders):
    INSERT = "INSERT INTO odrers VALUES (?)"


AS_IF_KILLED = {"closing_snapshot_time": 0}
KEEPS_ITS_LEADER = {"election_timeout": 2}


class Releases(Sole):
    def book(self, replica):
        seats = First.on(replica, timeout=LONG)
        with self.assertLogs("keel"), self.assertRaises(keel.UnhandledError):
            seats.book(7, "Ann")
        seats.book(7, "Bob Baker")
        self.assertRaises(ValueError, seats.book, 7, "Cy Clark")
        last = replica.submit(First.book.encode(8, "Di Dean"), timeout=LONG).index
        until(lambda: replica.status().applied > last)  # the record of the results

    def run_first_release(self, **options):
        with self.open(First(), **options) as replica:
            self.book(replica)

    def assert_seat_of(self, name, replica):
        self.assertEqual(First.on(replica, timeout=LONG).all(), {7: name, 8: "Dean"})

    def test_a_fix_needs_nothing_after_a_clean_close(self):
        self.run_first_release()
        self.assert_seat_of("Baker", self.open(Fixed()))

    def test_a_replay_may_reword_a_refusal(self):
        self.run_first_release(**AS_IF_KILLED)
        self.assert_seat_of("Baker", self.open(Reworded()))

    def test_a_replay_that_changes_a_result_waits_for_the_operator(self):
        self.run_first_release(**AS_IF_KILLED)
        with self.open(Fixed(), admin_listen="127.0.0.1:0") as replica:
            self.assertRaisesRegex(keel.FailedError, "changes the past", First.on(replica, timeout=LONG).all)
            advice = json.loads(admin_page(replica, "/status"))["results_changed"]
            keelctl = Path(os.environ["KEEL_LIBRARY"]).parent / "bin/keelctl"
            refusal = subprocess.run([keelctl, "accept-release", "--admin", replica.status().admin_address],
                                     capture_output=True, text=True)
            self.assertEqual((refusal.returncode, advice in refusal.stderr), (2, True))
        with self.open(First(), **AS_IF_KILLED) as replica:
            self.assert_seat_of("Baker", replica)
        with mock.patch.dict(os.environ, KEEL_ACCEPT_RESULTS="yes"):
            self.assertRaisesRegex(keel.InvalidError, "KEEL_ACCEPT_RESULTS", self.open, Fixed())
        with mock.patch.dict(os.environ, KEEL_ACCEPT_RESULTS=advice.split("KEEL_ACCEPT_RESULTS=")[1].split()[0]):
            self.assert_seat_of("Ann", self.open(Fixed()))

    def test_a_recovery_with_a_fix_is_refused_and_loses_nothing(self):
        self.run_first_release(**AS_IF_KILLED)
        old = self.options["directory"].rename(self.folder / "old")
        keelctl = Path(os.environ["KEEL_LIBRARY"]).parent / "bin/keelctl"
        subprocess.run([keelctl, "recover", old, self.options["directory"], "--yes", "test", "--name", "new"],
                       check=True, stdout=subprocess.DEVNULL)
        self.options.update(cluster="new")
        self.assertRaisesRegex(keel.Error, "KEEL_ACCEPT_RESULTS", self.open, Fixed())
        self.assert_seat_of("Baker", self.open(First()))

    def test_a_fix_takes_the_past_from_its_peers(self):
        replicas = self.open_three(First, **AS_IF_KILLED)
        self.book(replicas[0])
        for id, old in enumerate(replicas, 1):
            old.close()
            new = self.open_member(id, Fixed())
            until(lambda: new.status().not_ready is None)
            self.assert_seat_of("Baker", new)

    def test_a_fix_for_a_crash_serves_although_every_call_differs(self):
        replicas = self.open_three(First, **KEEPS_ITS_LEADER)
        self.book(replicas[0])
        replicas[2].close()
        until(lambda: replicas[0].status().leader in (1, 2))
        with self.assertLogs("keel"):
            fixed = self.open_member(3, Fixed(), **KEEPS_ITS_LEADER)
            until(lambda: fixed.status().not_ready is None)
            for seat in range(3):
                self.assertRaises(keel.UnhandledError, First.on(fixed, timeout=LONG).book, seat, "Ann")
                self.assert_seat_of("Baker", fixed)

    def test_a_change_that_no_result_shows_is_found_without_a_restart(self):
        replicas = self.open_three(First, **KEEPS_ITS_LEADER)
        seats = First.on(replicas[0], timeout=LONG)
        seats.book(7, "Bob Baker")
        replicas[2].close()
        until(lambda: replicas[0].status().leader in (1, 2))
        machine = Forgetful()
        forgetful = self.open_member(3, machine, log_levels="error", **KEEPS_ITS_LEADER)
        until(lambda: forgetful.status().not_ready is None)
        seats.book(8, "Di Dean")
        until(lambda: 8 in getattr(machine, "seats", {}))
        self.assertEqual(seats.all(), {7: "Baker", 8: "Dean"})

    def test_a_database_that_a_typo_has_changed_is_replaced(self):
        replicas = self.open_three(Orders, **KEEPS_ITS_LEADER)
        orders = Orders.on(replicas[0], timeout=LONG)
        orders.order("tea")
        replicas[2].close()
        for item in ("milk", "rice"):
            orders.order(item)
        with self.assertLogs("keel"):
            mistyped = self.open_member(3, MistypedOrders(), **KEEPS_ITS_LEADER)
            until(lambda: "changes the past" in str(mistyped.status().not_ready))
            mistyped.close()
        repaired = self.open_member(3, Orders(), **KEEPS_ITS_LEADER)
        until(lambda: repaired.status().not_ready is None)
        self.assertEqual(Orders.on(repaired, timeout=LONG).count(), 3)

    def test_the_option_holds_a_release_until_keelctl_accepts_it(self):
        options = dict(hold_differing_release=True, admin_listen="127.0.0.1:0", **KEEPS_ITS_LEADER)
        replicas = self.open_three(First, **AS_IF_KILLED, **options)
        self.book(replicas[0])
        replicas[2].close()
        held = self.open_member(3, Fixed(), **options)
        until(lambda: "accept-release" in str(held.status().not_ready))
        self.assertIn("keel_release_differs 1", admin_page(held, "/metrics"))
        keelctl = Path(os.environ["KEEL_LIBRARY"]).parent / "bin/keelctl"
        accept = [keelctl, "accept-release", "--admin", held.status().admin_address]
        self.assertIn("is accepted", subprocess.check_output(accept, text=True))
        until(lambda: held.status().not_ready is None)
        self.assertIn("none of these nodes", subprocess.check_output(accept, text=True))
        replicas[1].close()
        second = self.open_member(2, Fixed(), **options)
        until(lambda: second.status().not_ready is None)
        First.on(second, timeout=LONG).book(9, "Eve May Ford")
        self.assertEqual(First.on(second, timeout=LONG).all(), {7: "Baker", 8: "Dean", 9: "Ford"})
