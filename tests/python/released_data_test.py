"""Typed commands and snapshots that 0.4.0 has stored (tests/golden/writers/typed_depot.py), opened by this package."""
import subprocess
import sys
from pathlib import Path
from unittest import mock

import keel
from sole import LONG, Sole

GOLDEN = Path(__file__).resolve().parents[1] / "golden"

with mock.patch.object(sys, "path", [str(GOLDEN / "writers"), *sys.path]):
    from typed_depot import Depot, Parcel, every_value


class ReleasedTypedData(Sole):
    def setUp(self):
        super().setUp()
        subprocess.run(["tar", "--extract", "--no-same-owner", "--file", GOLDEN / "0.4.0/typed-python.tar.gz",
                        "--directory", self.folder], check=True)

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
