"""Calls of keel.h as futures. Blocking calls wait for one too, so that Ctrl-C works."""
import asyncio
import dataclasses
from concurrent.futures import Future
from typing import Any, Callable, TypeVar

from . import _abi
from ._errors import FailedError, InvalidError, Outcome, check, error_of
from ._handles import Handle, keep, kept

T = TypeVar("T")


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
    future: Future[T] = Future()
    future.set_running_or_notify_cancel()  # a call cannot be taken back
    number = keep(_Call(future, convert, target))
    try:
        check(getattr(_abi.library(), f"keel_{function}_async")(handle.usable(), *arguments, _done, number))
    except Exception:  # after a KeyboardInterrupt, the call may have begun
        kept.pop(number, None)
        raise
    return future


def converter_of(number: int) -> Any:
    """For another callback of a pending call."""
    return kept[number].convert


def _check_may_wait() -> None:
    if _abi.library().keel_in_callback():
        raise InvalidError("a machine, a query or a log handler must not wait for Keel: use another thread")


def wait(start: Callable[..., "Future[T]"], *arguments: object) -> T:
    _check_may_wait()
    return start(*arguments).result()


async def wait_async(start: Callable[..., "Future[T]"], *arguments: object) -> T:
    _check_may_wait()
    return await asyncio.wrap_future(start(*arguments))
