#!/usr/bin/python3
"""Upgrades a cluster of hosts under writes, takes it back, upgrades it again, and raises its format level.

No host is told how to start, so each release uses its default. It runs without the option `sessions`, and then with it.
Usage: hosts.py OLD NEW, two folders with upgrade_host (host.cpp) and keelctl. KEEL_PORT: as for check.py.
"""
import itertools
import subprocess
import threading

from cluster import NEWEST_LEVEL, OLD_LEVEL, Node, Refused, expect, run_check, unchanged, wait_for


class Host(Node):
    def __init__(self, *arguments):
        super().__init__(*arguments)
        self._asking = threading.Lock()

    def __str__(self):
        return f"host {self.id} ({self.version.name})"

    def start(self, version):
        self.version = version
        command = [version.programs / "upgrade_host", str(self.id), self.data, self.admin, *self.flags]
        with self._asking, self.log.open("a") as log:
            print(f"== starting the {version.name} version", file=log, flush=True)
            self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                                             bufsize=0)

    def stop(self):
        with self._asking:
            self._process.stdin.close()
        status = self.wait()
        expect(status == 0, f"{self} ended with status {status}")

    def call(self, *words):
        with self._asking:
            process = self._process
            if process is None or process.stdin.closed:
                raise ConnectionError(f"{self} is down")
            process.stdin.write((" ".join(map(str, words)) + "\n").encode())
            reply = process.stdout.readline().decode()
        if not reply.endswith("\n"):
            raise ConnectionError(f"{self} has ended")
        if reply.startswith("error "):
            raise Refused(reply.strip())
        return reply.strip()

    def insist(self, *words):
        """For what is safe to repeat."""
        return wait_for(f"{self} to answer '{words[0]} {words[1]}'", lambda: self.call(*words))


class GroupWriter(threading.Thread):
    """Counts each key once, in all groups and through all hosts in turn."""

    def __init__(self):
        super().__init__(daemon=True)
        self._stopping = threading.Event()
        self.groups = {}  # the hosts of each
        self._acknowledged = {}
        self.start()

    def run(self):
        for number in itertools.count():
            for group, hosts in list(self.groups.items()):
                key = f"a{group}-{number}"
                try:
                    hosts[number % len(hosts)].call("add", group, key)
                    self._acknowledged.setdefault(group, []).append(key)
                except (OSError, Refused):
                    pass  # the outcome is unknown
            if self._stopping.wait(0.005):
                return

    def stop(self):
        self._stopping.set()
        self.join()

    def keys_of(self, group):
        return list(self._acknowledged.get(group, []))

    def count(self):
        return sum(len(self.keys_of(group)) for group in self.groups)

    def wait_for_more(self):
        """So many that each replica takes a snapshot now and then."""
        for group, wanted in {group: len(self.keys_of(group)) + 20 for group in self.groups}.items():
            wait_for(f"more writes in group {group}", lambda: len(self.keys_of(group)) >= wanted)

    def verify(self):
        for group, hosts in self.groups.items():
            for host in hosts:
                expect_keys(host, group, self.keys_of(group))


def expect_keys(host, group, keys):
    for first in range(0, len(keys), 200):
        wrong = host.insist("check", group, *keys[first:first + 200])
        expect(wrong == "wrong:", f"group {group} on {host} has not counted each key once; {wrong[:200]}")


