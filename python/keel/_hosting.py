"""The functions through which the library calls a machine."""
import contextlib
import functools
import inspect
import io
import struct
import tempfile
import time
from typing import IO, Any, Callable, Iterator

from . import _abi, _pickles
from ._arguments import Data, File, as_bytes, as_number
from ._errors import Error, InvalidError
from ._faults import is_local_fault
from ._handles import kept, logger
from ._machine import Command, Machine, command_at, note_use
from ._metrics import Metrics
from ._sqlite import Rollback, SqliteStore

_RUN = struct.Struct("PNNPN")  # keel_run
_COMMAND = struct.Struct("PNPNQQqQ")  # keel_command, without `internal`
_SIZE = struct.Struct("Q")
_SLICE = 0.01  # seconds of work, after which the library hears of the progress
_PIECE = 1 << 18  # bytes of a snapshot that are passed together
_UNSUPPORTED = 24
_LAZY = (inspect.iscoroutinefunction, inspect.isgeneratorfunction, inspect.isasyncgenfunction)


class Host:
    """A machine, and what is in progress for it. Used on the machine's thread."""

    def __init__(self, machine: Machine | None, directory: File, metrics: Callable[[Metrics], object] | None) -> None:
        if machine is not None:  # otherwise the library has no function that uses it
            self.machine = machine
        self.metrics = metrics
        self._directory = directory
        self._saving: Iterator[Data] = iter(())
        self._loading: IO[bytes] | None = None
        self._has_warned = False
        self._is_used = False

    def machine_to_change(self) -> Machine:
        if not self._is_used:
            self._is_used = True
            note_use(self.machine)
        return self.machine

    def next_piece(self, offset: int) -> bytes:
        if offset == 0:
            self._saving = (iter(self.machine.save_stream()) if _has(self.machine, "save_stream")
                            else self.machine._keel_save_in_pieces() or self._slices())
        parts, size, end = [], 0, time.monotonic() + _SLICE
        for part in self._saving:
            parts.append(as_bytes(part, "a piece from save_stream"))
            size += len(parts[-1])
            if size >= _PIECE or (size and time.monotonic() > end):
                break
        return b"".join(parts)

    def _slices(self) -> Iterator[Data]:
        """A copy of the whole state would double its memory, and hold up the machine for seconds per GiB."""
        state = as_bytes(self.machine.save(), "the result of save")
        return (state[begin:begin + _PIECE] for begin in range(0, len(state), _PIECE))

    def end_saving(self) -> None:
        saving, self._saving = self._saving, iter(())
        if hasattr(saving, "close"):
            saving.close()

    def take_piece(self, offset: int, piece: bytes) -> None:
        """The library pushes pieces, and `load_stream` pulls them, so for that they wait in a file without a name."""
        is_streamed = _has(self.machine_to_change(), "load_stream")
        if offset == 0 or self._loading is None:
            self.end_loading()
            self._loading = tempfile.TemporaryFile(dir=self._directory) if is_streamed else io.BytesIO()
        if piece:
            self._loading.write(piece)
            return
        with self._loading as stream:
            stream.seek(0)
            load: Any = self.machine.load_stream if is_streamed else self.machine.load
            if load(stream.getvalue() if isinstance(stream, io.BytesIO) else stream) is False:  # as C++ says it
                raise ValueError("the snapshot is not valid")

    def end_loading(self) -> None:
        if self._loading is not None:
            with contextlib.suppress(OSError):  # nobody needs what it cannot write
                self._loading.close()

    def version_needed_for(self, command: bytes) -> int:
        """Unlike the other methods, this one runs on the thread for versions."""
        needed = self.machine.version_needed_for(command)
        if needed is None:
            raise TypeError("version_needed_for must return int, not None")
        return as_number(needed, "the result of version_needed_for")

    def hash_of_pickle(self) -> int | None:
        """None if the state is not a pickle."""
        state = as_bytes(self.machine.save(), "the result of save")
        try:
            return _pickles.hash_of(state)
        except _pickles.NotComparable as why:
            if not self._has_warned:
                logger.warning("this replica's state is not compared with the others, because %s: give the machine a "
                               "`digest`", why)
            self._has_warned = True
            raise


