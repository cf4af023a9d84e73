"""The timers of keel.testing. They follow src/runtime/machine/timer_table.cpp, and a test compares the two."""
import bisect
from typing import Iterable, Iterator, NamedTuple

from ._errors import InvalidError, OverloadedError, TooLargeError
from ._machine import Command

_MAX_ID_BYTES = 1 << 10
_MAX_DATA_BYTES = 1 << 20
_MAX_TOTAL_BYTES = 1 << 30
_BYTES_PER_TIMER = 200


class Timer(NamedTuple):
    """Timers fire in the order of these fields."""
    time_ms: int
    set_by: int  # the index of a command
    id: bytes
    data: bytes


def _size_of(timer: Timer | None) -> int:
    return 0 if timer is None else _BYTES_PER_TIMER + len(timer.id) + len(timer.data)


class Timers:
    """The pending timers of one machine."""

    def __init__(self, timers: Iterable[Timer] = ()) -> None:
        self._in_order = sorted(timers)
        self._by_id = {timer.id: timer for timer in self._in_order}
        self._bytes = sum(map(_size_of, self._in_order))

    def __iter__(self) -> Iterator[Timer]:
        return iter(self._in_order)

    def first_due(self, time_ms: int) -> Timer | None:
        return self._in_order[0] if self._in_order and self._in_order[0].time_ms <= time_ms else None

    def set(self, timer: Timer) -> None:
        """The messages are those of the library, because they can become replies."""
        if not timer.id:
            raise InvalidError("a timer's id is empty")
        if len(timer.id) > _MAX_ID_BYTES or len(timer.data) > _MAX_DATA_BYTES:
            raise TooLargeError(f"a timer has an id of {len(timer.id)} bytes and {len(timer.data)} bytes of data; the "
                                f"limits are {_MAX_ID_BYTES} and {_MAX_DATA_BYTES}")
        if self._bytes - _size_of(self._by_id.get(timer.id)) + _size_of(timer) > _MAX_TOTAL_BYTES:
            raise OverloadedError(f"the {len(self._by_id)} timers that are set take all of their "
                                  f"{_MAX_TOTAL_BYTES >> 20} MiB")
        self.remove(timer.id)
        bisect.insort(self._in_order, timer)
        self._by_id[timer.id] = timer
        self._bytes += _size_of(timer)

    def remove(self, id: bytes) -> bool:
        timer = self._by_id.pop(id, None)
        if timer is not None:
            del self._in_order[bisect.bisect_left(self._in_order, timer)]
            self._bytes -= _size_of(timer)
        return timer is not None


class TimedCommand(Command):
    """A command that changes Timers instead of the library's table."""
    __slots__ = ("_timers",)

    def begin(self, timers: Timers) -> None:
        self._timers, self._address = timers, 0

    def end(self) -> None:
        self._address = None

    def _set_timer(self, address: int, id: bytes, time_ms: int, data: bytes) -> None:
        self._timers.set(Timer(time_ms, self.index, id, data))

    def _remove_timer(self, address: int, id: bytes) -> bool:
        return self._timers.remove(id)
