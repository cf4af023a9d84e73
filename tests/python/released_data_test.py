"""Typed machines that releases have stored (typed_depot.py and recorded_orders.py in tests/golden/writers)."""
import subprocess
import sys
from pathlib import Path
from unittest import mock

import keel
from sole import LONG, Sole

GOLDEN = Path(__file__).resolve().parents[1] / "golden"

with mock.patch.object(sys, "path", [str(GOLDEN / "writers"), *sys.path]):
    from recorded_orders import RELEASE, Orders, SqlOrders
    from typed_depot import Depot, Parcel, every_value


def unpack(archive, folder):
    subprocess.run(["tar", "--extract", "--no-same-owner", "--file", GOLDEN / archive, "--directory", folder],
                   check=True)


class ReleasedTypedData(Sole):
    archive = "0.4.0/typed-python.tar.gz"

    def setUp(self):
        super().setUp()
        unpack(self.archive, self.folder)

    def expect_whole(self, cluster, names):
        replica = self.open(Depot(), cluster=cluster, directory=self.folder / cluster, start="existing")
        depot = Depot.on(replica, timeout=LONG)
        parcels = [Parcel(name, *rest) for name in names for rest in ([every_value()], [None, "new"], [None, "fired"])]
        # Unlike ==, repr tells True from 1 and a set from a frozenset, and shows the order of a dict.
        found = repr(depot.contents()).replace("QuietDefaults(", "defaultdict(")  # the package uses a subclass
        self.assertEqual(found, repr((parcels, len(names))))
        self.assertEqual(replica.status().timers, len(names))
        self.assertEqual(depot.store("next", None), len(parcels) + 1, "two attributes are still the same list")

    def test_it_opens_with_its_snapshot_and_its_log(self):
        self.expect_whole("released", ["saved", "logged"])

    def test_it_is_restored_from_its_backup(self):
        keel.restore(self.folder / "backup", cluster="new", id=1, members={1: self.address},
                     directory=self.folder / "new")
        self.expect_whole("new", ["saved"])


class ReleasedTypedDataOfLevel4(ReleasedTypedData):
    archive = "0.5.0/typed-python.tar.gz"


class ReleasedTypedDataOf060(ReleasedTypedData):
    archive = "0.6.0/typed-python.tar.gz"


class ReleasedResults(Sole):
    archive = "0.5.0/results-python.tar.gz"
    store, machine = "memory", Orders
    NUMBERS = {"saved": 1, "logged": 2, "last": 3}

    def setUp(self):
        super().setUp()
        unpack(self.archive, self.folder)

    def open_all(self, release):
        return [self.open_member(id, self.machine(), cluster="released", directory=self.folder / self.store / str(id),
                                 start="existing", release=release) for id in (1, 2, 3)]

    def expect_whole(self, replicas, numbers):
        for replica in replicas:
            replica.wait_until_ready(timeout=LONG)
            self.assertEqual(self.machine.on(replica, timeout=LONG).all(), numbers)
        orders = self.machine.on(replicas[0], timeout=LONG)
        self.assertRaises(ValueError, orders.order, "saved")
        self.assertEqual(orders.order("next"), len(numbers) + 1)

    def test_it_opens_with_the_release_that_wrote_it(self):
        self.expect_whole(self.open_all(RELEASE), self.NUMBERS)

    def test_it_opens_with_another_release_that_gives_the_same_results(self):
        self.expect_whole(self.open_all("orders 1.1"), self.NUMBERS)

    def test_it_is_restored_from_its_backup(self):
        new = dict(cluster="new", id=1, members={1: self.address}, directory=self.folder / "new")
        keel.restore(self.folder / self.store / "backup", **new)
        self.expect_whole([self.open(self.machine(), **new, start="existing", release=RELEASE)], {"saved": 1})


class ReleasedResultsInSqlite(ReleasedResults):
    store, machine = "sqlite", SqlOrders


class ReleasedResultsOf060(ReleasedResults):
    archive = "0.6.0/results-python.tar.gz"


class ReleasedResultsInSqliteOf060(ReleasedResultsInSqlite):
    archive = ReleasedResultsOf060.archive
