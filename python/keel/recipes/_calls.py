"""The calls of keel/recipes.h, for threads and for coroutines."""
import contextlib
import weakref
from typing import Any, Callable, Generic, TypeVar

from .._abi import NONE, bytes_at
from .._arguments import Data, as_bytes, as_milliseconds, as_text
from .._calls import begin_with, check_may_wait
from .._errors import Error, check
from .._handles import Handle
from .._threads import Future
from ._abi import Options, Result, functions

T = TypeVar("T")


class Connection:
    """The keel_recipes of a replica or client."""

    def __init__(self, kind: str, owners_handle: Callable[[], Handle]) -> None:
        """`owners_handle` is a method of the owner, which this object must not keep from the garbage collector."""
        self._open_recipes = functions()[f"{kind}_recipes"]
        self._owners_handle = weakref.WeakMethod(owners_handle)
        self._handle = self._open()
        self.tokens: dict[int, object] = {}  # from `acquire`, so that the garbage collector does not release them

    @property
    def handle(self) -> Handle:
        """Each process has its own, so the child of a fork shares no lock or pending call with its parent."""
        return self._handle.for_this_process(self._open)

    def _open(self) -> Handle:
        handle, owners_handle = Handle("recipes"), self._owners_handle()
        assert owners_handle is not None  # each Named keeps the owner
        check(self._open_recipes(owners_handle(), handle.output))
        return handle


class Stop:
    """Cancels calls."""

    def __init__(self) -> None:
        self.handle = Handle("stop", functions()["stop_new"]())

    def request(self) -> None:
        if not self.handle.is_inherited():
            functions()["stop_request"](self.handle)


class Call(Generic[T]):
    """A call that begins when you wait for it. If you are interrupted, it stops, and `undo` gets what it has got."""

    def __init__(self, start: Callable[[Callable[[Result], T]], "Future[T]"], convert: Callable[[Result], T],
                 stop: Stop | None = None, undo: Callable[[T], object] | None = None) -> None:
        self._start, self._convert, self._stop, self._undo = start, convert, stop, undo
        self._got: list[T] = []
        self._is_abandoned = False

    def begin(self) -> "Future[T]":
        check_may_wait()
        return self._start(self._receive)

    def wait(self) -> T:
        try:
            return self.begin().result()
        except BaseException:
            self._abandon()
            raise

    async def wait_async(self) -> T:
        try:
            return await self.begin().result_async()
        except BaseException:
            self._abandon()
            raise

    def _receive(self, result: Result) -> T:
        value = self._convert(result)
        self._got.append(value)
        if self._is_abandoned:
            self._give_back()
        return value

    def _abandon(self) -> None:
        self._is_abandoned = True
        if self._stop is not None:
            self._stop.request()
        self._give_back()

    def _give_back(self) -> None:
        with contextlib.suppress(IndexError, Error):  # there is nothing, or the replica or client is closed
            if self._undo is not None:
                self._undo(self._got.pop())


def begin(target: object, convert: Callable[[Result], T], function: str, *arguments: object,
          **options: Any) -> "Future[T]":
    """Calls keel_FUNCTION with a callback."""
    def start(done: object, user: int) -> Any:
        return functions()[function](*arguments, Options(done=done, user=user, **options), None)

    return begin_with(target, lambda address: convert(Result.from_address(address)), start)


class Named:
    """One object of a cluster. Any thread or task may use it."""

    def __init__(self, owner: object, connection: Connection, name: str) -> None:
        """Only for replicas and clients."""
        if not isinstance(name, str):
            raise TypeError(f"the name must be str, not {type(name).__name__}")
        self.name = name
        self._owner = owner  # keeps it from the garbage collector
        self._connection = connection
        self._encoded_name = as_text(sized(name, "the name")[0], "the name")  # the same bytes in every locale

    def __repr__(self) -> str:
        return f"<keel.recipes.{type(self).__name__} {self.name!r}>"

    def _begin(self, convert: Callable[[Result], T], function: str, *arguments: object, **options: Any) -> "Future[T]":
        return begin(self, convert, function, self._connection.handle, self._encoded_name, *arguments, **options)

    def _call(self, convert: Callable[[Result], T], function: str, *arguments: object, timeout: float | None,
              may_stop: bool = True, **options: Any) -> Call[T]:
        stop = Stop() if may_stop else None
        options.update(stop=stop.handle.output if stop else None, timeout_ms=as_milliseconds(timeout, "timeout"))
        return Call(lambda receive: self._begin(receive, function, *arguments, **options), convert, stop)

    def _await(self, convert: Callable[[Result], T], function: str, *arguments: object, timeout: float | None,
               undo: Callable[[T], object] | None = None, stop: Stop | None = None, **options: Any) -> Call[T]:
        """Waits `timeout` for something to happen. The cluster gets 2 to 10 s more, to give its last answer."""
        stop, wait_ms = stop or Stop(), as_milliseconds(timeout, "timeout", NONE)
        options.update(stop=stop.handle.output, wait_ms=wait_ms,
                       timeout_ms=0 if timeout is None else min(max(wait_ms, 2000), 10000))
        return Call(lambda receive: self._begin(receive, function, *arguments, **options), convert, stop, undo)


def sized(data: Data, name: str) -> tuple[bytes, int]:
    encoded = data.encode(errors="surrogateescape") if isinstance(data, str) else as_bytes(data, name)
    return encoded, len(encoded)


def data_in(result: Result) -> bytes:
    return bytes_at(result.data, result.size)


def is_ok(result: Result) -> bool:
    return bool(result.ok)


def count_in(result: Result) -> int:
    return int(result.count)