def _has(machine: Machine, method: str) -> bool:
    return getattr(type(machine), method) is not getattr(Machine, method)


def _append(buffer: int, data: bytes) -> None:
    if len(data) <= 4 * _PIECE:
        _abi.with_gil("buffer_append")(buffer, data, len(data))
    else:
        _abi.library().keel_buffer_append(buffer, data, len(data))


def _fill(buffer: int, method: str, produce: Callable[[], Any], is_logged: bool = True) -> int:
    try:
        produced = produce()
        status, data = 0, b"" if produced is None else as_bytes(produced, f"the result of {method}")
    except BaseException as raised:
        status, data = 1, _describe(raised, method, is_logged)
    _append(buffer, data)
    return status


def _describe(raised: BaseException, method: str, is_logged: bool = True) -> bytes:
    try:
        if is_logged:
            logger.error("the machine's %s raised an exception", method, exc_info=raised)
        return f"{type(raised).__name__}: {raised}".encode(errors="replace")
    except BaseException:  # ctypes would ignore it, and return any status
        return type(raised).__name__.encode()


def reply_of(result: Data | None) -> bytes:
    """Text from JSON may have half a surrogate pair, which must not stop every replica."""
    if isinstance(result, str):
        return result.encode(errors="backslashreplace")
    return b"" if result is None else as_bytes(result, "the result of execute")


def reply_after(error: Error) -> bytes:
    """Raises the error of `execute` again, unless every replica gets it, so that they stay equal."""
    if not error._refuses_timer:
        raise error
    return _describe(error, "execute")


def _replies_to(address: int, execute: Callable[[Command], Data | None]) -> bytes:
    """Executes the commands of a keel_run. This loop is most of what a command costs in Python."""
    first, stride, count, data_address, data_size = _RUN.unpack_from(_abi.memory_at(address))
    records, data = _abi.memory_at(first)[:count * stride], _abi.memory_at(data_address)[:data_size]
    unpack, pack, now = _COMMAND.unpack_from, _SIZE.pack, time.monotonic
    replies: list[bytes] = []
    begin, deadline = 0, now() + _SLICE
    for offset in range(0, count * stride, stride):
        _, size, timer, timer_size, index, term, time_ms, version = unpack(records, offset)
        timer_id = _abi.bytes_at(timer, timer_size) if timer else None
        command = Command(data[begin:begin + size], index, term, time_ms / 1000, timer_id, version)
        begin += size
        command._address = first + offset
        try:
            reply = execute(command)
        except Error as error:
            reply = reply_after(error)
        finally:
            command._address = None
        if type(reply) is not bytes:
            reply = reply_of(reply)
        replies += pack(len(reply)), reply
        if now() > deadline:
            break
    return b"".join(replies)


@_abi.Execute
def _execute_run(number: int, address: int, replies: int) -> int:
    try:
        status, data = 0, _replies_to(address, kept[number].machine_to_change().execute)
    except BaseException as raised:
        status, data = 1, _describe(raised, "execute")
    _append(replies, data)
    return status


@_abi.Execute
def _execute_in_database(number: int, address: int, reply: int) -> int:
    command = None
    try:
        command = command_at(address)
        command._address = address
        produced = kept[number].machine.execute(command)
        status, data = 0, reply_of(produced)
    except Rollback as rollback:
        status, data = 1, rollback.reply
    except BaseException as raised:
        if is_local_fault(raised):  # other replicas may succeed, so this one must stop, as it does after this append
            _describe(raised, "execute")
            return int(_abi.library().keel_buffer_append(reply, None, 1))
        status, data = 1, _describe(raised, "execute", is_logged=not isinstance(raised, Error))
        if not isinstance(raised, Error):  # sessions store replies, and the text may have an address or a set's order
            data = type(raised).__name__.encode()
    finally:
        if command is not None:
            command._address = None
    _append(reply, data)
    return status


@_abi.SavePiece
def _save_piece(number: int, offset: int, piece: int) -> int:
    return _fill(piece, "save", lambda: kept[number].next_piece(offset))


