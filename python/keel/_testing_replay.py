"""Gives a script of calls to a machine, and records what can be seen of it. It follows src/sim/machine/replay.cpp."""
import enum
import hashlib
from pathlib import Path
from typing import Callable, Collection, NamedTuple

from ._arguments import as_bytes
from ._errors import Error, UnsupportedError
from ._machine import Machine
from ._testing_run import Entry, Run
from ._testing_timers import Timer

_MAX_TIMERS_PER_CALL = 4  # timers may set each other without end
# A small state is saved after each command, and a large one so rarely that a command costs no more than this.
_SAVED_BYTES_PER_COMMAND = 64
_REPEATED_QUERIES = 3


class Call(NamedTuple):
    is_command: bool
    name: str  # of a typed machine's method; otherwise empty
    data: bytes
    time_ms: int


class Change(enum.Enum):
    """The one thing in which a replay differs from the first. No such thing may show in a correct machine."""
    NONE = enum.auto()
    NO_QUERIES = enum.auto()
    MORE_QUERIES = enum.auto()  # their answers are not recorded
    RESTARTS = enum.auto()  # a new machine loads each snapshot, and goes on
    CATCHING_UP = enum.auto()  # a machine that has an earlier state does that


# By the call's position in the script, and "reply", "state", "error", or "timer" with a number. In the order of time.
Record = dict[tuple[int, str], bytes]


def _answer(run: Run, call: Call) -> bytes:
    """An exception is an answer too, because a replica passes it on to the caller."""
    try:
        return as_bytes(run.call(run.machine.answer, call.data) or b"", "answer")
    except Exception as raised:
        return repr(raised).encode()


class Player:
    """One replay. Its methods raise the errors of Run."""

    def __init__(self, make: Callable[[], Machine], directory: Path, saves_after: Collection[int] | None = None,
                 change: Change = Change.NONE, query: str = "") -> None:
        """The first player chooses `saves_after`. `query` names the only one that is left out or repeated."""
        self.record: Record = {}
        self.script: list[Call] = []
        self._make, self._directory, self._saves_after = make, directory, saves_after
        self._change, self._query = change, query
        self._run = Run(make(), directory)
        self._behind: Run | None = None  # has saved the last snapshot
        self._queries: list[Call] = []
        self._index = self._next_save = 0

    @property
    def machine(self) -> Machine:
        return self._run.machine

    def play(self, script: list[Call]) -> Record:
        """An error ends the record."""
        try:
            for call in script:
                self.take(call)
        except Error as error:
            self._note("error", str(error).encode())
        return self.record

    def take(self, call: Call) -> bytes:
        """Returns the reply or the answer."""
        self.script.append(call)
        if not call.is_command:
            return self._ask(call)
        for number in range(_MAX_TIMERS_PER_CALL):
            if timer := self._run.timers.first_due(call.time_ms):
                self._note(f"timer {number}", self._execute(timer, call.time_ms))
        reply = self._note("reply", self._execute(call.data, call.time_ms))
        if self._index >= self._next_save if self._saves_after is None else len(self.script) in self._saves_after:
            self._save()
        return reply

    def _note(self, what: str, value: bytes) -> bytes:
        self.record[len(self.script), what] = value
        return value

    def _execute(self, content: bytes | Timer, time_ms: int) -> bytes:
        self._index += 1
        return self._run.apply(Entry(content, self._index, time_ms, self._run.version))

    def _save(self) -> None:
        try:
            saved = self._run.save()
        except UnsupportedError:
            return
        self._next_save = self._index + 1 + len(saved.state) // _SAVED_BYTES_PER_COMMAND
        self._note("state", hashlib.blake2b(repr(self._run.fingerprint()).encode()).digest())
        if self._change in (Change.RESTARTS, Change.CATCHING_UP):
            if self._change is Change.RESTARTS or self._behind is None:
                self._behind = Run(self._make(), self._directory)
            self._run, self._behind = self._behind, self._run
            self._run.load(saved)

    def _ask(self, call: Call) -> bytes:
        if self._query in ("", call.name):
            if self._change is Change.NO_QUERIES:
                return b""
            self._queries = [call, *self._queries[:_REPEATED_QUERIES - 1]]
        for again in self._queries if self._change is Change.MORE_QUERIES else ():
            _answer(self._run, again)
        if self._change is Change.CATCHING_UP and self._behind:
            _answer(self._behind, call)  # fills its caches
        return self._note("reply", _answer(self._run, call))
