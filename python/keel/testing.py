"""Tests a state machine without a cluster: `Replica` runs it in a unit test, and `simulate` looks for its slips."""
import contextlib
import math
import shutil
import tempfile
import threading
import weakref
from pathlib import Path
from typing import TYPE_CHECKING, Callable, Iterable, Iterator, TypeVar

from . import _abi, _replica
from ._arguments import Data, as_bytes, as_milliseconds, as_number, as_seconds
from ._calls import Applied
from ._consumer import Snapshot
from ._errors import (Error, FailedError, InvalidError, NoLeaderError, Outcome, OverloadedError, StoppingError,
                      TooLargeError, UnsupportedError, WrongTermError, WrongVersionError)
from ._machine import Machine, note_use, refuse_used
from ._submitter import Submitter
from ._testing_run import TERM, Entry, Run, Saved
from ._testing_schema import ClusterSchema
from ._testing_simulate import simulate
from ._testing_timers import Timer
from ._threads import Future

__all__ = ["Replica", "simulate"]

T = TypeVar("T")
_MAX_COMMAND_BYTES = 8 << 20  # the default of max_entry_bytes
_MAX_CHAINED_TIMERS = 100_000


def _finished(value: T) -> "Future[T]":
    future: Future[T] = Future()
    future.set_result(value)
    return future


def _as_nanoseconds(seconds: float, name: str) -> int:
    if not 0 <= as_seconds(seconds, name) < math.inf:
        raise ValueError(f"invalid {name} {seconds}: expected a finite number of seconds, 0 or more")
    return round(seconds * 10**9)


def _nearest_millisecond(nanoseconds: int) -> int:
    return (nanoseconds + 500_000) // 1_000_000


def _check_term(expected_term: int | None) -> None:
    if as_number(expected_term, "expected_term") not in (0, TERM):
        raise WrongTermError(f"the current term is {TERM}, not {expected_term}")


class _Direct(Submitter):
    """Submits without the library's queues."""

    def submit(self, command: Data, *, timeout: float | None = None, expected_term: int | None = None) -> Applied:
        return self._submit(command, timeout, expected_term).result()

    async def submit_async(self, command: Data, *, timeout: float | None = None,
                           expected_term: int | None = None) -> Applied:
        return await self._submit(command, timeout, expected_term).result_async()


class _Session(_Direct, _replica.Session):
    def _submit(self, command: Data, timeout: float | None, expected_term: int | None) -> "Future[Applied]":
        self._open_handle()  # raises if the session is closed
        return self.replica._submit(command, timeout, expected_term)


