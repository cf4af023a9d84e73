"""Following the log."""
import collections
import contextlib
import dataclasses
import threading
import time
from typing import Iterator, NamedTuple

from . import _abi
from ._calls import begin, wait, wait_async
from ._errors import ConflictError, StoppingError
from ._handles import Handle
from ._machine import Command, command_at
from ._submitter import Closing
from ._threads import Future

DEFAULT_WAIT = 10.0
LONGEST_POLL = 0.25  # of one call of the library, which a cancellation cannot end: the next call waits for it


@dataclasses.dataclass(frozen=True)
class Snapshot:
    """What `Machine.save` has returned after the command at `index`."""
    index: int
    data: bytes


class History(NamedTuple):
    """Identifies one sequence of commands, which begins when a cluster is founded, restored or recovered."""
    number: int  # 0: not known
    rank: int  # higher in a newer history


class Consumer(Closing):
    """The commands and timers that the machine has executed: in order, each once, without gaps.

    Iterate over it with `for` or `async for`, which end when you close it, and raise StoppingError when its replica
    or client closes. An error, Ctrl-C or a cancellation loses no command. One thread or task may wait at a time;
    another gets ConflictError. Any may close it, which ends that wait; a name stays in force.
    """

    def __init__(self, owner: object, handle: Handle, longest_wait: float) -> None:
        """Only for `follow`."""
        self._owner = owner  # keeps it from the garbage collector
        self._handle = handle
        self._longest_wait = longest_wait
        self._is_closed = False
        self._busy = threading.Lock()
        self._pending: Future[None] | None = None  # may outlast its caller, so its result goes into the fields below
        self._commands: collections.deque[Command] = collections.deque()
        self._pieces = bytearray()
        self._snapshot: Snapshot | None = None
        self._position: int = _abi.library().keel_consumer_position(handle)  # after `_commands`
        self._history = self._current_history()

    @property
    def position(self) -> int:
        """The index after the commands that you have got. Follow from there after a restart."""
        position = self._position  # first: a batch that arrives moves it after its commands are here
        try:
            return self._commands[0].index
        except IndexError:
            return position

    @property
    def history(self) -> History:
        """The history that `position` belongs to. Store both, and pass both to `follow`."""
        return self._history

    def next(self) -> list[Command]:
        """The next commands; none after `wait`. With a name, it also says that you no longer need the earlier ones.

        CompactedError: the log begins at its `first_available`. Follow from there, or use `read_snapshot`.
        """
        with self._alone():
            for _ in self._polls():
                wait(self._fetch, "next")
            return [self._commands.popleft() for _ in range(len(self._commands))]

    async def next_async(self) -> list[Command]:
        with self._alone():
            for _ in self._polls():
                await wait_async(self._fetch, "next")
            return [self._commands.popleft() for _ in range(len(self._commands))]

    def read_snapshot(self) -> Snapshot:
        """A recent snapshot. The consumer then goes on with the command after it."""
        with self._alone():
            while self._snapshot is None:
                wait(self._fetch, "read_snapshot")
            return self._take(self._snapshot)

    async def read_snapshot_async(self) -> Snapshot:
        with self._alone():
            while self._snapshot is None:
                await wait_async(self._fetch, "read_snapshot")
            return self._take(self._snapshot)

    def release(self) -> None:
        """Lets the cluster forget the consumer's name, and keep nothing for it."""
        with self._alone():
            wait(self._earlier_call)
            wait(self._fetch, "release")

    async def release_async(self) -> None:
        with self._alone():
            await wait_async(self._earlier_call)
            await wait_async(self._fetch, "release")

    def _close(self) -> None:
        self._is_closed = True
        if not self._handle.is_inherited():
            _abi.library().keel_consumer_close(self._handle)

    def __iter__(self) -> "Consumer":
        return self

    def __next__(self) -> Command:
        with self._unless_closed(), self._alone():
            while not self._commands:
                wait(self._fetch, "next")
            return self._commands.popleft()
        raise StopIteration

    def __aiter__(self) -> "Consumer":
        return self

    async def __anext__(self) -> Command:
        with self._unless_closed(), self._alone():
            while not self._commands:
                await wait_async(self._fetch, "next")
            return self._commands.popleft()
        raise StopAsyncIteration

    @contextlib.contextmanager
    def _unless_closed(self) -> Iterator[None]:
        try:
            yield
        except StoppingError:
            if not self._is_closed:
                raise

    @contextlib.contextmanager
    def _alone(self) -> Iterator[None]:
        self._handle.usable()  # in the child of a fork, the parent's pending call would never end
        if not self._busy.acquire(blocking=False):
            raise ConflictError("another thread or task is using this consumer")
        try:
            if self._is_closed:
                raise StoppingError("this consumer is closed")
            yield
        finally:
            self._busy.release()

    def _polls(self) -> Iterator[None]:
        """Goes on until there are commands, or `wait` has passed."""
        end = time.monotonic() + self._longest_wait
        while not self._commands:
            yield
            if time.monotonic() >= end:
                return

    def _earlier_call(self) -> "Future[None]":
        """Completes when no call is pending."""
        ended: Future[None] = Future()
        if self._pending is None:
            ended.set_result(None)
        else:
            self._pending.add_done_callback(lambda _: ended.set_result(None))
        return ended

    def _fetch(self, function: str) -> "Future[None]":
        """Begins a call, unless one whose caller has gone is still pending."""
        if self._pending is not None and (not self._pending.done() or self._has_result_of(function)):
            return self._pending
        if function == "next" and self._snapshot is not None:
            raise ConflictError("an interrupted read_snapshot has finished, and commands go on after it: call it again")
        store = {"next": self._store_batch, "read_snapshot": self._store_piece}.get(function, lambda _: None)
        self._pending = begin(self, store, f"consumer_{function}", self._handle)
        return self._pending

    def _has_result_of(self, function: str) -> bool:
        """It may have arrived since the caller looked, and another call would give it up."""
        return bool({"next": self._commands, "read_snapshot": self._snapshot}.get(function))

    def _store_batch(self, address: int) -> None:
        batch = _abi.Batch.from_address(address)
        self._commands.extend([command_at(each) for each in batch.commands[:batch.count]])
        self._position = _abi.library().keel_consumer_position(self._handle)
        self._history = self._current_history()

    def _current_history(self) -> History:
        history = _abi.library().keel_consumer_history(self._handle)
        return History(history.number, history.rank)

    def _store_piece(self, address: int) -> None:
        piece = _abi.Result.from_address(address)
        self._pieces[piece.offset:] = _abi.bytes_at(piece.data, piece.size)
        if piece.is_last:
            self._snapshot = Snapshot(piece.index, bytes(self._pieces))
            self._pieces.clear()

    def _take(self, snapshot: Snapshot) -> Snapshot:
        self._snapshot = None
        self._commands.clear()
        self._position = snapshot.index + 1
        self._history = self._current_history()
        return snapshot
