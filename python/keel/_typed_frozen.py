"""Writes a state in pieces, while commands change it."""
import itertools
from typing import Any, Iterable, Iterator, Mapping

from ._typed_copies import Copies
from ._typed_encoding import MAP, DefaultWriter, Record, StateWriter, Writer, encoded_name

_PIECE = 4096  # bytes, which take about a millisecond


class _CopyWriter(Writer):
    """Takes the class and the identity of an object from the original, and its content from the copy."""
    _copies: Copies

    def _compound(self, value: Any, kind: type) -> None:
        super()._compound(self._copies.of(value), kind)

    def _fields_of(self, value: Any, record: Record) -> dict[str, Any]:
        return dict(zip(record.fields, value))


class _FrozenDefaultWriter(_CopyWriter, DefaultWriter):
    def __init__(self, records: Mapping[str, Record], limit: float, copies: Copies) -> None:
        DefaultWriter.__init__(self, records, limit)
        self._copies = copies

    def _refer_to(self, value: Any) -> bool:
        return super()._refer_to(self._copies.of(value))


class FrozenWriter(_CopyWriter, StateWriter):
    """Writes what a StateWriter would have written of `root` when this object was made.

    The elements of a container are the last of its bytes. So this writer only puts them on a stack, and `pieces` can
    stop after any of them. A set is written at once, because it must be sorted. Unfit does not name the place.
    """

    def __init__(self, records: Mapping[str, Record], start: bytes, root: object) -> None:
        super().__init__(records, start)
        self._copies = Copies(root, records)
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
        self._items(itertools.chain.from_iterable(pairs.items()))

    def _named(self, values: Mapping[str, Any]) -> None:
        self._items(self._after_their_names(values))

    def _after_their_names(self, values: Mapping[str, Any]) -> Iterator[Any]:
        for name, value in values.items():
            self.data += encoded_name(name)
            yield value

    def _default_writer(self, limit: int) -> Writer:
        return _FrozenDefaultWriter(self._records, limit, self._copies)
