"""Locks and elections."""
import asyncio
import contextlib
import contextvars
import dataclasses
import functools
import os
import threading
import weakref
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
    _keel_plain = int  # for typed commands
    _handle: Handle
    _end: "Future[None]"
    _is_released = False
    _was_seen_ended = False

    def _hold(self, address: int) -> "Token":
        """The lock is released when the token is gone."""
        self._handle = Handle("held_lock", address)
        when_ended = functions()["held_lock_when_ended"]
        self._end = begin_with(None, lambda _: None, functools.partial(when_ended, self._handle))
        return self

    @property
    def is_held(self) -> bool:
        """False for good once the lock is released, or its lease may have run out."""
        if self._handle.is_inherited() or not functions()["held_lock_is_held"](self._handle):
            self._was_seen_ended = True
        return not self._was_seen_ended

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until the lock is released or lost, but at most `timeout`. Returns whether it is."""
        if self.is_held and self._end.finished.wait(timeout):
            self._was_seen_ended = True
        return self._was_seen_ended

    async def wait_async(self) -> None:
        if self.is_held:
            await self._end.finished.wait_async()
            self._was_seen_ended = True

    def release(self, *, timeout: float | None = None) -> None:
        """After an error, Keel keeps trying in the background. It may be repeated."""
        check_may_wait()
        self._release(timeout).result()

    async def release_async(self, *, timeout: float | None = None) -> None:
        await self._release(timeout).result_async()

    def _release(self, timeout: float | None = None) -> "Future[None]":
        released = begin(self, lambda _: None, "held_lock_release", self._handle.usable(),
                         timeout_ms=as_milliseconds(timeout, "timeout"))
        self._is_released = True
        return released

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


class _Caller:
    """A thread or task in one context. The thread of a web server's pool has another context for each request."""

    def __init__(self, runner: object) -> None:
        self.runner = runner
        self.process = os.getpid()
        self.entered: weakref.WeakValueDictionary[tuple[Connection, str], Lock] = weakref.WeakValueDictionary()


_last_caller: contextvars.ContextVar[_Caller] = contextvars.ContextVar("keel_lock_caller")


def _caller() -> _Caller:
    runner = (running_loop() and asyncio.current_task()) or threading.get_ident()
    caller = _last_caller.get(None)
    if caller is None or caller.runner != runner or caller.process != os.getpid():
        _last_caller.set(caller := _Caller(runner))
    return caller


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
        self._entered: dict[_Caller, Token] = {}

    def acquire(self, *, timeout: float | None = None) -> Token | None:
        """None if the lock is still taken after `timeout`, which may be 0.

        Only the token can release it. Threads and tasks share this object, so it could not tell a holder that has lost
        the lock from its successor. If you drop the token, the lock stays taken until the replica or client closes.
        """
        return self._keep(self._acquire(timeout).wait())

    async def acquire_async(self, *, timeout: float | None = None) -> Token | None:
        return self._keep(await self._acquire(timeout).wait_async())

    def holder(self, *, timeout: float | None = None) -> Holder | None:
        return self._call(_holder_in, "lock_holder", timeout=timeout).wait()

    async def holder_async(self, *, timeout: float | None = None) -> Holder | None:
        return await self._call(_holder_in, "lock_holder", timeout=timeout).wait_async()

    def __enter__(self) -> Token:
        self._check_not_entered(self)
        return self._enter(self._acquire(None).wait())

    async def __aenter__(self) -> Token:
        self._check_not_entered(self)
        return self._enter(await self._acquire(None).wait_async())

    def __exit__(self, raised: type[BaseException] | None, *_: object) -> None:
        with self._leaving(raised is not None) as token:
            if token is not None:
                token.release()

    async def __aexit__(self, raised: type[BaseException] | None, *_: object) -> None:
        with self._leaving(raised is not None) as token:
            if token is not None:
                await token.release_async()

    def _acquire(self, timeout: float | None) -> Call[Token | None]:
        def token_in(result: Result) -> Token | None:
            return Token(result.token)._hold(result.lock) if result.ok else None

        timeout = self._timeout if timeout is None else timeout
        if timeout is None:  # the caller would wait for itself forever
            self._check_not_entered(_caller().entered.get((self._connection, self.name)))
        return self._await(token_in, "lock_acquire", *self._value, lease_ms=self._lease_ms, timeout=timeout,
                           undo=lambda token: token and token._release())

    def _keep(self, token: Token | None) -> Token | None:
        if token is not None:
            tokens, number = self._connection.tokens, int(token)
            tokens[number] = token, self
            token._end.add_done_callback(lambda _: tokens.pop(number, None))
        return token

    def _check_not_entered(self, lock: "Lock | None") -> None:
        if lock is not None and _caller() in lock._entered:
            raise ConflictError(f"the lock {self.name!r} is not reentrant, and this thread or task has it already")

    def _enter(self, token: Token | None) -> Token:
        if token is None:
            raise TimedOutError(f"the lock {self.name!r} is still taken after {self._timeout} s")
        caller = _caller()
        caller.entered[self._connection, self.name] = self
        self._entered[caller] = token
        return token

    @contextlib.contextmanager
    def _leaving(self, has_raised: bool) -> Iterator[Token | None]:
        """Gives the token if it is still held. An ExitStack or a generator may leave the block on another thread; the
        oldest token counts then, because a holder that has lost the lock must not release its successor's."""
        caller = _caller()
        if caller not in self._entered:  # the child of a fork passes over the blocks of its parent's other threads
            process, runner = caller.process, caller.runner
            caller = min(list(self._entered), key=lambda each: each.process != process and each.runner != runner)
        token = self._entered.pop(caller)
        try:
            was_held = token.is_held
            yield token if was_held else None
        except Error as error:
            logger.warning("cannot release the lock %r, which is free when its lease runs out: %s", self.name, error)
        finally:
            if not token._is_released:  # also after Ctrl-C
                with contextlib.suppress(Error):
                    token._release()
        if not was_held and not has_raised:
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
