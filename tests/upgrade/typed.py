#!/usr/bin/python3
"""Upgrades three replicas of a typed machine (shop.py) one at a time under writes, and takes them back to the old Keel.

Usage: typed.py OLD NEW [WORD...]. OLD and NEW are the folders `bin` of an installation or a build tree, with libkeel-c.
OLD runs with the Python package of the commit in the file old-commit, and NEW with the package of this checkout. No
node is told how to start. The runs with the word "same" or "sessions" upgrade once more at their end, raise the format
level, and restart. A client of the old Keel writes all the time, with a session in the runs that have that word.

A run has one word of each line. The WORDs select runs, and a line without any keeps all its words.
    same sessions named fix change
                              the program stays: with default options, with `sessions` until the level has risen, or
                              with a name of its own for its release;
                              or it changes together with Keel, in some results or in all. The way back keeps it.
    memory sqlite rocksdb     where the state is; the last runs shop.cpp as `upgrade_shop`, whose program stays
    stop kill                 how each node ends
    leader-last leader-first  the order of the nodes
"""
import collections
import itertools
import json
import os
import subprocess
import sys
import tempfile
import threading
from dataclasses import dataclass
from pathlib import Path

from cluster import NEWEST_LEVEL, Refused, Version, expect, passes, wait_for
from hosts import Host

HERE = Path(__file__).resolve().parent
CHOICES = (("same", "sessions", "named", "fix", "change"), ("memory", "sqlite", "rocksdb"), ("stop", "kill"),
           ("leader-last", "leader-first"))
CHANGED_PRICE = 9  # only the changed programs give it


@dataclass(frozen=True)
class Keel(Version):
    package: Path  # the folder that has the Python package

    def environment(self):
        above = self.programs.parent
        libraries = [*above.glob("libkeel-c.so.1"), *above.glob("lib*/**/libkeel-c.so.1")]
        expect(libraries, f"{above} has no libkeel-c.so.1")
        return os.environ | {"KEEL_LIBRARY": str(libraries[0]), "PYTHONPATH": str(self.package)}


class Shop(Host):
    def __str__(self):
        return f"node {self.id} ({self.version.name} Keel, program {self.flags[0]})"

    def start(self, version):
        self.version = version
        with self._asking, self.log.open("a") as log:
            print(f"== starting {self}", file=log, flush=True)
            self._process = subprocess.Popen(self.command(), bufsize=0, env=version.environment(),
                                             stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log)

    def command(self):
        program, store, options = self.flags
        if store != "rocksdb" or "servers" in options:
            return [sys.executable, "-B", HERE / "shop.py", program, store, json.dumps(options)]
        return [self.version.programs / "upgrade_shop", str(self.id), self.data, self.admin, options["client_listen"],
                "sessions" if options["sessions"] else "-", *(f"{id}={at}" for id, at in options["members"].items())]

    def orders(self):
        return json.loads(wait_for(f"{self} to answer a read", lambda: self.call("orders")))


class Customers:
    """One thread for each node orders through that node. No key is used twice."""

    def __init__(self, nodes):
        self._stopping = threading.Event()
        self._keys = itertools.count()
        self._told = {node: [] for node in nodes}  # the key and the price of each acknowledged order
        self._threads = [threading.Thread(target=self._order, args=(node,), daemon=True) for node in nodes]
        for thread in self._threads:
            thread.start()

    def _order(self, node):
        while not self._stopping.wait(0.005):
            key = next(self._keys)
            try:
                self._told[node].append((key, int(node.call("order", key))))
            except (OSError, ValueError, Refused):
                pass  # the outcome is unknown

    def stop(self):
        self._stopping.set()
        for thread in self._threads:
            thread.join()

    def told(self):
        return dict(itertools.chain.from_iterable(list(orders) for orders in self._told.values()))

    def count(self):
        return len(self.told())

    def wait_for_more(self, nodes, count=25):
        for node, wanted in {node: len(self._told[node]) + count for node in nodes}.items():
            wait_for(f"{count} more acknowledged writes through {node}", lambda: len(self._told[node]) >= wanted)


