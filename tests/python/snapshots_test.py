"""Snapshots that are streamed, large, or pickles."""
import base64
import bz2
import collections
import dataclasses
import gzip
import hashlib
import lzma
import pickle
import threading
import types
import unittest
import zlib

import keel
from keel import _abi, _pickles
from sole import LONG, Sole, Text, until


class Lines(keel.Machine):
    def __init__(self):
        self.lines = []

    def execute(self, command):
        self.lines.append(command.data + b"\n")

    def save_stream(self):
        yield from ["", *self.lines]

    def load_stream(self, stream):
        self.lines = list(stream)


class Streams(Sole):
    def test_a_streamed_state_is_loaded_after_a_restart(self):
        for count in (0, 40):
            options = dict(directory=self.folder / str(count), sessions=True)
            with self.open(Lines(), **options) as replica:
                replica.submit_all([b"%d" % number * 20_000 for number in range(count)], timeout=LONG)
                replica.backup(self.folder / f"backup{count}", timeout=LONG)
            machine = Lines()
            machine.lines, machine.execute = ["not loaded"], None
            with self.open(machine, **options, start="existing") as again:
                self.assertEqual(again.read(lambda: machine.lines, timeout=LONG), replica.machine.lines)

    def test_commands_run_between_the_pieces_and_closing_ends_the_generator(self):
        began, ended_on = threading.Event(), []

        def save_stream(_):
            try:
                began.set()
                while True:
                    yield "x"
            finally:
                ended_on.append(threading.current_thread())

        with self.open(type("Endless", (Lines,), {"save_stream": save_stream})(), snapshot_log_bytes=1) as replica:
            while not began.is_set():
                replica.submit("a", timeout=LONG)
            replica.submit("b", timeout=LONG)
            thread = replica.read(threading.current_thread, timeout=LONG)
            self.assertEqual(ended_on, [])
        self.assertEqual(ended_on, [thread])

    def test_an_exception_fails_the_snapshot_but_not_the_machine(self):
        def save_stream(_):
            yield bytes(1 << 20)
            raise OSError("no source")

        replica = self.open(type("Failing", (Lines,), {"save_stream": save_stream})())
        with self.assertLogs("keel"), self.assertRaisesRegex(keel.Error, "save failed: OSError: no source"):
            replica.backup(self.folder / "backup", timeout=LONG)
        self.assertEqual(replica.submit("a", timeout=LONG).reply, b"")

    def test_a_state_that_cannot_be_saved_takes_no_commands_once_its_log_is_long(self):
        def save_stream(_):
            raise TypeError("cannot pickle a lock")

        replica = self.open(type("Failing", (Lines,), {"save_stream": save_stream})(), snapshot_log_bytes=1 << 20)
        with self.assertLogs("keel"), self.assertRaisesRegex(keel.OverloadedError, "cannot pickle a lock"):
            for _ in range(40):
                replica.submit(bytes(1 << 20), timeout=2)

    def test_a_whole_state_arrives_in_one_call_of_load(self):
        state = bytes(range(251)) * 70_000  # more than the library holds back
        with self.open(type("Large", (Text,), {"state": state})()) as replica:
            replica.backup(self.folder / "backup", timeout=LONG)
        replica = self.open(start="existing")
        self.assertTrue(replica.read(lambda: replica.machine.state == state, timeout=LONG))

    def test_a_machine_can_change_from_save_to_streams(self):
        with self.open() as replica:
            replica.submit("a\nb\n", timeout=LONG)
            replica.backup(self.folder / "backup", timeout=LONG)
        replica = self.open(Lines(), start="existing")
        self.assertEqual(replica.read(lambda: replica.machine.lines, timeout=LONG), [b"a\n", b"b\n"])


class Sizes(unittest.TestCase):
    def test_a_size_beyond_32_bits_is_not_cut_off(self):
        """A copy of gigabytes would take seconds. No memory is that large, so the full size must have arrived."""
        for size in (2**62 + 2**31 + 16, 2**62 + 16):
            self.assertRaises(MemoryError, _abi.bytes_at, None, size)


