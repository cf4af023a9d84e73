"""Work that runs only on the leader."""
import inspect
import threading
from concurrent.futures import Future
from typing import Callable

from . import _abi
from ._errors import check
from ._handles import Handle, forget, in_background, keep, kept, logger, this_thread
from ._submitter import Closing

_LOOK_MS = 100  # how often a run looks whether its function has returned


class Leadership:
    """One time of leadership. It may be used on any thread, also after its end."""

    def __init__(self, token: int, ended: threading.Event) -> None:
        # Higher than that of every earlier run. Send it with each write to another system, which refuses lower ones.
        self.token = token
        self._ended = ended

    @property
    def has_ended(self) -> bool:
        """Whether the task's function should return."""
        return self._ended.is_set()

    def wait(self, timeout: float | None = None) -> bool:
        """Returns `has_ended`: as soon as that is true, or after `timeout`."""
        return self._ended.wait(timeout)


@_abi.TaskFunction
def _run(number: int, address: int) -> None:
    """`address` is valid only during this call, so the function gets an event, which a second thread sets."""
    ended = threading.Event()

    def watch() -> None:
        while not ended.is_set() and not _abi.library().keel_leadership_wait(address, _LOOK_MS):
            pass
        ended.set()

    leadership = Leadership(_abi.library().keel_leadership_token(address), ended)
    watching = in_background(watch)
    this_thread.is_task = True
    try:
        kept[number].function(leadership)
    except BaseException:
        logger.exception("a function of while_leading raised an exception")
    finally:
        del this_thread.is_task
        ended.set()
        watching.result()


class LeaderTask(Closing):
    """Runs until it or its replica is closed, also if nothing refers to it. Closing waits for the function."""

    def __init__(self, replica: Handle, function: Callable[[Leadership], object]) -> None:
        """Only for `while_leading`."""
        if not callable(function) or inspect.iscoroutinefunction(function):
            raise TypeError("while_leading needs a plain function; it may call asyncio.run")
        self.function = function
        self._handle = Handle("task")
        self._lock = threading.Lock()
        number = keep(self)
        try:
            check(_abi.library().keel_replica_while_leading(replica, _run, forget, number, self._handle.output))
        except Exception:
            del kept[number]
            raise

    def _close(self) -> "Future[None]":
        def work() -> None:
            with self._lock:
                self._handle.free()

        return in_background(work)
