"""A cluster of one member, or of three, for tests."""
import os
import socket
import subprocess
import sys
import tempfile
import textwrap
import time
import unittest
import urllib.request
from pathlib import Path

import keel

LONG = 120  # a timeout that a busy machine does not reach


class Unsaved(keel.Machine):
    """The base of machines that have only `execute`."""
    keeps_whole_log = True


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


def admin_page(replica, path):
    direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    with direct.open(f"http://{replica.status().admin_address}{path}", timeout=LONG) as response:
        return response.read().decode()


class Sole(unittest.TestCase):
    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.address = self.reserve_address()
        # Nobody can call a member with port 0, so it founds its cluster without listening first.
        self.options = dict(cluster="test", id=1, members={1: "127.0.0.1:0"}, directory=self.folder / "data",
                            election_timeout=0.05, heartbeat_interval=0.01)

    def reserve_address(self):
        """Bound without listening: no other program gets the port, and Keel can use it."""
        held = socket.socket()
        self.addCleanup(held.close)
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{held.getsockname()[1]}"

    def make_reachable(self):
        """Gives the sole member `address`, which a node that joins needs. Its founding then takes a second."""
        self.options["members"] = {1: self.address}

    def open(self, machine=None, **options):
        options = {**self.options, "start": "new_cluster", "log_levels": "off", **options}
        replica = keel.Replica(machine or Text(), **options)
        self.addCleanup(replica.close)
        return replica

    def open_member(self, id, machine=None, **options):
        """One of three. A leader keeps its role on a busy machine, and hands it over when it closes."""
        if len(self.options["members"]) == 1:
            self.options["members"] = {1: self.address, 2: self.reserve_address(), 3: self.reserve_address()}
        return self.open(machine, **{"id": id, "directory": self.folder / str(id), "election_timeout": 0.3, **options})

    def open_three(self, make_machine=Text, **options):
        return [self.open_member(id, make_machine(), **options) for id in (1, 2, 3)]

    def run_program(self, program, first_line="", **environment):
        """Starts a program in which `options` are those of the replica."""
        options = {**self.options, "directory": str(self.folder / "data"), "start": "new_cluster", "log_levels": "off"}
        source = (f"{first_line}\nfrom sole import *\nimport os, signal, threading\noptions = {options}\n"
                  + textwrap.dedent(program))
        process = subprocess.Popen([sys.executable, "-B", "-c", source], cwd=Path(__file__).resolve().parent, text=True,
                                   env={**os.environ, **environment}, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        self.addCleanup(process.kill)
        return process