class TypedCheck:
    node_class = Shop

    def __init__(self, old, new, cluster, words):
        self.old, self.new, self.cluster = old, new, cluster
        self.program, self.store, self.ending, self.order = words
        self.changes = self.program in ("fix", "change")
        self.sets_sessions = self.program == "sessions"
        self.client = self.writers = None

    def run(self):
        nodes = self.cluster.members = [self.cluster.new_node() for _ in range(3)]
        for node in nodes:
            self.start(node, self.old, "first")
        self.client = self.cluster.new_node()
        self.client.flags = ["first", self.store, {"servers": [f"127.0.0.1:{node.port}" for node in nodes],
                                                   "cluster": "shop", "exactly_once": self.sets_sessions}]
        self.client.start(self.old)
        self.writers = Customers([*nodes, self.client])
        try:
            self.passed("the old Keel founds a cluster")
            program = self.program if self.changes else "first"
            self.roll(self.new, program)
            self.passed("all nodes run the new Keel")
            if self.changes:
                wait_for("a result of the changed program", lambda: CHANGED_PRICE in self.writers.told().values())
            self.roll(self.old, program)
            self.passed("all nodes run the old Keel again")
            if self.program in ("same", "sessions"):
                self.roll(self.new, program)
                self.raise_level()
                self.sets_sessions = False
                self.roll(self.new, program)
                self.passed("all nodes have restarted with default options")
        finally:
            self.writers.stop()

    def start(self, node, version, program):
        options = {"cluster": "shop", "id": node.id, "directory": str(node.data),
                   "members": {each.id: each.address for each in self.cluster.members}, "admin_listen": node.admin,
                   "release": "shop 1.0" if self.program == "named" else None, "sessions": self.sets_sessions,
                   "client_listen": f"127.0.0.1:{node.port}",
                   "snapshot_log_bytes": 64 << 10}  # so that there are snapshots
        if self.store == "memory":
            options["tuning"] = {"segment_bytes": 64 << 10}
        node.flags = [program, self.store, options]
        node.start(version)

    def leader(self):
        nodes = self.cluster.members
        return wait_for("a leader", lambda: next((node for node in nodes if node.status()["role"] == "leader"), None))

    def roll(self, version, program):
        waiting = list(self.cluster.members)
        while waiting:
            leader = self.leader()
            waiting.sort(key=lambda each: each is leader, reverse=self.order == "leader-first")
            node = waiting.pop(0)
            node.kill() if self.ending == "kill" else node.stop()
            self.writers.wait_for_more([each for each in self.cluster.members if each is not node])
            self.start(node, version, program)
            self.cluster.settle()
            self.writers.wait_for_more(self.cluster.members)

    def raise_level(self):
        self.cluster.command(self.new, self.leader(), "settings", f"format_level={NEWEST_LEVEL}")
        for node in self.cluster.members:
            wait_for(f"{node} to have the new format level", lambda: node.status()["format_level"] == NEWEST_LEVEL)
        self.passed(f"all nodes run the new Keel at format level {NEWEST_LEVEL}")

    def passed(self, what):
        self.cluster.settle()
        self.writers.wait_for_more([*self.cluster.members, self.client])
        told = self.writers.told()
        changed = max(self.check_orders(node, told) for node in self.cluster.members)
        wait_for("keelctl verify to find that all members agree", self.all_agree)
        print(f"ok  {what}; {len(told)} writes" + (f", of which {changed} have other results now" if changed else ""),
              flush=True)

    def check_orders(self, node, told):
        """Returns how many stored prices differ from what the callers were told."""
        orders = node.orders()
        prices = dict(orders)
        lost = sorted(told.keys() - prices.keys())
        expect(not lost, f"{node} lacks {len(lost)} acknowledged writes: {lost[:10]}")
        repeated = [key for key, count in collections.Counter(key for key, _ in orders).items() if count > 1]
        expect(not repeated, f"{node} has applied writes twice: {repeated[:10]}")
        changed = [key for key, price in told.items() if prices[key] != price]
        # A leader that is killed has not recorded its last results, so a changed program may give others.
        expect(not changed or (self.changes and self.ending == "kill"),
               f"{node} has other results than the callers were told, for {len(changed)} writes: {changed[:10]}")
        return len(changed)

    def all_agree(self):
        leader = self.leader()
        ended = leader.version.try_keelctl("verify", "--admin", leader.admin)
        verdicts = ended.stdout.split()
        expect("differs" not in verdicts, f"keelctl verify says:\n{ended.stdout}{ended.stderr}")
        return ended.returncode == 0 and verdicts.count("agrees") == len(self.cluster.members)


def extract_old_package(folder):
    """Returns the folder that has the Python package of the old release."""
    commit = (HERE / "old-commit").read_text().strip()
    archive = subprocess.check_output(["git", "-C", HERE.parents[1], "archive", commit, "python/keel"])
    subprocess.run(["tar", "--extract", "--directory", folder], input=archive, check=True)
    return folder / "python"


def main():
    words = set(sys.argv[3:])
    if len(sys.argv) < 3 or words.difference(*CHOICES):
        sys.exit(__doc__)
    old_programs, new_programs = (Path(each).resolve() for each in sys.argv[1:3])
    runs = list(itertools.product(*([word for word in line if word in words] or line for line in CHOICES)))
    runs = [run for run in runs if run[1] != "rocksdb" or run[0] in ("same", "sessions")]
    failed = []
    with tempfile.TemporaryDirectory() as scratch:
        old = Keel("old", old_programs, extract_old_package(Path(scratch)))
        new = Keel("new", new_programs, HERE.parents[1] / "python")
        for run in runs:
            print("--", *run, flush=True)
            if not passes(TypedCheck, old, new, run):
                failed.append(" ".join(run))
    if failed:
        sys.exit(f"FAILED: {len(failed)} of {len(runs)} runs: {'; '.join(failed)}")


if __name__ == "__main__":
    main()
