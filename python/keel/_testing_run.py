"""Calls a machine for keel.testing, through the same Host as the library does."""
import contextlib
import contextvars
import dataclasses
from pathlib import Path
from typing import Callable, Iterator, TypeVar

from ._errors import Error, FailedError, InvalidError, Outcome, UnsupportedError, WrongVersionError
from ._hosting import Host, functions_of, reply_after, reply_of
from ._machine import Machine
from ._sqlite import SqliteStore
from ._testing_timers import TimedCommand, Timer, Timers

T = TypeVar("T")
TERM = 1


@dataclasses.dataclass
class Entry:
    """A command in the log, or a timer that fires."""
    content: bytes | Timer
    index: int
    time_ms: int
    version: int
    reply: bytes | None = None  # what a caller was told


@dataclasses.dataclass(frozen=True)
class Saved:
    """A snapshot."""
    state: bytes
    timers: tuple[Timer, ...]
    digest: int | None


class Run:
    """One machine, from the start of its replica to the next."""

    def __init__(self, machine: Machine, directory: Path) -> None:
        self._functions = functions_of(machine)
        if isinstance(machine, SqliteStore):
            raise UnsupportedError("keel.testing has no database: test a SqliteStore in a keel.Replica with one member")
        if bool(self._functions.save_piece) != bool(self._functions.load_piece):
            raise InvalidError("the machine has only one of save and load: give it both or neither")
        self.machine = machine
        self.version: int = max(self._functions.version, 1)
        self.timers = Timers()
        self._host = Host(machine, directory, None)
        self._context = contextvars.Context()  # like a real machine's thread, it lacks the caller's `decimal` settings
        self._failure: BaseException | None = None

    def check_running(self, kind: type[Error] = FailedError, outcome: Outcome = Outcome.UNKNOWN) -> None:
        if self._failure is not None:
            raise kind(f"the state machine has stopped after {self._failure!r}", outcome) from self._failure

    def check_version(self, command: bytes, version: int) -> None:
        if 0 < self._functions.max_version_needed <= version:
            return
        with _reporting("version_needed_for", InvalidError):
            needed = self._host.version_needed_for(command)
        if needed > version:
            raise WrongVersionError(f"the command needs machine version {needed}, and the cluster has {version}")

    def call(self, function: Callable[..., T], *arguments: object) -> T:
        return self._context.run(function, *arguments)

    def apply(self, entry: Entry) -> bytes:
        data, timer_id = entry.content, None
        if isinstance(data, Timer):
            timer = self.timers.first_due(entry.time_ms)
            if timer is None or (timer.id, timer.set_by) != (data.id, data.set_by):  # a replay has set other timers
                return b""
            self.timers.remove(timer.id)
            data, timer_id = timer.data, timer.id
        command = TimedCommand(data, entry.index, TERM, entry.time_ms / 1000, timer_id, entry.version)
        with _reporting("execute", FailedError, Outcome.UNKNOWN):
            try:
                return self.call(self._execute, command)
            except BaseException as raised:
                self._failure = raised
                raise

    def _execute(self, command: TimedCommand) -> bytes:
        command.begin(self.timers)
        try:
            return reply_of(self.machine.execute(command))
        except Error as error:
            return reply_after(error)
        finally:
            command.end()

    def save(self) -> Saved:
        self.check_running()
        if not self._functions.save_piece:
            raise UnsupportedError("this state machine has no snapshots: give it save and load")
        state = bytearray()
        with _reporting("save"):
            try:
                while piece := self.call(self._host.next_piece, len(state)):
                    state += piece
            finally:
                self.call(self._host.end_saving)
        return Saved(bytes(state), tuple(self.timers), self._digest())

    def load(self, saved: Saved) -> None:
        with _reporting("load"):
            if saved.state:
                self.call(self._host.take_piece, 0, saved.state)
            self.call(self._host.take_piece, len(saved.state), b"")
        self.timers = Timers(saved.timers)
        if saved.digest is not None and self._digest() not in (None, saved.digest):
            raise FailedError("the digest after load differs from the one at save: the snapshot lacks some state")

    def fingerprint(self) -> object:
        """What replicas compare; None if they could not."""
        try:
            self.check_running()
            digest = self.call(self._host.hash_of_pickle) if self._functions.loose_digest else self._digest()
            return self.save() if digest is None else (digest, tuple(self.timers))
        except Exception:
            return None

    def _digest(self) -> int | None:
        with _reporting("digest"):
            return self.call(self.machine.digest) % 2**64 if self._functions.digest else None


@contextlib.contextmanager
def _reporting(method: str, kind: type[Error] = FailedError, outcome: Outcome = Outcome.NOT_APPENDED) -> Iterator[None]:
    """Turns a machine's exception into the error that a replica gives, and keeps its traceback as the cause."""
    try:
        yield
    except KeyboardInterrupt:
        raise
    except BaseException as raised:
        raise kind(f"the machine's {method} raised {type(raised).__name__}: {raised}", outcome) from raised
