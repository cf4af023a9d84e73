"""Runs the calls that reach a TypedMachine."""
import logging
import threading
from pathlib import Path
from typing import Any, Callable, TypeVar

from . import _abi
from ._arguments import Data
from ._errors import InvalidError, WrongVersionError
from ._faults import is_local_fault
from ._machine import Command
from ._typed_decoding import Reader, UnknownName
from ._typed_description import Line
from ._typed_encoding import ANY_VERSION, OverBudget, querying
from ._typed_late import LateParts
from ._typed_messages import (MALFORMED, TOO_NEW, UNHANDLED, UNKNOWN, Declaration, Signature, begin_call, failure,
                              is_worded_by_python, name_of, version_of)
from ._typed_recorded import EarlierReader, Recorded, View
from ._typed_schema import Schema
from ._typed_sight import may_reach
from ._typed_state import State

T = TypeVar("T")
_TRIAL_BUDGET = 20_000  # items; a larger state is tried only by its snapshots
_CRASH = "keel: the command has crashed"  # BatchResults::crash, by which a node tells a bad release from a fix
_logger = logging.getLogger("keel")


def _is_power_of_two(count: int) -> bool:
    return count & (count - 1) == 0


def _as_query(function: Callable[..., T], /, *args: Any, **kwargs: Any) -> T:
    before, querying.is_active = querying.is_active, True
    try:
        return function(*args, **kwargs)
    finally:
        querying.is_active = before


