"""The state machine."""
import abc
import ctypes
from typing import Any, Callable

from . import _abi
from ._arguments import Data, as_bytes, as_number, as_seconds
from ._errors import InvalidError, check
from ._handles import kept, logger


class Command:
    """A committed command, or a timer that fires."""
    __slots__ = ("data", "timer_id", "index", "term", "time", "version", "_address")

    def __init__(self, data: bytes, index: int = 0, term: int = 0, time: float = 0, timer_id: bytes | None = None,
                 version: int = 1) -> None:
        self.data = data
        self.timer_id = timer_id  # None unless this is a timer
        self.index = index
        self.term = term
        self.time = time  # the log's, since the Unix epoch: the only clock that a machine may use
        self.version = version  # the cluster's machine version at this command; 0 for a consumer
        self._address: int | None = None  # while it is executed

    @property
    def text(self) -> str:
        """The data as UTF-8. Invalid bytes are replaced, so that no command can break a machine this way."""
        return self.data.decode(errors="replace")

    @property
    def is_timer(self) -> bool:
        return self.timer_id is not None

    def schedule(self, id: Data, time: float, data: Data = b"") -> None:
        """Sets or replaces a timer: when the log's time has reached `time`, the machine gets a command for it.

        Its errors are the same on every replica: InvalidError (an empty id), TooLargeError, OverloadedError.
        """
        name, content = as_bytes(id, "id"), as_bytes(data, "data")
        milliseconds = round(min(max(as_seconds(time, "time") * 1000, -2**62), 2**62))
        check(_abi.library().keel_command_schedule(self._executed(), name, len(name), milliseconds, content,
                                                   len(content)))

    def cancel(self, id: Data) -> bool:
        """Removes a timer. False if there is none."""
        name = as_bytes(id, "id")
        return bool(_abi.library().keel_command_cancel(self._executed(), name, len(name)))

    def _executed(self) -> int:
        if self._address is None:
            raise InvalidError("timers can be changed only while the machine executes this command")
        return self._address

    def __repr__(self) -> str:
        return f"Command({self.data!r}, index={self.index}, timer_id={self.timer_id!r})"


class Machine(abc.ABC):
    """A state in memory. Its methods and the queries of reads run one at a time, on a thread of their own."""
    machine_version = 1  # the newest that this program has

    @abc.abstractmethod
    def execute(self, command: Command) -> Data | None:
        """Applies a command and returns its reply. Both must depend only on the commands so far.

        An exception stops this machine for good, and those of the other replicas too. Answer a malformed command
        with a reply that says so.
        """

    def save(self) -> Data:
        """The whole state. Without `save` and `load`, the log grows until the disk is full."""
        raise NotImplementedError

    def load(self, state: bytes) -> None:
        """Replaces the state with what `save` has returned on any replica. Raises an exception if it is not valid."""
        raise NotImplementedError

    def answer(self, query: bytes) -> Data | None:
        """Answers `Client.read`. An exception becomes the client's error."""
        raise NotImplementedError

    def digest(self) -> int:
        """A hash of the state, of 64 bits, with which replicas compare it. `hash()` differs between processes."""
        raise NotImplementedError


def command_at(address: int) -> Command:
    given = _abi.Command.from_address(address)
    timer_id = ctypes.string_at(given.timer_id, given.timer_id_size) if given.timer_id else None
    return Command(ctypes.string_at(given.data, given.size), given.index, given.term, given.time_ms / 1000, timer_id,
                   given.version)


def _fill(buffer: int, method: str, produce: Callable[[], Any]) -> int:
    try:
        produced = produce()
        status, data = 0, b"" if produced is None else as_bytes(produced, f"the result of {method}")
    except BaseException as raised:
        status, data = 1, _describe(raised, method)
    _abi.library().keel_buffer_append(buffer, data, len(data))
    return status


def _describe(raised: BaseException, method: str) -> bytes:
    try:
        if method != "answer":  # or any client could fill the log
            logger.error("the machine's %s raised an exception", method, exc_info=raised)
        return f"{type(raised).__name__}: {raised}".encode(errors="replace")
    except BaseException:  # ctypes would ignore it, and return any status
        return type(raised).__name__.encode()


@_abi.Execute
def _execute(number: int, address: int, reply: int) -> int:
    def produce() -> Any:
        command = command_at(address)
        command._address = address
        try:
            return kept[number].execute(command)
        finally:
            command._address = None

    return _fill(reply, "execute", produce)


@_abi.Save
def _save(number: int, state: int) -> int:
    return _fill(state, "save", lambda: as_bytes(kept[number].save(), "the result of save"))


@_abi.WithBytes
def _load(number: int, state: int, size: int, reason: int) -> int:
    def produce() -> None:
        if kept[number].load(ctypes.string_at(state, size)) is False:  # as a machine in C++ says it
            raise ValueError("the snapshot is not valid")

    return _fill(reason, "load", produce)


@_abi.WithBytes
def _answer(number: int, query: int, size: int, reply: int) -> int:
    return _fill(reply, "answer", lambda: kept[number].answer(ctypes.string_at(query, size)))


@_abi.Digest
def _digest(number: int, value: Any, reason: int) -> int:
    def produce() -> None:
        value[0] = kept[number].digest()

    return _fill(reason, "digest", produce)


def functions_of(machine: Machine) -> _abi.Machine:
    """Without `user`, which is the number under which the machine is kept."""
    if not isinstance(machine, Machine):
        raise TypeError(f"the machine must be an instance of keel.Machine, not {machine!r}")
    optional = {"save": _save, "load": _load, "answer": _answer, "digest": _digest}
    own = {name: function for name, function in optional.items()
           if getattr(type(machine), name) is not getattr(Machine, name)}
    return _abi.Machine(execute=_execute, version=as_number(machine.machine_version, "machine_version", 32), **own)