class HostsCheck:
    node_class = Host
    options = ()

    def __init__(self, old, new, cluster):
        self.old, self.new, self.cluster = old, new, cluster
        self.writers = GroupWriter()
        self.level = OLD_LEVEL  # of the catalogue and of every group

    def run(self):
        one, two, three = self.found()
        self.switch(one, self.new)
        self.refuse_level(through=one)
        self.create(2, through=one)
        self.split(1, 3, "y", through=one)
        four = self.join(self.new, through=two)
        self.move(2, two, four)
        self.move(2, four, two)
        self.switch(two, self.new, crash=True)
        self.switch(three, self.new)

        # What the new version makes by itself must leave the way back open too.
        self.create(4, through=three)
        self.split(1, 5, "x", through=two)
        self.copy(1, 6, through=one)
        for host in (four, three, one, two):
            self.switch(host, self.old, crash=host is one)
        for host in (two, four, one, three):
            self.switch(host, self.new, crash=host is three)

        self.crash_all_into(self.old)
        self.crash_all_into(self.new)
        self.close_way_back(one, two, three)
        self.writers.stop()
        self.writers.verify()

    def close_way_back(self, one, two, three):
        self.raise_level()
        self.try_old_version(one)
        self.create(7, through=one)
        self.split(1, 8, "w", through=two)
        self.copy(1, 9, through=three)
        self.try_old_version(two)
        self.restart_all()

    def passed(self, what):
        """After each step every group takes writes, and each of its replicas has all that were acknowledged."""
        self.cluster.settle()
        self.writers.wait_for_more()
        self.writers.verify()
        for host in self.cluster.members:
            found = host.status()["format_level"]
            expect(found == self.level, f"{host} has format level {found}, expected {self.level}")
        for group, hosts in self.writers.groups.items():
            kept = "timers 1 names 1" if group == 1 else ""
            for host in hosts:
                wait_for(f"group {group} on {host} to have level {self.level} {kept}",
                         lambda: host.call("describe", group).startswith(f"level {self.level} {kept}"))
        print(f"ok  {what}; {self.writers.count()} writes", flush=True)

    def found(self):
        hosts = self.cluster.members = [self.cluster.new_node() for _ in range(3)]
        for host in hosts:
            host.flags = ["-", *(f"{each.id}={each.address}" for each in hosts), *self.options]
            host.start(self.old)
        for words in (("create", 1), ("remind", 1, "b"), ("name", 1, "export")):
            hosts[0].insist(*words)
        self.add_group(1, f"the old version founds a cluster of format level {self.level}")
        return list(hosts)

    def add_group(self, group, what):
        self.writers.groups[group] = self.cluster.members[:3]
        self.passed(what)

    def create(self, group, through):
        through.insist("create", group)
        self.add_group(group, f"{through} creates group {group}")

    def split(self, group, child, key, through):
        through.insist("split", group, child, key)
        self.add_group(child, f"{through} splits group {child} off")

    def copy(self, group, copy, through):
        backup = through.data.with_name(f"backup-{copy}")
        keys = self.writers.keys_of(group)
        through.insist("backup", group, backup)
        through.insist("import", copy, backup)
        for host in self.cluster.members[:3]:
            expect_keys(host, copy, keys)
        self.add_group(copy, f"{through} imports group {copy} from a backup")

    def move(self, group, source, target):
        target.insist("move", group, source.id, target.id)
        self.writers.groups[group] = [target if host is source else host for host in self.writers.groups[group]]
        self.passed(f"group {group} moves from {source} to {target}")

    def join(self, version, through):
        host = self.cluster.new_node()
        host.flags = [through.admin, f"{host.id}={host.address}", *self.options]
        host.start(version)
        self.cluster.members.append(host)
        self.passed(f"{host} joins through {through}")
        return host

    def switch(self, host, version, crash=False):
        host.kill() if crash else host.stop()
        host.start(version)
        self.passed(f"host {host.id} is {'killed' if crash else 'stopped'}, and runs the {version.name} version")
        for tool in (self.old, self.new):
            self.cluster.command(tool, host, "groups")

    def refuse_level(self, through):
        ended = self.new.try_keelctl("settings", f"format_level={self.level + 1}", "--admin", through.admin)
        expect(ended.returncode != 0, "the format level was raised although hosts run the old version")
        self.passed("the format level cannot be raised yet")

    def raise_level(self):
        self.cluster.command(self.new, self.cluster.members[0], "settings", f"format_level={NEWEST_LEVEL}")
        self.level = NEWEST_LEVEL
        self.passed(f"the format level is raised to {self.level}, and the groups follow")

    def expect_refusal(self, host):
        host.start(self.old)
        status = host.wait()
        reason = host.log.read_text().splitlines()[-1]
        expect(status == 1 and reason.startswith("wrong_version"),
               f"{host} must refuse a directory of level {self.level}, but ended with status {status}: {reason}")
        return reason

    def try_old_version(self, host):
        host.stop()
        with unchanged(host):
            reason = self.expect_refusal(host)
        host.start(self.new)
        self.passed(f"the old version refuses the directory of host {host.id} ({reason})")

    def restart_all(self):
        """With all hosts down, none could fetch from another what the old version had destroyed."""
        for host in self.cluster.members:
            host.kill()
        for host in self.cluster.members:
            self.expect_refusal(host)
        for host in self.cluster.members:
            host.start(self.new)
        self.passed("all hosts are killed, refused by the old version, and start with the new one")

    def crash_all_into(self, version):
        """With all hosts down, this version has only the files that the other has left."""
        for host in self.cluster.members:
            host.kill()
        for host in self.cluster.members:
            host.start(version)
        self.passed(f"all hosts are killed, and start with the {version.name} version")


class HostsWithSessionsCheck(HostsCheck):
    options = ("sessions",)


if __name__ == "__main__":
    run_check(HostsCheck, __doc__)
    run_check(HostsWithSessionsCheck, __doc__)