class Runner:
    """It is also the Place of a method that is looked up on the machine."""

    def __init__(self, machine: object, schema: Schema) -> None:
        self.state: State | None = None  # None during __init__, and for a machine that saves itself
        self.is_initialized = False
        self.description: list[Line] = []  # these two are set when a replica opens
        self.directory: Path | None = None
        self.late = LateParts(schema.catalog.records)
        self._recorded: Recorded | None = None
        self._needs_all_timers = False
        self._machine = machine
        self._schema = schema
        self._command: Command | None = None
        self._thread: int | None = None  # that executes it
        self._runs = dict.fromkeys(schema.signatures, 0)
        self._problems: dict[tuple[str, str], int] = {}  # how often, by method and kind

    @property
    def is_executing(self) -> bool:
        return self._thread == threading.get_ident()

    @property
    def command(self) -> Command:
        if self._command is None or not self.is_executing:
            raise InvalidError("self.command exists only while a command runs; a query has no time and no index")
        return self._command

    def use_schema(self, text: bytes) -> None:
        recorded = Recorded(text, self.description, self._schema)
        self._recorded = recorded if text and recorded.complete_at else None
        self.late.follow(recorded.late)
        # A timer that is set with plain bytes may have those of a client, which must not stop the replica.
        self._needs_all_timers = (bool(text) and all(line.kind != "exception" for line in self.description)
                                  and not may_reach("schedule", self._schema.signatures, self._schema.bases))

    def execute(self, command: Command) -> bytes:
        self._command, self._thread = command, threading.get_ident()
        self.late.index = command.index
        try:
            view, recorded = None, self._recorded
            # A timer has the bytes that this release gives it, also in a replay.
            if (recorded and (command.index < recorded.complete_at or command.version > recorded.complete_version)
                    and command.timer_id is None):
                view = recorded.view_for(command.data, command.index, command.version)
            return self._run(command.data, command.version or ANY_VERSION, True, view)
        finally:
            self._command = self._thread = None

    def answer(self, query: bytes) -> bytes:
        return _as_query(self._run, query, ANY_VERSION, is_command=False)

    def _run(self, call: bytes, version: int, is_command: bool, view: View | None = None) -> bytes:
        records = self._schema.catalog.records
        reader = EarlierReader(call, records, view) if view else Reader(call, records)
        signature = None
        try:
            name = begin_call(reader)
            if reader.version > version:
                return failure(TOO_NEW, "")
            signature = self._schema.signatures.get(name)
            if (signature is None or signature.declaration.is_command != is_command
                    or signature.declaration.since > reader.version or view and view.lacks(f"{name}()")):
                if is_command:
                    self._stop_if_timer(f"unknown command {name!r:.100}")
                    self._report(logging.WARNING, "", "unknown", f"unknown command {name!r:.100}")
                return failure(UNKNOWN, name)
            args, kwargs = signature.decode_arguments(reader)
        except Exception as problem:  # a user's __hash__ or default may raise anything
            if is_local_fault(problem):
                raise
            if not is_command:
                return failure(MALFORMED, reader.field, str(problem))
            if isinstance(problem, UnknownName):
                self._stop_if_timer(str(problem))
            name = signature.name if signature else ""
            self._report(logging.WARNING, name, "malformed", f"malformed command {name!r}: {str(problem)!r:.300}")
            return failure(MALFORMED, reader.field)
        if self.late.complete_at and is_command and self.command.index < self.late.complete_at:
            signature = self.late.signature(signature)
        reply = self._invoke(signature, args, kwargs, version)
        if is_command:
            self._runs[name] += 1
            if _is_power_of_two(self._runs[name]):
                self._try_saving(name)
        return reply

    def _stop_if_timer(self, problem: str) -> None:
        """A snapshot can bring the timer of another release. ImportError counts as a fault of this replica alone."""
        if self._needs_all_timers and self.command.is_timer:
            if self.command._address and _abi.with_gil("command_report_unreadable")(self.command._address):
                return
            raise ImportError(f"cannot read the timer at index {self.command.index} ({problem}): start the release "
                              "that has set it, or list what is gone in schema_exceptions")

    def _invoke(self, signature: Signature, args: tuple[Any, ...], kwargs: dict[str, Any], version: int) -> bytes:
        declaration = signature.declaration
        try:
            try:
                result = declaration.function(self._machine, *args, **kwargs)
            except declaration.raises as refusal:
                if declaration.is_command and is_local_fault(refusal) and type(refusal) not in declaration.raises:
                    raise
                with_text = not (declaration.is_command and is_worded_by_python(refusal))
                if not with_text:
                    kind = name_of(type(refusal))
                    self._report(logging.WARNING, signature.name, kind, f"{signature.name} raised {refusal!r:.300}")
                if declaration.is_command:  # a later release may reword the text
                    self.command.record_result(name_of(type(refusal)))
                return signature.encode_refusal(refusal, with_text, version)
            return signature.encode_result(result, version)
        except Exception as raised:
            if declaration.is_command and is_local_fault(raised):
                raise
            kind = name_of(type(raised))
            self._report(logging.ERROR, signature.name, kind, f"{signature.name} raised an undeclared {kind}", raised)
            if not declaration.is_command:
                return failure(UNHANDLED, kind, str(raised))
            self.command.record_result(_CRASH)
            return failure(UNHANDLED, kind)

    def _try_saving(self, name: str) -> None:
        """The first snapshot may be weeks away, and whoever wrote the command should know before that."""
        try:
            if self.state is not None:
                self.state.try_snapshot(_TRIAL_BUDGET)
        except OverBudget:
            pass
        except Exception as problem:
            self._report(logging.ERROR, name, "unsaved", f"after {name}, the state cannot be saved, so commands will "
                         f"be refused once the log is long: {problem}")

    def _report(self, level: int, name: str, kind: str, text: str, raised: Exception | None = None) -> None:
        """Only the 1st, 2nd, 4th and so on of a kind, or any client could fill the log."""
        count = self._problems[name, kind] = self._problems.get((name, kind), 0) + 1
        if _is_power_of_two(count):
            times = f" ({count} times so far)" if count > 1 else ""
            _logger.log(level, "%s: %s%s", self._schema.name, text, times, exc_info=raised)

    def call(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        if self.is_executing or not self.is_initialized:
            return declaration.function(self._machine, *args, **kwargs)
        if declaration.is_command and querying.is_active:
            raise InvalidError(f"a query must not change the state, so it cannot call {declaration.function.__name__}")
        if declaration.is_command:
            self._schema.refuse_call(declaration)
        return _as_query(declaration.function, self._machine, *args, **kwargs)

    async def call_async(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        self._schema.refuse_call(declaration)

    def schedule(self, id: Data, time: float, declaration: Declaration, call: bytes) -> None:
        command = self.command
        if not declaration.is_command:
            raise TypeError(f"a timer needs a command, and {declaration.function.__name__} is a query")
        if version_of(call) > (command.version or ANY_VERSION):
            raise WrongVersionError(f"this timer needs machine version {version_of(call)}, and the cluster has "
                                    f"{command.version}: look at self.command.version first")
        command.schedule(id, time, call)

    def encode(self, declaration: Declaration, args: tuple[Any, ...], kwargs: dict[str, Any]) -> bytes:
        if self.is_executing and self.command.index < self.late.complete_at:
            return self.late.signature(self._schema.signature_of(declaration)).encode_call(args, kwargs)
        return self._schema.encode(declaration, args, kwargs)

    def decode(self, declaration: Declaration, reply: bytes) -> Any:
        return self._schema.decode(declaration, reply)
