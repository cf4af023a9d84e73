"""What replicas and clients have in common."""
import warnings
import weakref
from typing import Any, Mapping, Sequence

from . import _abi
from ._arguments import as_milliseconds, as_number, as_seconds, as_text
from ._consumer import DEFAULT_WAIT, LONGEST_POLL, Consumer
from ._errors import check
from ._handles import Handle, OwnerHandle, may_wait_for_an_end, wait_for_an_end
from ._submitter import Submitter
from ._threads import Future
from .recipes._entry import RecipeCalls


def _abandoned(handle: OwnerHandle, kind: str) -> None:
    if handle.is_running() and not handle.is_closing():
        handle.close()  # without waiting: the garbage collector's thread may hold a lock that the machine needs
        warnings.warn(f"unclosed keel {kind}", ResourceWarning)


class Owner(Submitter, RecipeCalls):
    def __init__(self, threads: Mapping[str, str], options: Any, *more: Any) -> None:
        self._handle = OwnerHandle(self._kind)  # before it opens, because a machine may call its replica at once
        self._start(self._handle, threads, options, *more)

    def _start(self, handle: OwnerHandle, threads: Mapping[str, str], options: Any, *more: Any) -> OwnerHandle:
        """Calls keel_KIND_open. `threads` has the options that get a thread, each with the thread's name."""
        try:
            with handle.opening():
                for option, name in threads.items():
                    setattr(options, option, handle.lend_thread(name))
                check(getattr(_abi.library(), f"keel_{self._kind}_open")(options, *more, handle.output))
            weakref.finalize(self, _abandoned, handle, self._kind).atexit = False
        except BaseException:  # after Ctrl-C, it is open
            if (closing := handle.close()) is not None and may_wait_for_an_end():
                wait_for_an_end(closing)
            raise
        return handle

    def _open_handle(self) -> Handle:
        return self._handle.usable()

    def _close(self) -> "Future[None] | None":
        return self._handle.close()

    def follow(self, from_index: int = 1, *, name: str | None = None, wait: float | None = None,
               timeout: float | None = None, max_bytes: int | None = None, linger: float | None = None,
               history: Sequence[int] = (0, 0)) -> Consumer:
        """Follows the commands that the machine executes.

        With a `name`, all members keep what the consumer still needs. `Consumer.next` waits `wait` (10 s) for a
        command, may take `timeout` (30 s) longer, and returns about `max_bytes` (1 MiB) at most. After a small
        batch, the next one waits `linger` (5 ms). `history` is the `Consumer.history` that you have stored with the
        index; with it, the consumer notices a restore or recovery that happened while it was away.
        """
        if len(history) != 2:
            raise ValueError("history must be two numbers, as Consumer.history gives them")
        wait = DEFAULT_WAIT if wait is None else as_seconds(wait, "wait")
        options = _abi.FollowOptions(name=as_text(name, "name"),
                                     wait_ms=as_milliseconds(min(wait, LONGEST_POLL), "wait", _abi.NONE),
                                     timeout_ms=as_milliseconds(timeout, "timeout"),
                                     max_bytes=as_number(max_bytes, "max_bytes"),
                                     linger_ms=as_milliseconds(linger, "linger", _abi.NONE),
                                     history_number=as_number(history[0], "history"),
                                     history_rank=as_number(history[1], "history"))
        handle = Handle("consumer")
        function = getattr(_abi.library(), f"keel_{self._kind}_follow")
        check(function(self._open_handle(), as_number(from_index, "from_index"), options, handle.output))
        return Consumer(self, handle, wait)
