"""Work that runs only on the leader."""
import asyncio
import contextlib
import contextvars
import dataclasses
import inspect
import math
import mmap
import os
import time
from typing import Any, Callable, Coroutine, NoReturn

from . import _abi
from ._errors import Error, check
from ._handles import Handle, OwnerHandle, blocked_loops, exit_now, keep, kept, logger, running_loop, task_process
from ._submitter import Closing
from ._threads import Event, Future, keep_hub_alive, start

_LOOK = 0.02  # seconds between two looks at what no event reports


class Leadership:
    """One time of leadership. It may be used on any thread and in the child of a fork, also after its end."""

    def __init__(self, token: int, ended: Event) -> None:
        # Higher than that of every earlier run. Send it with each write to another system, which refuses lower ones.
        self.token = token
        self._ended = ended
        self._process = os.getpid()
        self._mark = mark = mmap.mmap(-1, 1)  # shared with the children of forks, in which nobody sets the event
        ended.when_set(lambda: mark.write_byte(1))

    @property
    def has_ended(self) -> bool:
        """Whether the task's function should return."""
        if self._process == os.getpid():
            return self._ended.is_set()
        return bool(self._mark[0]) or not _is_alive(self._process)

    def wait(self, timeout: float | None = None) -> bool:
        """Returns `has_ended`: as soon as that is true, or after `timeout`. A coroutine is cancelled instead."""
        if self._process == os.getpid():
            return self._ended.wait(timeout)
        end = time.monotonic() + (math.inf if timeout is None else timeout)
        while not self.has_ended and (left := end - time.monotonic()) > 0:
            time.sleep(min(left, _LOOK))
        return self.has_ended

    def __reduce__(self) -> NoReturn:
        raise TypeError("a copy of a Leadership would never end: pass its token, and end the process with the task")


def _is_alive(process: int) -> bool:
    """Not if it has died and waits for its parent."""
    try:
        with open(f"/proc/{process}/stat", "rb") as status:
            return status.read().rpartition(b")")[2].split()[0] != b"Z"
    except OSError:
        return os.getppid() == process


@dataclasses.dataclass
class _Run:
    address: int  # of the keel_leadership, which is valid until `returned` is set
    ended: Event = dataclasses.field(default_factory=Event)
    returned: Event = dataclasses.field(default_factory=Event)


@_abi.TaskFunction
def _lead(number: int, address: int) -> None:
    """Keel's thread blocks signals and has no lasting state in Python, so it only watches the leadership."""
    run = _Run(address)
    kept[number]._next.set_result(run)
    _abi.library().keel_leadership_wait(address, _abi.NONE)
    run.ended.set()
    run.returned.block()


@_abi.Ended
def _end(number: int) -> None:
    kept.pop(number)._next.set_result(None)


def _comes_from_keel(raised: BaseException, depth: int = 16) -> bool:
    """Also if the program or a task group has wrapped the error."""
    if isinstance(raised, Error):
        return True
    cause = raised.__cause__ or raised.__context__
    inner = getattr(raised, "exceptions", None) or ([cause] if cause else [])
    return depth > 0 and bool(inner) and all(_comes_from_keel(each, depth - 1) for each in inner)


class LeaderTask(Closing):
    """Runs until it or its replica is closed, also if nothing refers to it. Closing waits for the function."""

    def __init__(self, replica: OwnerHandle, function: Callable[[Leadership], object]) -> None:
        """Only for `while_leading`."""
        self._loop = running_loop()
        if inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
            raise TypeError("while_leading needs a function without `yield`: a generator would never run")
        if not callable(function):
            raise TypeError(f"while_leading needs a function, not {type(function).__name__}")
        if inspect.iscoroutinefunction(function) and self._loop is None:
            raise TypeError("a coroutine function runs on the caller's event loop: call while_leading in a coroutine")
        self.function = function
        self._replica = replica
        self._context = contextvars.copy_context()
        self._next: Future[_Run | None] = Future()  # None: the task has ended
        self._closed: Future[None] = Future()
        handle = Handle("task")
        self._handle: Handle | None = handle
        start("keel leader task", self._serve)
        number = keep(self)
        try:
            check(_abi.library().keel_replica_while_leading(replica, _lead, _end, number, handle.output))
        except Exception:
            kept.pop(number)._next.set_result(None)
            raise
        keep_hub_alive(until=self._closed.finished)

    def _close(self) -> "Future[None] | None":
        if self._replica.is_inherited():
            return None
        if (handle := self._handle) is not None:
            _abi.library().keel_task_stop(handle)
        return self._closed

    def _serve(self) -> None:
        task_process.set(os.getpid())
        while self._next.finished.block() and (run := self._next.result()) is not None:
            self._next = Future()
            try:
                self._call(run)
                if self._replica.is_inherited():  # the function has forked, and this is the child's only thread
                    exit_now(None)
            except BaseException as raised:
                if self._replica.is_inherited():
                    exit_now(raised)
                self._report(run, raised)
            finally:
                _abi.library().keel_leadership_end(run.address)
                run.returned.set()
        self._handle = None
        self._closed.set_result(None)

    def _call(self, run: _Run) -> None:
        result = self.function(Leadership(_abi.library().keel_leadership_token(run.address), run.ended))
        if not inspect.iscoroutine(result):
            return
        if self._loop is not None and not self._loop.is_closed():
            return self._await(result, self._loop, run.ended)
        result.close()
        self._close()
        if self._loop is None:
            raise TypeError("the function returned a coroutine, but while_leading was called without an event loop")

    def _await(self, coroutine: Coroutine[Any, Any, Any], loop: asyncio.AbstractEventLoop, ended: Event) -> None:
        """Runs the coroutine as a task of the loop, and cancels that when the leadership ends."""
        outcome: Future[BaseException | None] = Future()

        def begin() -> None:
            task_process.set(os.getpid())
            task = loop.create_task(coroutine, name="keel leader task")
            witness = loop.create_task(asyncio.wait([task]))  # a loop that shuts down cancels all of its tasks

            def finish(_: object) -> None:
                if not task.cancelled():
                    outcome.set_result(task.exception())
                elif ended.is_set() or witness.cancelled():
                    outcome.set_result(None)
                else:
                    outcome.set_result(RuntimeError("the coroutine was cancelled, although its leadership goes on"))

            task.add_done_callback(finish)

            def cancel() -> None:
                with contextlib.suppress(RuntimeError):  # the loop is closed
                    loop.call_soon_threadsafe(task.cancel)

            ended.when_set(cancel)

        loop.call_soon_threadsafe(begin, context=self._context)
        either = Event()
        outcome.finished.when_set(either.set)
        ended.when_set(either.set)
        either.block()
        while not outcome.finished.block(_LOOK):
            if not loop.is_running() or loop in blocked_loops:
                return  # the loop cancels the task if it goes on
        if (raised := outcome.result()) is not None:
            raise raised

    def _report(self, run: _Run, raised: BaseException) -> None:
        """Calls are expected to fail when the leadership ends, so their errors are no fault then."""
        library = _abi.library()
        with contextlib.suppress(BaseException):  # of a log handler or of __str__; this thread must go on
            is_over = self._replica.is_closing() or library.keel_leadership_wait(run.address, 0)
            if is_over and _comes_from_keel(raised):
                logger.debug("a function of while_leading ended with its leadership: %r", raised)
                return
            library.keel_leadership_fail(run.address, type(raised).__name__.encode())
            logger.error("a function of while_leading raised an exception", exc_info=raised)
