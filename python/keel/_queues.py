"""Commands whose answers come through a keel_queue, which is the fast way.

The caller takes its answers itself, so no other thread needs the GIL. An event loop passes many commands with one call
of the library, and is woken once for many answers.
"""
import array
import asyncio
import contextvars
import copy
import ctypes
import struct
import weakref
from typing import Any

from . import _abi
from ._arguments import as_milliseconds, as_number
from ._calls import Applied, check_may_wait
from ._errors import Error, check, error_of
from ._handles import Handle, after_fork

_ANSWERS = struct.Struct("PNPN")  # keel_answers
_ANSWER = struct.Struct("QPQQQQ")  # keel_answer
_LOOK_MS = 50  # how often a waiting thread lets Python handle signals
_MOST_GATHERED = 128  # then the cluster begins its work, while the loop makes further commands
_MOST_IDLE = 64
_LARGE_REPLY = 1 << 16  # a queue keeps its last reply


class _Queue:
    def __init__(self) -> None:
        self.handle = Handle("queue")
        check(_abi.library().keel_queue_open(self.handle.output))
        self._submission = _abi.Submission()

    def submit(self, target: Handle, commands: list[bytes], first_ticket: int, timeout_ms: int, term: int) -> None:
        submission = self._submission
        submission.bytes = b"".join(commands)
        submission.sizes = array.array("Q", map(len, commands)).tobytes()
        submission.count, submission.first_ticket, submission.timeout_ms = len(commands), first_ticket, timeout_ms
        submission.expected_term = term
        try:
            check(_abi.with_gil(target.kind + "_submit_to")(target.usable(), self.handle, submission))
        finally:
            submission.bytes = None


def _answers_at(address: int) -> list[tuple[int, Applied | Error]]:
    first, count, data, size = _ANSWERS.unpack_from(_abi.memory_at(address))
    records, replies = _abi.memory_at(first)[:count * _ANSWER.size], _abi.memory_at(data)[:size]
    return [(ticket, error_of(_abi.Error.from_address(error)) if error else Applied(replies[begin:end], index, term))
            for ticket, error, index, term, begin, end in _ANSWER.iter_unpack(records)]


_idle: list[_Queue] = []
after_fork.append(_idle.clear)


def submit_and_wait(target: Handle, command: bytes, timeout: float | None, expected_term: int | None) -> Applied:
    check_may_wait()
    flush_gathered()
    timeout_ms = as_milliseconds(timeout, "timeout")
    term = 0 if expected_term is None else as_number(expected_term, "expected_term")
    try:
        queue = _idle.pop()
    except IndexError:
        queue = _Queue()
    queue.submit(target, [command], 0, timeout_ms, term)
    while not (address := _abi.library().keel_queue_take(queue.handle, _LOOK_MS)):
        pass
    (_, answer), = _answers_at(address)
    if isinstance(answer, Error):
        raise answer
    if len(_idle) < _MOST_IDLE and len(answer.reply) < _LARGE_REPLY:
        _idle.append(queue)
    return answer


class _Channel:
    """The queue of one event loop, which owns this object through its reader.

    The first command in a turn of the loop is submitted at once. While others are pending, those that follow it with
    the same target and options are gathered until the next turn.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self._loop = loop
        self._queue = _Queue()
        self._waiting: dict[int, asyncio.Future[Applied]] = {}
        self._next_ticket = 0
        self._gathered: list[bytes] = []  # their tickets are the latest
        self._is_gathering = False  # `_end_turn` is due
        self.target: Handle | None = None  # of the latest command in this turn; others only read it
        self._timeout: float | None = None
        self._timeout_ms = 0
        self._expected_term: int | None = None
        descriptor = ctypes.c_int()
        check(_abi.library().keel_queue_descriptor(self._queue.handle, descriptor))
        contextvars.Context().run(loop.add_reader, descriptor.value, self._deliver)  # keeps no caller's variables

    def submit(self, target: Handle, command: bytes, timeout: float | None,
               expected_term: int | None) -> "asyncio.Future[Applied]":
        is_first = target is not self.target or timeout != self._timeout or expected_term != self._expected_term
        if is_first:
            self._turn_to(target, timeout, expected_term)
        future = self._waiting[self._next_ticket] = self._loop.create_future()
        self._next_ticket += 1
        self._gathered.append(command)
        if not self._is_gathering:
            self._end_turn()
        elif is_first or len(self._gathered) == _MOST_GATHERED:
            self.flush()
        return future

    def _turn_to(self, target: Handle, timeout: float | None, expected_term: int | None) -> None:
        check_may_wait()
        timeout_ms = as_milliseconds(timeout, "timeout")
        as_number(expected_term, "expected_term")
        self.flush()
        if not self._is_gathering and self._waiting:  # a lone command saves the loop this turn
            self._is_gathering = True
            self._loop.call_soon(self._end_turn)
        self.target, self._timeout, self._timeout_ms, self._expected_term = target, timeout, timeout_ms, expected_term

    def _end_turn(self) -> None:
        try:
            self.flush()
        finally:
            self.target, self._is_gathering = None, False

    def flush(self) -> None:
        if not self._gathered or self.target is None:
            return
        commands, self._gathered = self._gathered, []
        tickets = range(self._next_ticket - len(commands), self._next_ticket)
        try:
            self._queue.submit(self.target, commands, tickets.start, self._timeout_ms, self._expected_term or 0)
        except Exception as error:
            for ticket in tickets:
                if not (future := self._waiting.pop(ticket)).done():
                    future.set_exception(copy.copy(error))

    def _deliver(self) -> None:
        address = _abi.with_gil("queue_take")(self._queue.handle, 0)
        for ticket, answer in _answers_at(address) if address else ():
            future = self._waiting.pop(ticket, None)
            if future is None or future.done():  # cancelled
                continue
            if isinstance(answer, Applied):
                future.set_result(answer)
            else:
                future.set_exception(answer)


_channels: dict[int, "weakref.ref[_Channel]"] = {}  # by the id of their loops
after_fork.append(_channels.clear)


def running_channel() -> _Channel:
    loop = asyncio.get_running_loop()
    known = _channels.get(id(loop))
    channel = None if known is None else known()
    return _open_channel(loop) if channel is None else channel


def flush_gathered() -> None:
    """Call this before a command takes another way than the running loop's channel, so that it overtakes none."""
    known = _channels.get(id(asyncio._get_running_loop())) if _channels else None
    channel = None if known is None else known()
    if channel is not None:
        channel.flush()


def _open_channel(loop: asyncio.AbstractEventLoop) -> _Channel:
    def forget(_: Any, key: int = id(loop), channels: dict[int, Any] = _channels) -> None:
        channels.pop(key, None)

    channel = _Channel(loop)
    _channels[id(loop)] = weakref.ref(channel, forget)
    return channel
