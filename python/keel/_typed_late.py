"""Leaves out the attributes, fields and parameters that a release has added without a mark, until they are recorded.

Like marked ones, they are left out only where they have their defaults. Snapshots, results and timers then have the
bytes that the earlier release gives them, so it can read them, and a replay arrives at the recorded digests.

Replicas learn of a record at different times. So it counts from the first command after it, and a state that was loaded
since the last command leaves out what its snapshot has left out.
"""
import contextlib
import dataclasses
from typing import Any, Callable, Collection, Mapping

from ._typed_encoding import Field, Record, Unfit, encode_default
from ._typed_messages import Signature


class LateParts:
    """Of one machine. Parts have the names that the schema gives them."""

    def __init__(self, records: Mapping[str, Record]) -> None:
        self.index: int | None = 0  # of the last command; None if a snapshot was loaded since
        self.complete_at = 0.0  # commands from this index on leave nothing out
        self._records = records
        self._entries: Mapping[str, float] = {}
        self._absent: Collection[str] = ()  # from that snapshot
        self._signatures: dict[tuple[int, int], Signature] = {}  # by id() and number of hidden parts

    def follow(self, entries: Mapping[str, float]) -> None:
        """Gets the index of the record of each late part, which may be infinite."""
        self._entries, self.complete_at = entries, max(entries.values(), default=0)
        self._signatures.clear()

    def loaded(self, attributes: Collection[str], fields: Collection[tuple[int, str]]) -> None:
        """Gets what a snapshot lacks. `fields` is Reader.absent."""
        classes = {id(record.fields): name for name, record in self._records.items()}
        self._absent = {*(f"self.{name}" for name in attributes), *(f"{classes[each]}.{key}" for each, key in fields)}
        self.index = None

    def records(self) -> Mapping[str, Record]:
        """The classes as they are written now."""
        return {name: dataclasses.replace(record, fields=self._fields(f"{name}.{{}}", record.fields))
                for name, record in self._records.items()} if any(map(self._hides, self._entries)) else self._records

    def attribute(self, name: str, first_values: Callable[[], Mapping[str, Any]]) -> Field:
        return self._field(f"self.{name}", Field(default=lambda: first_values()[name]))

    def signature(self, whole: Signature) -> Signature:
        """Encodes the timers and the result of the running command."""
        key = id(whole), sum(map(self._hides, self._entries))
        if key not in self._signatures:
            self._signatures[key] = whole.writing(self._fields(f"{whole.name}({{}})", whole.fields), self.records())
        return self._signatures[key]

    def _hides(self, name: str) -> bool:
        if self.index is None:
            return name in self._entries and name in self._absent
        return self.index < self._entries.get(name, 0)

    def _fields(self, pattern: str, fields: Mapping[str, Field]) -> dict[str, Field]:
        return {key: self._field(pattern.format(key), field) for key, field in fields.items()}

    def _field(self, name: str, field: Field) -> Field:
        if field.default is not None and field.left_out is None and self._hides(name):
            with contextlib.suppress(Unfit):  # a first value may contain itself
                return dataclasses.replace(field, left_out=encode_default(field.default(), self._records))
        return field