@_abi.Ended
def _save_end(number: int) -> None:
    try:
        kept[number].end_saving()
    except BaseException as raised:
        _describe(raised, "save_stream")


@_abi.LoadPiece
def _load_piece(number: int, offset: int, piece: int, size: int, reason: int) -> int:
    return _fill(reason, "load", lambda: kept[number].take_piece(offset, _abi.bytes_at(piece, size)))


@_abi.WithBytes
def _use_schema(number: int, recorded: int, size: int, reason: int) -> int:
    return _fill(reason, "use_schema", lambda: kept[number].machine._keel_use_schema(_abi.bytes_at(recorded, size)))


@_abi.WithBytes
def _answer(number: int, query: int, size: int, reply: int) -> int:
    # Not logged, or any client could fill the log.
    return _fill(reply, "answer", lambda: kept[number].machine.answer(_abi.bytes_at(query, size)), is_logged=False)


@_abi.VersionNeeded
def _version_needed_for(number: int, command: int, size: int, version: Any, reason: int) -> int:
    def produce() -> None:
        version[0] = kept[number].version_needed_for(_abi.bytes_at(command, size))

    return _fill(reason, "version_needed_for", produce, is_logged=False)


@_abi.Digest
def _digest(number: int, value: Any, reason: int) -> int:
    def produce() -> None:
        value[0] = kept[number].machine.digest()

    return _fill(reason, "digest", produce)


@_abi.Digest
def _digest_of_pickle(number: int, value: Any, reason: int) -> int:
    found: list[int | None] = []
    if _fill(reason, "save", lambda: found.append(kept[number].hash_of_pickle()), is_logged=False):
        return 1
    if found[0] is None:
        return _UNSUPPORTED
    value[0] = found[0]
    return 0


@_abi.Collect
def collect_metrics(number: int, address: int) -> None:
    metrics = Metrics(address)
    try:
        kept[number].metrics(metrics)
    except BaseException:
        logger.exception("the function in `metrics` raised an exception")
    finally:
        metrics._address = None


@_abi.Ended
def release_host(number: int) -> None:
    kept.pop(number).end_loading()


def functions_of(machine: Machine | None) -> _abi.Machine:
    """Without `user`, which is the number under which the machine's Host is kept."""
    if not isinstance(machine, Machine):
        raise TypeError(f"the machine must be an instance of keel.Machine, not {machine!r}")
    for name in ("execute", "load", "load_stream"):
        method = getattr(machine, name)
        if any(is_lazy(method) for is_lazy in _LAZY):
            raise TypeError(f"the machine's {name} must not be `async` or have `yield`: its body would never run")
    has = functools.partial(_has, machine)
    functions: dict[str, Any] = {"version": as_number(machine.machine_version, "machine_version", 32),
                                 "records_results": type(machine).records_results is True}
    if has("answer"):
        functions.update(answer=_answer)
    schema, has_versions = machine._keel_describe()
    if schema is not None:
        functions.update(schema=schema, use_schema=_use_schema)
    if has("version_needed_for") and not has_versions:
        functions.update(version_needed_for=_version_needed_for,
                         max_version_needed=as_number(machine.max_version_needed, "max_version_needed", 32))
    if isinstance(machine, SqliteStore):
        if unused := [method for method in ("save", "load", "save_stream", "load_stream", "digest") if has(method)]:
            raise InvalidError(f"Keel saves, loads and compares a SqliteStore itself: remove {', '.join(unused)}")
        return _abi.Machine(execute=_execute_in_database, **functions)
    if has("save") or has("save_stream"):
        functions.update(save_piece=_save_piece, save_end=_save_end)
    if has("load") or has("load_stream"):
        functions.update(load_piece=_load_piece)
    if has("digest"):
        functions.update(digest=_digest)
    elif has("save") and not has("save_stream") and _pickles.may_be_used_by(type(machine).save):
        functions.update(loose_digest=_digest_of_pickle)
    return _abi.Machine(execute_run=_execute_run, keeps_whole_log=machine.keeps_whole_log is True, **functions)
