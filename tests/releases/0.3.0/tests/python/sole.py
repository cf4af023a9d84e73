"""A cluster of one member, for tests."""
import socket
import tempfile
import time
import unittest
from pathlib import Path

import keel

LONG = 120  # a timeout that a busy machine does not reach


class Text(keel.Machine):
    """The state is all commands, one after the other."""
    state = b""

    def execute(self, command):
        self.state += command.data
        return self.state

    def save(self):
        return self.state

    def load(self, state):
        self.state = state

    def answer(self, query):
        return self.state[int(query):]


def until(condition):
    """The timeout of the whole test ends it if the condition never holds."""
    while not (result := condition()):
        time.sleep(0.002)
    return result


class Sole(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.address = self.reserve_address()
        self.options = dict(cluster="test", id=1, members={1: self.address}, directory=self.folder / "data",
                            election_timeout=0.05, heartbeat_interval=0.01)  # the first start waits so long

    def reserve_address(self):
        """Bound without listening: no other program gets the port, and Keel can use it."""
        held = socket.socket()
        self.addCleanup(held.close)
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{held.getsockname()[1]}"

    def open(self, machine=None, **options):
        options = {**self.options, "start": "new_cluster", "log_levels": "off", **options}
        replica = keel.Replica(machine or Text(), **options)
        self.addCleanup(replica.close)
        return replica