@dataclasses.dataclass(frozen=True)
class Job:
    name: str
    tags: frozenset = frozenset()


class Node:
    def __init__(self, group):
        self.group = group


class Zone:
    """Pickled like ZoneInfo."""

    @classmethod
    def named(cls, name):
        return cls()

    def __reduce__(self):
        return Zone.named, ("UTC",)


class Jobs(Text):
    def __init__(self):
        self.jobs = []

    def execute(self, command):
        self.jobs.append({"name": command.text, "state": "waiting"})

    def save(self):
        return pickle.dumps(self.jobs)

    def load(self, state):
        self.jobs = pickle.loads(state)


class Pickles(Sole):
    def test_equal_states_agree_after_a_restart_and_others_raise_an_alarm(self):
        first, _, third = self.open_three(Jobs)
        third.submit("a", timeout=LONG)
        third.backup(self.folder / "backup", timeout=LONG)
        third.close()
        third = self.open_member(3, Jobs(), start="existing")
        third.submit("b", timeout=LONG)
        self.assertNotEqual(first.read(first.machine.save, timeout=LONG), third.read(third.machine.save, timeout=LONG))

        def outcome():
            return until(lambda: (found := first.verify(timeout=LONG).outcome) != "incomplete" and found)

        self.assertEqual(outcome(), "equal")
        third.read(third.machine.jobs.pop, timeout=LONG)
        self.assertEqual(outcome(), "differ")
        self.assertEqual(third.submit("it still serves", timeout=LONG).reply, b"")

    def test_the_hash_depends_on_the_content_alone(self):
        def states(order, text):
            cycle = [text]
            cycle.append(cycle)
            return [[text, "a text"], set(order), dict.fromkeys(order), Job(text, frozenset(order)), cycle,
                    collections.defaultdict(list, dict.fromkeys(order)), collections.deque([text, 1.5]),
                    [Zone(), text], collections.defaultdict(set, {text: set(order)})]

        cases = [((0, 8), "a text"), ((8, 0), " ".join(["a", "text"])), ((0, 9), "b")]
        for protocol in range(pickle.HIGHEST_PROTOCOL + 1):
            one, same, other = ([_pickles.hash_of(pickle.dumps(state, protocol)) for state in states(order, text)]
                                for order, text in cases)
            self.assertEqual(one, same)
            self.assertEqual(len({None, *one, *other}), 1 + 2 * len(one))
        self.assertIsNone(_pickles.hash_of(b"Plain text."))

    def test_a_pickle_may_be_packed_or_have_a_header(self):
        pickles = [pickle.dumps(["a text", text]) for text in ("a text", " ".join(["a", "text"]), "another")]
        for pack in (zlib.compress, gzip.compress, bz2.compress, lzma.compress, base64.b64encode, b"v1\n".__add__,
                     lambda state: len(state).to_bytes(4, "big") + state,
                     lambda state: hashlib.sha256(state).hexdigest().encode() + state):
            one, same, other = (_pickles.hash_of(pack(each)) for each in pickles)
            self.assertTrue(one == same != other, pack)
            self.assertIsNone(_pickles.hash_of(pack(b"Plain text.")))
        self.assertRaises(_pickles.NotComparable, _pickles.hash_of, zlib.compress(pickle.dumps(bytes(9 << 20)), 1))

    def test_a_cycle_through_a_set_is_not_compared(self):
        group = collections.UserDict()
        group["members"] = {Node(group), Node(group)}
        self.assertRaises(_pickles.NotComparable, _pickles.hash_of, pickle.dumps(group))

    def test_pickle_is_found_in_a_helper_module(self):
        helper = types.ModuleType("helper")
        save = eval("lambda self: helper.dump(self)", {"helper": helper})
        self.assertFalse(_pickles.may_be_used_by(save))
        helper.dump = pickle.dumps
        self.assertTrue(_pickles.may_be_used_by(save))
