"""The content that each object of a state had at one moment.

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
from typing import Any, Callable, Iterable, Iterator, Mapping

from ._typed_encoding import BUILT_IN, Record, Unfit, check_attributes

_BATCH = 512  # objects, which stay in the processor's cache for several passes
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


class Copies:
    """Takes many objects of one class together, so that most loops run in C, and leaves what it can to `of`."""

    def __init__(self, root: object, records: Mapping[str, Record]) -> None:
        """Raises Unfit for an object that it cannot copy."""
        self._root = root  # each other original is kept alive by the copy of its parent, so no id() is used again
        self._records = {record.kind: record for record in list(records.values())}
        self._constants = _CONSTANTS.union(kind for kind in self._records if issubclass(kind, enum.Enum))
        self._by_id: dict[int, Any] = {}
        # Batches of records that lead to no further object, and are not in `_by_id` yet.
        self._unlisted: dict[type, collections.deque[Iterator[tuple[int, Any]]]] = collections.defaultdict(
            collections.deque)
        self._waiting: list[Iterator[Any]] = [iter([root])]
        with _without_collector():
            while self._waiting:
                self._copy_batch()

    def of(self, value: Any) -> Any:
        """The copy of a record is the tuple of its fields, and a constant is its own copy."""
        key, unlisted = id(value), self._unlisted.get(type(value))
        while unlisted and key not in self._by_id:
            self._by_id.update(unlisted.popleft())
        return self._by_id.get(key, value)

    def _copy_batch(self) -> None:
        batch = list(itertools.islice(self._waiting[-1], _BATCH))
        if len(batch) < _BATCH:
            self._waiting.pop()
        kinds = set(map(type, batch))
        for kind in kinds - self._constants:
            values = batch if len(kinds) == 1 else [value for value in batch if type(value) is kind]
            if kind in _COPIERS:
                self._copy_containers(values, kind)
            elif kind in self._records:
                self._copy_records(values, self._records[kind])
            elif not issubclass(kind, int):  # such as a lock's token
                raise Unfit(f"cannot copy a value of type {kind.__name__}")

    def _copy_containers(self, values: list[Any], kind: type) -> None:
        new = self._only_new(values, values)
        copies = list(map(_COPIERS[kind], new.values()))
        self._by_id.update(zip(new, copies))
        if kind is not bytearray and not self._are_constant(_flatten(copies)):
            self._waiting.append(_flatten(copies))
        if issubclass(kind, dict):
            self._waiting.append(_flatten(map(dict.values, copies)))

    def _copy_records(self, values: list[Any], record: Record) -> None:
        if record.kind.__dictoffset__ and set(_flatten(map(vars, values))).difference(record.fields):
            for value in values:
                check_attributes(value, record)
        try:
            columns = [list(map(operator.attrgetter(name), values)) for name in record.fields]
        except AttributeError as error:
            raise Unfit(str(error)) from None
        rows = zip(*columns) if columns else itertools.repeat(())
        if nested := [position for position, column in enumerate(columns) if not self._are_constant(column)]:
            new = self._only_new(values, rows)
            self._by_id.update(new)
            self._waiting += (map(operator.itemgetter(position), new.values()) for position in nested)
        else:
            self._unlisted[record.kind].append(zip(map(id, values), rows))

    def _only_new(self, values: list[Any], contents: Iterable[Any]) -> dict[int, Any]:
        """By id(), the contents of those values that have no copy yet."""
        known = self._by_id
        return {key: content for key, content in zip(map(id, values), contents) if key not in known}

    def _are_constant(self, values: Iterable[Any]) -> bool:
        return self._constants.issuperset(map(type, values))
