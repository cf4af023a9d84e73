#!/usr/bin/python3
"""Upgrades a cluster from a release under writes, takes it back, upgrades it again, and raises its format level.

No node is told how to start, so each release uses its default.
Usage: check.py OLD NEW, two folders with keelkv and keelctl. KEEL_PORT: the first of 15 ports, instead of free ones.
"""
import shutil

from cluster import NEWEST_LEVEL, OLD_LEVEL, Node, expect, run_check, unchanged, wait_for
from writers import Writers


def names_format(message):
    return any(word in message for word in ("format", "version", "release"))


class UpgradeCheck:
    node_class = Node

    def __init__(self, old, new, cluster):
        self.old, self.new, self.cluster = old, new, cluster
        self.writers = None
        self.level = OLD_LEVEL  # that all members must have

    def run(self):
        one, two, three = self.found()
        for version in (self.new, self.old):  # the steps of the manual, and nothing else
            for node in (one, two, three):
                self.switch(node, version)

        self.switch(one, self.new)
        self.refuse_level(leader=one)
        self.send_snapshot(one, two)
        self.send_snapshot(two, one)
        four = self.join(self.cluster.new_node(), self.old, through=one, leader=one)
        five = self.join(self.cluster.new_node(), self.new, through=two, leader=two)
        self.replace(three, self.new, through=two, leader=one)
        self.replace(three, self.old, through=one, leader=two)
        self.change_role(five, through=two, leader=one)
        self.change_role(four, through=one, leader=two)
        self.remove(three, self.old, through=two, leader=one)
        self.remove(four, self.new, through=one, leader=two)
        self.switch(two, self.new)

        # The old version must open snapshots of the new one, a directory that it made, and a log that it left open.
        self.compact(self.cluster.members)
        for node in (five, one, two):
            self.switch(node, self.old, crash=node is one)
        for node in (two, five, one):
            self.switch(node, self.new, crash=node is five)

        self.restore_with_old_version()
        self.crash_all_into(self.old)
        self.crash_all_into(self.new)
        self.close_way_back(one, two)
        self.writers.stop()
        self.writers.verify()

    def close_way_back(self, one, two):
        self.raise_level()
        self.try_old_version(one)
        self.compact(self.cluster.members)  # now the level is in the snapshots
        self.try_old_version(two)
        self.try_old_tools(two)
        self.restart_all()

    def passed(self, what):
        """After each step the cluster takes writes, and every member has all that were acknowledged."""
        self.cluster.settle()
        self.writers.wait_for_more()
        self.writers.verify()
        for node in self.cluster.members:
            found = node.status()["format_level"]
            expect(found == self.level, f"{node} has format level {found}, expected {self.level}")
        print(f"ok  {what}; {self.writers.count()} writes", flush=True)

    def found(self):
        nodes = self.cluster.members = [self.cluster.new_node() for _ in range(3)]
        for node in nodes:
            node.flags = ["--cluster", ",".join(f"{each.id}={each.address}" for each in nodes)]
            node.start(self.old)
        self.writers = Writers(self.cluster)
        self.writers.wait_for_more()
        self.passed(f"the old version founds a cluster of format level {self.level}")
        return list(nodes)

    def switch(self, node, version, crash=False):
        node.kill() if crash else node.stop()
        node.start(version)
        self.cluster.settle()
        self.cluster.make_leader(node)
        self.passed(f"node {node.id} is {'killed' if crash else 'stopped'}, runs the {version.name} version and leads")
        for tool in (self.old, self.new):
            self.cluster.command(tool, node, "status")

    def refuse_level(self, leader):
        self.cluster.make_leader(leader)
        ended = self.new.try_keelctl("settings", f"format_level={self.level + 1}", "--admin", leader.admin)
        expect(ended.returncode != 0, "the format level was raised although members run the old version")
        self.passed("the format level cannot be raised yet")

    def compact(self, nodes):
        """Takes snapshots until these nodes have dropped all entries that exist now."""
        last = max(node.status()["last"] for node in nodes)

        def has_dropped(node):
            self.writers.wait_for_more()
            node.call("SAVE")
            return node.status()["first"] > last + 1
        for node in nodes:
            wait_for(f"{node} to drop entry {last + 1}", lambda: has_dropped(node))

    def send_snapshot(self, sender, receiver):
        self.cluster.make_leader(sender)
        receiver.stop()
        self.compact([node for node in self.cluster.members if node is not receiver])
        self.cluster.make_leader(sender)
        receiver.start(receiver.version)
        self.passed(f"{sender} sends a snapshot to {receiver}")

    def join(self, node, version, through, leader, how="joins"):
        self.cluster.make_leader(leader)
        node.flags = ["--cluster", f"{node.id}={node.address}", "--join", through.admin]
        node.start(version)
        if node not in self.cluster.members:
            self.cluster.members.append(node)
        self.passed(f"{node} {how} through {through} while {leader} leads")
        return node

    def replace(self, node, version, through, leader):
        self.cluster.make_leader(leader)
        node.kill()
        shutil.rmtree(node.data)
        self.join(node, version, through, leader, how="has lost its disk and returns")

    def change_role(self, node, through, leader):
        self.cluster.make_leader(leader)
        self.cluster.command(through.version, through, "demote", node.id)
        wait_for(f"{node} to be a learner",
                 lambda: (node.id, "learner") in ((it["id"], it["role"]) for it in node.status()["members"]))
        self.cluster.command(leader.version, through, "promote", node.id)
        self.passed(f"{node} is demoted and promoted through {through} while {leader} leads")

    def remove(self, node, tool, through, leader):
        self.cluster.make_leader(leader)
        self.cluster.command(tool, through, "remove", node.id)
        self.cluster.members.remove(node)
        node.kill()
        self.passed(f"{node} is removed through {through} while {leader} leads")

    def try_old_restore(self):
        """Of a backup that the new version makes now. Returns how that has ended, and the directory."""
        node = self.cluster.members[0]
        backup, restored = (node.data.with_name(f"{name}-{self.level}") for name in ("backup", "restored"))
        self.new.keelctl("backup", "--from", f"127.0.0.1:{node.port}", backup)
        return self.old.try_keelctl("restore", backup, restored, "--id", 1, "--name", "restored",
                                    "--cluster", f"1={node.address}"), restored

    def restore_with_old_version(self):
        ended, _ = self.try_old_restore()
        expect(ended.returncode == 0, f"the old version cannot restore a backup of its own level: {ended.stderr}")
        self.passed("the old version restores a backup that the new one has made")

    def try_old_tools(self, node):
        """They must refuse and change nothing."""
        ended, restored = self.try_old_restore()
        expect(ended.returncode != 0 and not restored.exists(), "the old version restores a backup of a later level")
        expect(names_format(ended.stderr), f"the old version takes a backup for damaged: {ended.stderr}")
        node.stop()
        with unchanged(node):
            for subject in ("log", "snapshot"):
                verified = self.old.try_keelctl(subject, "verify", node.data)
                expect(verified.returncode != 0 and names_format(verified.stdout + verified.stderr),
                       f"the old keelctl {subject} verify says: {verified.stdout}{verified.stderr}")
        node.start(self.new)
        self.passed(f"the old keelctl refuses the directory and the backup ({ended.stderr.strip()})")

    def raise_level(self):
        node, change = self.cluster.members[0], f"format_level={NEWEST_LEVEL}"
        expect(change in self.cluster.command(self.new, node, "status"), "keelctl status does not say how to raise it")
        self.cluster.command(self.new, node, "settings", change)
        self.level = NEWEST_LEVEL
        self.passed(f"the format level is raised to {self.level}")
        expect(change not in self.cluster.command(self.new, node, "status"), "keelctl status still asks to raise it")

    def expect_refusal(self, node):
        """The old version does not start, and says why."""
        node.start(self.old)
        status = node.wait()
        reason = node.log.read_text().splitlines()[-1]
        expect(status == 1 and names_format(reason),
               f"{node} must refuse a directory of level {self.level}, but ended with status {status}: {reason}")
        return reason

    def try_old_version(self, node):
        node.stop()
        with unchanged(node):
            reason = self.expect_refusal(node)
        node.start(self.new)
        self.passed(f"the old version refuses the directory of node {node.id} ({reason})")

    def restart_all(self):
        """With all nodes down, none could fetch from another what the old version had destroyed.

        Files may change here: after a crash, any version first removes what was half written.
        """
        for node in self.cluster.members:
            node.kill()
        for node in self.cluster.members:
            self.expect_refusal(node)
        for node in self.cluster.members:
            node.start(self.new)
        self.passed("all nodes are killed, refused by the old version, and start with the new one")

    def crash_all_into(self, version):
        """With all nodes down, this version has only the files that the other has left."""
        for node in self.cluster.members:
            node.kill()
        for node in self.cluster.members:
            node.start(version)
        self.passed(f"all nodes are killed, and start with the {version.name} version")


if __name__ == "__main__":
    run_check(UpgradeCheck, __doc__)
