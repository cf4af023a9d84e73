"""Locks and elections."""
import asyncio
import dataclasses
import functools
import threading
from typing import Any, AsyncIterator, Iterator

from .._arguments import Data, as_milliseconds, as_seconds
from .._calls import begin_with, check_may_wait
from .._errors import ConflictError, Error, TimedOutError
from .._handles import Handle, logger, running_loop
from .._threads import Future
from ._abi import Result, functions
from ._calls import Call, Connection, Named, begin, data_in, sized


class Token(int):
    """The fencing token of a lock that you have acquired: higher than that of every earlier holder.

    A holder that is paused may lose its lock without knowing. So send the token with each write to another system, and
    let that refuse a lower one than it has seen. The lease is renewed in the background, whatever Python does.
    """
    _handle: Handle
    _end: "Future[None]"

    def _hold(self, lock: "Lock", address: int) -> "Token":
        self._handle = Handle("held_lock", address)
        tokens = lock._connection.tokens
        tokens[int(self)] = (self, lock)
        when_ended = functions()["held_lock_when_ended"]
        try:
            self._end = begin_with(None, lambda _: None, functools.partial(when_ended, self._handle))
        except Error:
            del tokens[int(self)]
            raise
        self._end.add_done_callback(lambda _: tokens.pop(int(self), None))
        return self

    @property
    def is_held(self) -> bool:
        """False for good once the lock is released, or its lease may have run out."""
        return not self._handle.is_inherited() and bool(functions()["held_lock_is_held"](self._handle))

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until the lock is released or lost, but at most `timeout`. Returns whether it is."""
        return not self.is_held or self._end.finished.wait(timeout)

    async def wait_async(self) -> None:
        if self.is_held:
            await self._end.finished.wait_async()

    def release(self, *, timeout: float | None = None) -> None:
        """After an error, the next waiter gets the lock when the lease runs out. It may be repeated."""
        check_may_wait()
        self._release(timeout).result()

    async def release_async(self, *, timeout: float | None = None) -> None:
        await self._release(timeout).result_async()

    def _release(self, timeout: float | None = None) -> "Future[None]":
        return begin(self, lambda _: None, "held_lock_release", self._handle.usable(),
                     timeout_ms=as_milliseconds(timeout, "timeout"))

    def __reduce__(self) -> tuple[Any, ...]:
        return int, (int(self),)


@dataclasses.dataclass(frozen=True)
class Holder:
    """Who has a lock, or leads."""
    token: int
    value: bytes

    @property
    def text(self) -> str:
        """The value as UTF-8."""
        return self.value.decode(errors="replace")


def _holder_in(result: Result) -> Holder | None:
    return Holder(result.token, data_in(result)) if result.ok else None


def _caller() -> object:
    return (running_loop() and asyncio.current_task()) or threading.get_ident()


class Lock(Named):
    """Waiters get it in the order of their arrival. It is not reentrant.

    `with` and `async with` give the Token. They raise TimedOutError if the lock is still taken after its `timeout`, and
    ConflictError at their end if it was lost meanwhile.
    """

    def __init__(self, owner: object, connection: Connection, name: str, lease: float, timeout: float | None,
                 value: Data) -> None:
        """Only for replicas and clients."""
        super().__init__(owner, connection, name)
        self._lease_ms = as_milliseconds(as_seconds(lease, "lease"), "lease")
        self._timeout, self._value = timeout, sized(value, "value")
        self._entered: dict[object, Token] = {}  # by thread or task
        self._last: tuple[object, Token] | None = None  # the caller that has last acquired it

    def acquire(self, *, timeout: float | None = None) -> Token | None:
        """None if the lock is still taken after `timeout`, which may be 0. Release it here, or with the token."""
        return self._note(self._acquire(timeout).wait())

    async def acquire_async(self, *, timeout: float | None = None) -> Token | None:
        return self._note(await self._acquire(timeout).wait_async())

    def release(self, *, timeout: float | None = None) -> None:
        """Releases what this thread or task has acquired. ConflictError if it does not have the lock any more."""
        self._own_token().release(timeout=timeout)

    async def release_async(self, *, timeout: float | None = None) -> None:
        await self._own_token().release_async(timeout=timeout)

    def holder(self, *, timeout: float | None = None) -> Holder | None:
        return self._call(_holder_in, "lock_holder", timeout=timeout).wait()

    async def holder_async(self, *, timeout: float | None = None) -> Holder | None:
        return await self._call(_holder_in, "lock_holder", timeout=timeout).wait_async()

    def __enter__(self) -> Token:
        self._check_not_entered()
        return self._enter(self.acquire())

    async def __aenter__(self) -> Token:
        self._check_not_entered()
        return self._enter(await self.acquire_async())

    def __exit__(self, raised: type[BaseException] | None, *_: object) -> None:
        token = self._leave()
        was_held = token.is_held
        try:
            if was_held:
                token.release()
        except Error as error:
            self._warn_of(error)
        self._check_kept(was_held or raised is not None)

    async def __aexit__(self, raised: type[BaseException] | None, *_: object) -> None:
        token = self._leave()
        was_held = token.is_held
        try:
            if was_held:
                await token.release_async()
        except Error as error:
            self._warn_of(error)
        self._check_kept(was_held or raised is not None)

    def _acquire(self, timeout: float | None) -> Call[Token | None]:
        def token_in(result: Result) -> Token | None:
            return Token(result.token)._hold(self, result.lock) if result.ok else None

        return self._await(token_in, "lock_acquire", *self._value, lease_ms=self._lease_ms,
                           timeout=self._timeout if timeout is None else timeout,
                           undo=lambda token: token and token._release())

    def _note(self, token: Token | None) -> Token | None:
        if token is not None:
            self._last = _caller(), token
        return token

    def _own_token(self) -> Token:
        last = self._last
        if last is None or last[0] != _caller() or not last[1].is_held:
            raise ConflictError(f"this thread or task does not have the lock {self.name!r}, or has lost it")
        return last[1]

    def _check_not_entered(self) -> None:
        if _caller() in self._entered:
            raise ConflictError(f"the lock {self.name!r} is not reentrant, and this thread or task has it already")

    def _enter(self, token: Token | None) -> Token:
        if token is None:
            raise TimedOutError(f"the lock {self.name!r} is still taken after {self._timeout} s")
        self._entered[_caller()] = token
        return token

    def _leave(self) -> Token:
        """An ExitStack or a generator may leave the block on another thread."""
        caller = _caller()
        return self._entered.pop(caller) if caller in self._entered else self._entered.popitem()[1]

    def _warn_of(self, error: Error) -> None:
        logger.warning("cannot release the lock %r, which is free when its lease runs out: %s", self.name, error)

    def _check_kept(self, is_fine: bool) -> None:
        if not is_fine:
            raise ConflictError(f"the lock {self.name!r} was lost or released before the end of the block, so another "
                                "may have had it meanwhile")


class Election(Named):
    """Chooses one leader among your processes. It is the lock of the same name, whose holder shows a value."""

    def campaign(self, value: Data = b"", *, lease: float = 10, timeout: float | None = None) -> Lock:
        """`with election.campaign(my_address) as token:` waits until this process leads."""
        return Lock(self._owner, self._connection, self.name, lease, timeout, value)

    def leader(self, *, timeout: float | None = None) -> Holder | None:
        return self.campaign().holder(timeout=timeout)

    async def leader_async(self, *, timeout: float | None = None) -> Holder | None:
        return await self.campaign().holder_async(timeout=timeout)

    def observe(self) -> Iterator[Holder | None]:
        """The present leader, or None, and then each change. It may miss one who leads only briefly."""
        leader = self.leader()
        while True:
            yield leader
            leader = self._after(leader).wait()

    async def observe_async(self) -> AsyncIterator[Holder | None]:
        leader = await self.leader_async()
        while True:
            yield leader
            leader = await self._after(leader).wait_async()

    def _after(self, leader: Holder | None) -> Call[Holder | None]:
        return self._await(_holder_in, "lock_next_holder", leader.token if leader else 0, timeout=None)
