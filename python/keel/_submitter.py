"""What replicas, sessions and clients have in common."""
import abc
from typing import TypeVar

from ._arguments import Data, as_bytes, call_options
from ._calls import Applied as Applied, applied_at as applied_at, begin, wait
from ._handles import Handle, may_wait_for_an_end, wait_for_an_end
from ._queues import flush_gathered, running_channel, submit_and_wait
from ._threads import Future, uses_gevent

_Self = TypeVar("_Self", bound="Closing")


class Closing(abc.ABC):
    """Works in `with` and in `async with`."""

    @abc.abstractmethod
    def _close(self) -> "Future[None] | None":
        """Begins to close. None if that is done."""

    def close(self) -> None:
        """Closes it, and waits for that; but not in a machine, a query or a task. It may be repeated.

        Later calls raise StoppingError.
        """
        closing = self._close()
        if closing is not None and may_wait_for_an_end():
            wait_for_an_end(closing)

    async def close_async(self) -> None:
        closing = self._close()
        if closing is not None and may_wait_for_an_end():
            await closing.result_async()

    def __enter__(self: _Self) -> _Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self: _Self) -> _Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close_async()


class Submitter(Closing):
    _kind: str  # as in the names of keel.h

    @abc.abstractmethod
    def _open_handle(self) -> Handle:
        """The handle for a call."""

    def submit(self, command: Data, *, timeout: float | None = None, expected_term: int | None = None) -> Applied:
        """Replicates a command, and waits for its reply: 10 s by default, the wait for a leader included.

        After an Error, its `outcome` says whether the command may still be applied. After Ctrl-C it may. With
        an `expected_term` above 0, such as `Status.term`, it raises WrongTermError in any other term. A client
        refuses that option.
        """
        if uses_gevent():  # a queue would block all greenlets
            return wait(self._submit, command, timeout, expected_term)
        return submit_and_wait(self._open_handle(), as_bytes(command, "command"), timeout, expected_term)

    async def submit_async(self, command: Data, *, timeout: float | None = None,
                           expected_term: int | None = None) -> Applied:
        """Like `submit`. A command whose task is cancelled may still be applied."""
        data = command if type(command) is bytes else as_bytes(command, "command")
        return await running_channel().submit(self._open_handle(), data, timeout, expected_term)

    def _submit(self, command: Data, timeout: float | None, expected_term: int | None) -> "Future[Applied]":
        data = as_bytes(command, "command")
        flush_gathered()
        return begin(self, applied_at, f"{self._kind}_submit", self._open_handle(), data, len(data),
                     call_options(timeout, expected_term=expected_term))
