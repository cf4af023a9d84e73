"""The state machine."""
import abc
import weakref
from pathlib import Path
from typing import IO, Iterable, Iterator

from . import _abi
from ._arguments import Data, as_bytes, as_seconds
from ._errors import Error, FailedError, InvalidError, check


class InvalidTimerError(InvalidError, ValueError):
    _refuses_timer = True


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

        Its errors are the same on every replica: InvalidError (an empty id, NaN), TooLargeError, OverloadedError. If
        `execute` does not catch one, only this command ends there, and the error's class and text are its reply.
        """
        try:
            name, content = as_bytes(id, "id"), as_bytes(data, "data")
            milliseconds = round(min(max(as_seconds(time, "time") * 1000, -2**62), 2**62))
        except (ValueError, OverflowError):  # JSON from any client can cause these
            raise InvalidTimerError("a timer needs a time that is a float but not NaN, and valid Unicode") from None
        address = self._executed()
        try:
            self._set_timer(address, name, milliseconds, content)
        except Error as error:
            error._refuses_timer = not isinstance(error, FailedError)  # such as a lack of memory
            raise

    def cancel(self, id: Data) -> bool:
        """Removes a timer. False if there is none."""
        try:
            name = as_bytes(id, "id")
        except UnicodeEncodeError:  # `schedule` refuses such an id
            return False
        return self._remove_timer(self._executed(), name)

    def _set_timer(self, address: int, id: bytes, time_ms: int, data: bytes) -> None:
        check(_abi.with_gil("command_schedule")(address, id, len(id), time_ms, data, len(data)))

    def _remove_timer(self, address: int, id: bytes) -> bool:
        return bool(_abi.with_gil("command_cancel")(address, id, len(id)))

    def record_result(self, result: Data) -> None:
        """With `Machine.records_results`: compares this in place of the reply. Only the first call counts."""
        content = as_bytes(result, "result")
        if self._address:  # only a real replica has a record
            check(_abi.with_gil("command_record_result")(self._address, content, len(content)))

    def _executed(self) -> int:
        if self._address is None:
            raise InvalidError("timers can be changed only while the machine executes this command")
        return self._address

    def __repr__(self) -> str:
        return f"Command({self.data!r}, index={self.index}, timer_id={self.timer_id!r})"


class Machine(abc.ABC):
    """A state in memory. Its methods and the queries of reads run one at a time, on one thread of their own."""
    machine_version = 1  # the newest that this program has
    max_version_needed: int | None = None  # from `version_needed_for`, which is not called once the cluster has it
    records_results = False  # True in a class whose replicas give equal replies: no release may change past ones then
    keeps_whole_log = False  # True in a class that has no `save` and `load` on purpose: its log grows forever

    @abc.abstractmethod
    def execute(self, command: Command) -> Data | None:
        """Applies a command and returns its reply. Both must depend only on the commands so far.

        An exception stops this machine for good, and those of the other replicas too. Answer a malformed command
        with a reply that says so.
        """

    def save(self) -> Data:
        """The whole state. A Replica refuses a machine without `save` and `load`, unless it sets `keeps_whole_log`."""
        raise NotImplementedError

    def load(self, state: bytes) -> None:
        """Replaces the state with what `save` has returned on any replica. Raises an exception if it is not valid."""
        raise NotImplementedError

    def save_stream(self) -> Iterable[Data]:
        """Replaces `save`, for a state that is too large to copy: the bytes of the state, in pieces of any size.

        Commands run between the pieces, and must not show in them. So before the first `yield`, take a shallow copy,
        or whatever else keeps the state as it is then.
        """
        raise NotImplementedError

    def load_stream(self, stream: IO[bytes]) -> None:
        """Replaces `load`. `stream` is a temporary file in the replica's directory."""
        raise NotImplementedError

    def version_needed_for(self, data: bytes) -> int:
        """The lowest `machine_version` that understands this command, which may be any bytes.

        While the cluster's version is lower, the command raises WrongVersionError and is not appended. This method
        runs on another thread than the others, and the replica waits for it: it must be quick, and not use the state.
        """
        return 1

    def answer(self, query: bytes) -> Data | None:
        """Answers `Client.read`. An exception becomes the client's error."""
        raise NotImplementedError

    def digest(self) -> int:
        """A hash of the state, of 64 bits, with which replicas compare it. `hash()` differs between processes."""
        raise NotImplementedError

    def _keel_save_in_pieces(self) -> Iterator[bytes] | None:
        """The bytes of `save` in the manner of `save_stream`, if Keel itself has defined `save`."""
        return None

    def _keel_before_open(self, directory: Path) -> None:
        """Called by Replica, which does not open if this raises an exception."""

    def _keel_after_open(self, directory: Path) -> None:
        """Called by Replica once it has opened."""

    def _keel_describe(self) -> tuple[bytes | None, bool]:
        """keel_machine::schema, and whether that replaces `version_needed_for`."""
        return None, False


_used: "weakref.WeakValueDictionary[int, Machine]" = weakref.WeakValueDictionary()  # by id; a `save` may pickle `vars`


def note_use(machine: Machine) -> None:
    """Call this before a state in memory gets a command or a snapshot."""
    _used[id(machine)] = machine


def refuse_used(machine: Machine, is_serving: bool = False) -> None:
    if is_serving or id(machine) in _used:
        raise InvalidError(f"another replica has run this {type(machine).__name__}, so it would get each command "
                           "twice: make a new object")


def command_at(address: int) -> Command:
    given = _abi.Command.from_address(address)
    timer_id = _abi.bytes_at(given.timer_id, given.timer_id_size) if given.timer_id else None
    return Command(_abi.bytes_at(given.data, given.size), given.index, given.term, given.time_ms / 1000, timer_id,
                   given.version)
