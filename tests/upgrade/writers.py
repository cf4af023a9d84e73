"""Clients that write to all members in turn, and remember what was acknowledged."""
import itertools
import threading

from cluster import Connection, Refused, expect, wait_for

NOT_WRITTEN = ("CLUSTERDOWN", "TRYAGAIN", "LOADING", "BUSY")


class Writer(threading.Thread):
    """Each write has its own number, so that a lost, repeated or reordered one shows in the data."""

    def __init__(self, name, cluster):
        super().__init__(name=name, daemon=True)
        self._cluster = cluster
        self._stopping = threading.Event()
        self._not_written = []
        self._unexpected = []
        self.acknowledged = []

    def stop(self):
        self._stopping.set()
        self.join()

    def run(self):
        numbers = itertools.count()
        for turn in itertools.count():
            members = list(self._cluster.members)
            try:
                with Connection(members[turn % len(members)].port) as connection:
                    for number in itertools.islice(numbers, 10):
                        self._write(connection, number)
            except OSError:
                pass  # the node is down, and the outcome of the last write is unknown
            if self._stopping.wait(0.05):
                return

    def _write(self, connection, number):
        try:
            if number % 2:
                connection.call("RPUSH", self.name, str(number))
            else:
                connection.call("SET", f"{self.name}:{number}", self._value(number), "EX", "86400")
            self.acknowledged.append(number)
        except Refused as error:
            if str(error).startswith(NOT_WRITTEN):
                self._not_written.append(number)
            elif not str(error).startswith("TIMEOUT"):
                self._unexpected.append(str(error))

    @staticmethod
    def _value(number):
        return f"{number:010}" * 50

    def verify(self, node):
        """Checks the node's own copy."""
        expect(not self._unexpected, f"unexpected replies to writes: {self._unexpected[:3]}")
        acknowledged, not_written = list(self.acknowledged), list(self._not_written)
        with Connection(node.port) as connection:
            connection.call("GET", "nothing")  # linearizable: afterwards the node has applied all of these
            connection.call("KEEL", "READ", "local")
            pushed = [int(number) for number in connection.call("LRANGE", self.name, "0", "-1")]
            found = set(pushed)
            even = [number for number in acknowledged + not_written if number % 2 == 0]
            for first in range(0, len(even), 1000):
                numbers = even[first:first + 1000]
                values = connection.call("MGET", *(f"{self.name}:{number}" for number in numbers))
                found.update(number for number, value in zip(numbers, values) if value == self._value(number))
        lost = sorted(set(acknowledged) - found)
        expect(not lost, f"{node} lacks {len(lost)} acknowledged writes of {self.name}: {lost[:10]}")
        expect(found.isdisjoint(not_written), f"{node} has writes of {self.name} that were refused")
        expect(len(pushed) == len(set(pushed)), f"{node} has applied a write of {self.name} twice")
        in_order = [number for number in acknowledged if number % 2]
        wanted = set(in_order)
        expect([number for number in pushed if number in wanted] == in_order, f"{node} has reordered {self.name}")


class Writers:
    def __init__(self, cluster):
        self._cluster = cluster
        self._writers = [Writer(f"writer-{number}", cluster) for number in range(3)]
        for writer in self._writers:
            writer.start()

    def count(self):
        return sum(len(writer.acknowledged) for writer in self._writers)

    def wait_for_more(self, count=150):
        wanted = self.count() + count
        wait_for(f"{count} more acknowledged writes", lambda: self.count() >= wanted)

    def verify(self):
        for node, writer in itertools.product(self._cluster.members, self._writers):
            wait_for(f"{node} to answer reads", lambda: writer.verify(node) is None)

    def stop(self):
        for writer in self._writers:
            writer.stop()
