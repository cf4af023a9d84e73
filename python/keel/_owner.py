"""What replicas and clients have in common."""
import warnings
import weakref
from concurrent.futures import Future
from typing import Any, Sequence

from . import _abi
from ._arguments import as_milliseconds, as_number, as_seconds, as_text
from ._consumer import DEFAULT_WAIT, LONGEST_POLL, Consumer
from ._errors import check
from ._handles import Handle, OwnerHandle
from ._submitter import Submitter


def _abandoned(handle: OwnerHandle, kind: str) -> None:
    if handle.is_running():
        handle.close()  # without waiting: the garbage collector's thread may hold a lock that the machine needs
        warnings.warn(f"unclosed keel {kind}", ResourceWarning)


class Owner(Submitter):
    def __init__(self, *arguments: Any) -> None:
        """Calls keel_KIND_open."""
        self._handle = OwnerHandle(self._kind)
        try:
            check(getattr(_abi.library(), f"keel_{self._kind}_open")(*arguments, self._handle.output))
            weakref.finalize(self, _abandoned, self._handle, self._kind).atexit = False
        except BaseException:  # after Ctrl-C, it is open
            self.close()
            raise

    def _open_handle(self) -> Handle:
        return self._handle.usable()

    def _close(self) -> "Future[None]":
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