class Replica(_Direct, _replica.Replica):
    """Stands in for a keel.Replica. The machine runs on the caller's thread, and time passes only in `advance`.

    `submit`, `submit_all`, `read`, `open_session`, `wait_until_ready`, their `_async` twins and `TypedMachine.on` work
    as on a real replica. Its other calls raise UnsupportedError. You may look at `machine` between calls, and need not
    close the replica. Indexes count 1, 2, 3, while a real log has Raft's own entries between the commands.
    """

    def __init__(self, machine: Machine, *, time: float = 1_700_000_000, version: int | None = None) -> None:
        """`time` is where the log's clock begins.

        `version` is the cluster's machine version, by default the machine's own. A lower one stands for a rolling
        upgrade that some members still lack.
        """
        self._time_ns = _as_nanoseconds(time, "time")
        self._index = 0
        self._version = 1
        self._saved: Saved | None = None
        self._log: list[Entry] = []  # after `_saved`
        self._lock = threading.RLock()
        self._is_in_call = False
        self._is_closed = False
        self._directory = Path(tempfile.mkdtemp(prefix="keel-testing-"))
        self._remove_directory = weakref.finalize(self, shutil.rmtree, self._directory, ignore_errors=True)
        self._boot(machine, version, None)

    @property
    def time(self) -> float:
        """The `Command.time` of the next command."""
        return self._now_ms() / 1000

    @property
    def timers(self) -> dict[bytes, float]:
        """The time of each pending timer by its id, in the order in which they fire."""
        with self._lock:
            return {timer.id: timer.time_ms / 1000 for timer in self._run.timers}

    def advance(self, seconds: float, *, fire_timers: bool = True) -> list[Applied]:
        """Lets time pass, fires each timer at its time, and returns their replies, which nobody gets in a cluster.

        With `fire_timers=False` the timers are late, as after an outage: they fire after the next command, or in the
        next `advance`. Timers that keep setting each other without a delay raise OverloadedError.
        """
        with self._calling():
            self._run.check_running()
            end = self._time_ns + _as_nanoseconds(seconds, "seconds")
            fired = self._fire_until(_nearest_millisecond(end)) if fire_timers else []
            self._time_ns = end
            return fired

    def snapshot(self) -> Snapshot:
        """Saves the state and the timers for `restart`, and drops the log."""
        with self._calling():
            self._saved, self._log = self._run.save(), []
            return Snapshot(self._index, self._saved.state)

    def restart(self, machine: Machine, *, version: int | None = None) -> None:
        """Starts again as after a kill: a new machine loads the last `snapshot`, and replays the commands after it.

        The machine may be your next release. Raises FailedError if the replay changes a reply that a caller has got, or
        if a machine of the same class and version ends in another state, as `verify` would see it. After any error the
        old machine keeps running. Sessions and the results of `TypedMachine.on` stay usable.

        As in a cluster, a typed machine that would misread the recorded schema raises InvalidError, and one that lacks
        a version that was used raises WrongVersionError.
        """
        with self._calling():
            if machine is self._machine:
                raise InvalidError("a restart needs a new machine, because this one would get each command twice")
            self._boot(machine, version, self._run)

    def _boot(self, machine: Machine, version: int | None, before: Run | None) -> None:
        run = Run(machine, self._directory)
        version = run.version if version is None else as_number(version, "version", 32)
        used = self._schema.used_version if before else 1
        if run.version < used:
            raise WrongVersionError(f"the cluster has machine version {used}, and this machine {run.version}")
        if not used <= version <= run.version:
            raise ValueError(f"invalid version {version}: expected {used} to {run.version}")
        refuse_used(machine)
        machine._keel_before_open(self._directory)
        schema = ClusterSchema(machine, version, self._schema if before else None)
        self._replay(run)
        if before is not None and (type(before.machine), before.version) == (type(machine), run.version):
            expected = before.fingerprint()
            if expected is not None and run.fingerprint() != expected:
                raise FailedError("the state or the timers differ after the restart: commands must depend only on the "
                                  "state and the command, queries must change nothing, and load must restore all state")
        note_use(machine)
        machine._keel_after_open(self._directory)
        self._run: Run = run
        self._schema: ClusterSchema = schema
        self._machine, self._version = machine, version

    def _replay(self, run: Run) -> None:
        if self._saved is not None:
            run.load(self._saved)
        for entry in self._log:
            reply = run.apply(entry)
            if entry.reply not in (None, reply):
                raise FailedError(f"the replay changes the reply to entry {entry.index} ({entry.content!r:.200}) from "
                                  f"{entry.reply!r:.200} to {reply!r:.200}")

    @contextlib.contextmanager
    def _calling(self) -> Iterator[None]:
        with self._lock:
            if self._is_in_call:
                raise InvalidError("a machine or a query must not wait for Keel")
            if self._is_closed:
                raise StoppingError("this replica is closed")
            try:
                self._is_in_call = True
                yield
            finally:
                self._is_in_call = False

    def _now_ms(self) -> int:
        return _nearest_millisecond(self._time_ns)

    def _append(self, content: bytes | Timer) -> Applied:
        self._index += 1
        self._schema.admit(content if isinstance(content, bytes) else content.data, self._index)
        entry = Entry(content, self._index, self._now_ms(), self._schema.used_version)
        self._log.append(entry)
        reply = self._run.apply(entry)
        if isinstance(content, bytes):
            entry.reply = reply
        return Applied(reply, entry.index, TERM)

    def _fire_until(self, end_ms: int) -> list[Applied]:
        fired = []
        chained, last_tick = 0, self._index  # timers that were set and have fired since the clock moved, at that index
        while (timer := self._run.timers.first_due(end_ms)) is not None:
            if timer.time_ms > self._now_ms():
                self._time_ns = timer.time_ms * 1_000_000
                chained, last_tick = 0, self._index
            chained += timer.set_by > last_tick
            if chained > _MAX_CHAINED_TIMERS:
                raise OverloadedError(f"{_MAX_CHAINED_TIMERS} timers have set each other while no time has passed: "
                                      f"schedule {timer.id!r:.100} for later than command.time")
            fired.append(self._append(timer))
        return fired

    def _execute(self, command: bytes) -> Applied:
        if len(command) > _MAX_COMMAND_BYTES:
            raise TooLargeError(f"the command has {len(command)} bytes; max_entry_bytes is {_MAX_COMMAND_BYTES}")
        self._run.check_running(NoLeaderError, Outcome.NOT_APPENDED)
        self._run.check_version(command, self._version)
        applied = self._append(command)
        with contextlib.suppress(FailedError):  # this command has succeeded, so the next call reports a timer's failure
            self._fire_until(self._now_ms())
        return applied

    def _submit(self, command: Data, timeout: float | None, expected_term: int | None) -> "Future[Applied]":
        as_milliseconds(timeout, "timeout")  # refuses what a real replica refuses
        with self._calling():
            _check_term(expected_term)
            return _finished(self._execute(as_bytes(command, "command")))

    def _submit_all(self, commands: Iterable[Data], timeout: float | None,
                    expected_term: int | None) -> "Future[list[Applied | Error]]":
        as_milliseconds(timeout, "timeout")
        given = _replica.as_commands(commands)
        outcomes: list[Applied | Error] = []
        with self._calling():
            for command in given:
                try:
                    _check_term(expected_term)
                    outcomes.append(self._execute(command))
                except Error as error:
                    outcomes.append(error)
        return _finished(outcomes)

    def _read(self, query: Callable[[], T], options: _abi.CallOptions) -> "Future[T]":
        read = _replica.Read(query)
        with self._calling():
            self._run.check_running()
            self._run.call(read.run)
        return _finished(read(0))

    def _wait_until_ready(self, timeout: float | None) -> "Future[int]":
        return self._read(lambda: self._index, _abi.CallOptions())

    def _open_session(self, timeout: float | None) -> "Future[_replica.Session]":
        with self._calling():
            return _finished(_Session(self, 0))

    def _close(self) -> None:
        self._is_closed = True
        self._remove_directory()

    if not TYPE_CHECKING:  # to type checkers, it is an attribute of the base class
        @property
        def _handle(self):
            """Every other call of a real replica begins here."""
            raise UnsupportedError("keel.testing runs only a machine: for this call, open a keel.Replica")
