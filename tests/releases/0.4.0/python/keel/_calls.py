"""Calls of keel.h as futures. Blocking calls wait for one too, so that Ctrl-C works."""
import dataclasses
from typing import Any, Callable, TypeVar

from . import _abi
from ._errors import FailedError, InvalidError, Outcome, check, error_of
from ._handles import Handle, keep, kept
from ._threads import Future

T = TypeVar("T")


@dataclasses.dataclass(frozen=True)
class Applied:
    """The machine's reply to a command, and the command's place in the log."""
    reply: bytes
    index: int
    term: int

    @property
    def text(self) -> str:
        """The reply as UTF-8."""
        return self.reply.decode(errors="replace")


def applied_at(address: int) -> Applied:
    result = _abi.Result.from_address(address)
    return Applied(_abi.bytes_at(result.data, result.size), result.index, result.term)


@dataclasses.dataclass
class _Call:
    future: "Future[Any]"
    convert: Callable[[int], Any]  # gets the address of the result
    target: object  # a pending call keeps it from the garbage collector


@_abi.Done
def _done(number: int, error: int | None, result: int) -> None:
    call: _Call = kept.pop(number)
    if error:
        call.future.set_exception(error_of(_abi.Error.from_address(error)))
        return
    try:
        call.future.set_result(call.convert(result))
    except BaseException as raised:
        call.future.set_exception(_passable(raised))


def _passable(raised: BaseException) -> BaseException:
    """SystemExit would end the caller, and asyncio refuses StopIteration."""
    if isinstance(raised, Exception) and not isinstance(raised, StopIteration):
        return raised
    error = FailedError(f"the query raised {type(raised).__name__}", Outcome.UNKNOWN)
    error.__cause__ = raised
    return error


def begin(target: object, convert: Callable[[int], T], function: str, handle: Handle,
          *arguments: object) -> "Future[T]":
    """Calls keel_FUNCTION_async."""
    call: Callable[..., int | None] = getattr(_abi.library(), f"keel_{function}_async")
    return begin_with(target, convert, lambda done, user: call(handle.usable(), *arguments, done, user))


def begin_with(target: object, convert: Callable[[int], T], start: Callable[[object, int], int | None]) -> "Future[T]":
    """`start` makes the call with a `done` and a `user`, and returns the address of its error."""
    future: Future[T] = Future()
    number = keep(_Call(future, convert, target))
    try:
        check(start(_done, number))
    except Exception:  # after a KeyboardInterrupt, the call may have begun
        kept.pop(number, None)
        raise
    return future


def converter_of(number: int) -> Any:
    """For another callback of a pending call."""
    return kept[number].convert


def check_may_wait() -> None:
    if _abi.with_gil("in_callback")():
        raise InvalidError("a machine, a query or a log handler must not wait for Keel: use another thread")


def wait(start: Callable[..., "Future[T]"], *arguments: object) -> T:
    check_may_wait()
    return start(*arguments).result()


async def wait_async(start: Callable[..., "Future[T]"], *arguments: object) -> T:
    check_may_wait()
    return await start(*arguments).result_async()
