"""Writes a state in pieces, while commands change it.

A state has plain dicts, lists and dataclasses, which report no change. So commands wait for a shallow copy of each
object, which is several times faster than encoding the object. A forked process would need no such pause, but a
library cannot know whether the program's other threads and libraries survive a fork.
"""
import collections
import contextlib
import enum
import gc
import itertools
import operator
from typing import Any, Callable, Collection, Iterable, Iterator, Mapping

from ._typed_encoding import (BUILT_IN, MAP, DefaultWriter, Record, StateWriter, Unfit, Writer, check_attributes,
                              encoded_name)

Copies = dict[int, Any]  # by the id() of the original, which the copy of its parent keeps alive
_PIECE = 4096  # bytes, which take less than a millisecond
_flatten = itertools.chain.from_iterable
_COPIERS: dict[type, Callable[[Any], Any]] = {
    **{kind: kind.copy for kind in BUILT_IN if issubclass(kind, (dict, list, collections.deque))},
    collections.OrderedDict: dict,  # a loop over an OrderedDict hashes its keys again, and those may change
    bytearray: bytes, set: tuple, frozenset: tuple, tuple: tuple}
_CONSTANTS = BUILT_IN.difference(_COPIERS)


@contextlib.contextmanager
def _without_collector() -> Iterator[None]:
    """So many new objects would make the garbage collector search the whole state several times."""
    with contextlib.ExitStack() as at_end:
        if gc.isenabled():
            at_end.callback(gc.enable)
            gc.disable()
        yield


def _copy_records(values: Collection[Any], record: Record) -> list[Any]:
    """The copy of a record is the tuple of its fields."""
    if record.kind.__dictoffset__ and set(_flatten(map(vars, values))).difference(record.fields):
        for value in values:
            check_attributes(value, record)
    try:
        return list(zip(*(map(operator.attrgetter(name), values) for name in record.fields))) or [()] * len(values)
    except AttributeError as error:
        raise Unfit(str(error)) from None


def _copy_each(values: Collection[Any], kind: type, records: Mapping[str, Record]) -> list[Any]:
    if kind in _COPIERS:
        return list(map(_COPIERS[kind], values))
    record = records.get(kind.__name__)
    if record is None or record.kind is not kind:
        raise Unfit(f"cannot copy a value of type {kind.__name__}")
    return _copy_records(values, record)


def _copy_all(root: object, records: Mapping[str, Record]) -> Copies:
    """This is the pause of a snapshot. It takes the objects of one class and depth together, so most loops run in C."""
    copies: Copies = {}
    waiting = [[root]]
    while waiting:
        values = waiting.pop()
        for kind in set(map(type, values)) - _CONSTANTS:
            if issubclass(kind, (int, enum.Enum)):  # such as a lock's token
                continue
            new = {key: value for value in values if type(value) is kind and (key := id(value)) not in copies}
            made = _copy_each(new.values(), kind, records)
            copies.update(zip(new, made))
            if kind is not bytearray:
                waiting.append(list(_flatten(made)))
            if kind in _COPIERS and issubclass(kind, dict):
                waiting.append(list(_flatten(map(dict.values, made))))
    return copies


class _CopyWriter(Writer):
    """Takes the class and the identity of an object from the original, and its content from the copy."""
    _copies: Copies

    def _compound(self, value: Any, kind: type) -> None:
        super()._compound(self._copies.get(id(value), value), kind)

    def _fields_of(self, value: Any, record: Record) -> dict[str, Any]:
        return dict(zip(record.fields, value))


class _FrozenDefaultWriter(_CopyWriter, DefaultWriter):
    def __init__(self, records: Mapping[str, Record], limit: float, copies: Copies) -> None:
        DefaultWriter.__init__(self, records, limit)
        self._copies = copies

    def _refer_to(self, value: Any) -> bool:
        return super()._refer_to(self._copies.get(id(value), value))


class FrozenWriter(_CopyWriter, StateWriter):
    """Writes what a StateWriter would have written of `root` when this object was made.

    The elements of a container are the last of its bytes. So this writer only puts them on a stack, and `pieces` can
    stop after any of them. A set is written at once, because it must be sorted. Unfit does not name the place.
    """

    def __init__(self, records: Mapping[str, Record], start: bytes, root: object) -> None:
        super().__init__(records, start)
        self._root = root
        with _without_collector():
            self._copies = _copy_all(root, records)
        self._open: list[tuple[Iterator[Any], int]] = []  # with the depth that is left there

    def pieces(self, before_postponed: bytes) -> Iterator[bytes]:
        """Takes the place of `finish`."""
        yield from self._write_open()
        self.data += before_postponed
        for value in self._postponed:  # which grows meanwhile
            self._compound(value, type(value))
            yield from self._write_open()
        yield bytes(self.data)

    def _write_open(self) -> Iterator[bytes]:
        depth_left = self._depth_left
        while height := len(self._open):
            values, self._depth_left = self._open[-1]
            for value in values:
                self.value(value)
                if len(self.data) >= _PIECE:
                    yield bytes(self.data)
                    self.data.clear()
                if len(self._open) > height:
                    break
            else:
                self._open.pop()
        self._depth_left = depth_left

    def _items(self, items: Iterable[Any]) -> None:
        if self._is_in_set:
            super()._items(items)
        else:
            self._open.append((iter(items), self._depth_left))

    def _pairs(self, pairs: Mapping[Any, Any]) -> None:
        self._head(MAP, len(pairs))
        self._items(_flatten(pairs.items()))

    def _named(self, values: Mapping[str, Any]) -> None:
        self._items(self._after_their_names(values))

    def _after_their_names(self, values: Mapping[str, Any]) -> Iterator[Any]:
        for name, value in values.items():
            self.data += encoded_name(name)
            yield value

    def _default_writer(self, limit: int) -> Writer:
        return _FrozenDefaultWriter(self._records, limit, self._copies)
