"""Reads each command by the schema that the cluster had recorded at its index.

Any bytes can enter the log, and a release that knows more names would apply a call that the others refuse, during an
upgrade or in a replay. So it acts as if it lacked what was not recorded yet, and gives the others' reply.

    add(note) is recorded at entry 70    a call with a note is malformed at 69, and valid at 71, in every release
"""
import dataclasses
import enum
import math
from typing import Any, Callable, Collection, Mapping

from ._typed_decoding import Reader
from ._typed_description import MENTIONED, Line, is_excepted, name_of_member
from ._typed_encoding import ANY_VERSION, Field, Record, Unfit
from ._typed_schema import Schema
from ._typed_words import may_fit


class Recorded:
    def __init__(self, text: bytes, own: Collection[Line], schema: Schema) -> None:
        self._entries: dict[str, dict[str, int]] = {}  # by name and type
        for row in text.decode().split("\n")[:-1]:
            name, types, _, index = row.split("\t")
            self._entries.setdefault(name, {}).update(dict.fromkeys(types.split(" "), int(index)))
        exceptions = [line.name for line in own if line.kind == "exception"]
        self._own = [line for line in own if line.kind in ("part", "required") and (line.command or line.owner)
                     and not is_excepted(line.name, exceptions)]
        self._schema = schema
        self._view = View({}, (), schema)
        self._first, self._end, self._version = 0, 0.0, 0  # for which the view holds
        # Commands up to this version and from this index on are read with all that this release has.
        self.complete_version = ANY_VERSION
        self.complete_at = max((self._entries.get(line.name, {}).get(word, math.inf)
                                for line in self._own for word in line.types.split(" ")), default=0)
        # For LateParts: the parts that came after their owners, with their entries.
        self.late = {line.name.removeprefix(MENTIONED): self._entry_of(line.name) for line in own
                     if line.kind in ("part", "attribute") and not is_excepted(line.name, exceptions)
                     and self._entry_of(line.name) > self._entry_of(line.owner or "self")}

    def _entry_of(self, name: str) -> float:
        return min(self._entries.get(name, {}).values(), default=math.inf)

    def view_for(self, call: bytes, index: int, version: int) -> "View | None":
        """None if the call cannot have a part that was missing then."""
        if not self._first <= index < self._end or version != self._version:
            self._move_to(index, version)
        for sign in self._view.signs:
            if sign in call:
                return self._view
        return None

    def _move_to(self, index: int, version: int) -> None:
        entries = {0, *(entry for types in self._entries.values() for entry in types.values())}
        self._first = max(entry for entry in entries if entry <= index)
        self._end = min((entry for entry in entries if entry > index), default=math.inf)
        self._version = version
        known = {name: {word for word, entry in types.items() if entry <= index}
                 for name, types in self._entries.items()}
        self._view = View(known, [line for line in self._own if line.since <= version], self._schema)
        if not self._view.signs and self._end == math.inf:  # a version may stay unused for long
            self.complete_version, self.complete_at = version, self._first


def _name_in_calls(line: Line) -> str:
    """A text that every call with this part contains. A flag travels as a number."""
    name = line.name[len(line.command or line.owner):].strip("().")
    return name if name.isidentifier() and not line.types.isdigit() else line.command or line.owner


class View:
    """Where this release has more than the cluster had at some entry."""

    def __init__(self, known: Mapping[str, set[str]], own: Collection[Line], schema: Schema) -> None:
        self.own = {line.name: set(line.types.split(" ")) for line in own}
        newer = [line for line in own if (not line.owner or known.get(line.owner))
                 and not self.own[line.name] <= known.get(line.name, set())]
        self.earlier = {line.name: known.get(line.name, set()) for line in newer}  # no words: it was missing
        self.signs = {_name_in_calls(line).encode() for line in newer}
        self.places = {id(record.fields): f"{name}.{{}}" for name, record in schema.catalog.records.items()}
        self.places.update((id(each.fields), f"{name}({{}})") for name, each in schema.signatures.items())

    def lacks(self, name: str) -> bool:
        return name in self.earlier and not self.earlier[name]

    def refuses(self, name: str, value: Any) -> bool:
        return name in self.earlier and not may_fit(value, self.earlier[name]) and may_fit(value, self.own[name])


@dataclasses.dataclass
class NotRecorded:
    """Replaces an argument, so that its check fails where that of the earlier release did."""


class EarlierReader(Reader):
    def __init__(self, data: bytes, records: Mapping[str, Record], view: View) -> None:
        super().__init__(data, records)
        self._view = view
        self._refused: set[str] = set()  # parameters

    def fields(self, fields: Mapping[str, Field]) -> dict[str, Any]:
        name_of = self._view.places[id(fields)].format
        values = super().fields({key: Field(ANY_VERSION + 1 if self._view.lacks(name_of(key)) else field.since,
                                            field.default and NotRecorded) for key, field in fields.items()})
        for key, value in values.items():
            if (default := fields[key].default) and isinstance(value, NotRecorded):
                values[key] = default()
            elif self._view.refuses(name_of(key), value):
                self._refused.add(self.field if self._depth else key)
        for key in () if self._depth else self._refused:
            if self._view.refuses(name_of(key), values[key]) or self._is_checked(name_of(key)):
                values[key] = self._replacement(name_of(key), key)
        return values

    def _is_checked(self, name: str) -> bool:
        """The fields of a class are not checked within Any."""
        words = self._view.earlier.get(name) or self._view.own.get(name) or {"*"}
        return not any(word.endswith("*") for word in words)

    def _replacement(self, name: str, key: str) -> NotRecorded:
        if "*" in self._view.own[name]:  # no check would fail
            self.field = key
            raise Unfit("not all members take this type yet")
        return NotRecorded()

    def _record(self, record: Record, keep: Callable[[Any], Any]) -> Any:
        kind = record.kind
        if not issubclass(kind, enum.Enum) or issubclass(kind, enum.IntFlag):  # which keeps unknown bits
            return super()._record(record, keep)
        missing = [key for key in kind.__members__ if self._view.lacks(name_of_member(kind, key))]
        if issubclass(kind, enum.Flag):
            value = super()._record(record, keep)
            bits = sum(kind[key].value for key in missing if kind[key] in value and kind[key].name == key)
            boundary = getattr(kind, "_boundary_", "strict")  # Python 3.11.2 drops unknown bits by default
            if boundary == "conform":
                return kind(value.value & ~bits)
            is_missing = bits != 0 and boundary != "keep"
        else:
            name = self.text()
            value, is_missing = kind[name], name in missing
        if is_missing:
            raise Unfit(f"not all members know {value} yet")
        return value
