"""Values as CBOR (RFC 8949). docs/internals/formats.md describes the format, whose bytes never change.

General CBOR libraries sort the keys of a dict in their deterministic mode, and do not tell a tuple from a list. Either
would make a replica that has loaded a snapshot behave differently from one that has not.
"""
import collections
import dataclasses
import datetime
import decimal
import enum
import functools
import pathlib
import struct
import threading
import uuid
from typing import Any, Callable, Collection, Iterable, Mapping, get_origin

MESSAGE_DEPTH = 64
STATE_DEPTH = 128  # more, so that a state can hold any argument. A level takes five of the 1,000 frames of Python
ANY_VERSION = 2**32 - 1
_POSTPONING_DEPTH = 32  # in a state; leaves the depth of a message for what cannot be postponed
LATER = "py.later"
POSTPONED: dict[str, type] = {"py.list": list, "py.dict": dict}  # besides dataclasses

UNSIGNED, NEGATIVE, BYTES, TEXT, ARRAY, MAP, TAG = range(0, 0xE0, 0x20)
BIG, BIG_NEGATIVE, OBJECT, SHAREABLE, SHARED, SET = 2, 3, 27, 28, 29, 258  # tags in IANA's registry
FALSE, TRUE, NONE, FLOAT = 0xF4, 0xF5, 0xF6, 0xFB
_NAN = b"\x7f\xf8\0\0\0\0\0\0"  # the sign of a computed NaN depends on the processor
DOUBLE = struct.Struct(">d")
_DECIMALS = decimal.Context(capitals=1, traps=[decimal.InvalidOperation])  # not the thread's, which users change


class Unfit(Exception):
    """A value that cannot be encoded or has the wrong type, or bytes that are not a value."""

    def __init__(self, problem: str) -> None:
        super().__init__(problem)
        self._places: list[str] = []

    def within(self, place: str) -> "Unfit":
        self._places.append(place)
        return self

    def __str__(self) -> str:
        place = "".join(reversed(self._places[-8:])).lstrip(".")
        return f"{place}: {self.args[0]}" if place else str(self.args[0])


class OverBudget(Exception):
    """A trial has written as many values as it may."""


@dataclasses.dataclass(frozen=True)
class Field:
    """A parameter of a method, or a field of a class."""
    since: int = 1
    default: Callable[[], Any] | None = None
    left_out: bytes | None = None  # the encoded default of a later version's field, which older ones must not see


@dataclasses.dataclass(frozen=True)
class Record:
    """A dataclass, a named tuple or an enum."""
    kind: Any
    fields: dict[str, Field]
    has_identity: bool = False  # whether it matters that two references lead to the same object


class _Querying(threading.local):
    is_active = False


querying = _Querying()


class QuietDefaults(collections.defaultdict[Any, Any]):
    """A defaultdict to which a query adds no keys, because a query runs on only one replica."""

    def __missing__(self, key: Any) -> Any:
        if querying.is_active and self.default_factory is not None:
            return self.default_factory()
        return super().__missing__(key)


def _clock_parts(value: datetime.datetime | datetime.time) -> list[Any]:
    offset = value.utcoffset()
    if offset is None and value.tzinfo is not None:
        raise Unfit("a time in a zone needs a date")
    return [value.hour, value.minute, value.second, value.microsecond, value.fold,
            None if offset is None else offset // datetime.timedelta(microseconds=1)]


def _time(hour: int, minute: int, second: int, microsecond: int, fold: int, offset: int | None) -> datetime.time:
    zone = None if offset is None else datetime.timezone(datetime.timedelta(microseconds=offset))
    return datetime.time(hour, minute, second, microsecond, zone, fold=fold)


def _datetime(year: int, month: int, day: int, *clock: Any) -> datetime.datetime:
    return datetime.datetime.combine(datetime.date(year, month, day), _time(*clock))


# Immutable classes: the name, the parts of a value, and the value of these parts.
_IMMUTABLE: dict[type, tuple[str, Callable[[Any], Any], Callable[..., Any]]] = {
    tuple: ("py.tuple", lambda value: value, lambda *parts: parts),
    decimal.Decimal: ("py.Decimal", lambda value: [_DECIMALS.to_sci_string(value)],
                      lambda text: decimal.Decimal(text + "", _DECIMALS)),
    uuid.UUID: ("py.UUID", lambda value: [value.bytes], lambda data: uuid.UUID(bytes=data + b"")),
    datetime.date: ("py.date", lambda value: [value.year, value.month, value.day], datetime.date),
    datetime.time: ("py.time", _clock_parts, _time),
    datetime.datetime: ("py.datetime", lambda value: [value.year, value.month, value.day, *_clock_parts(value)],
                        _datetime),
    datetime.timedelta: ("py.timedelta", lambda value: [value.days, value.seconds, value.microseconds],
                         datetime.timedelta),
    pathlib.PosixPath: ("py.Path", lambda value: [str(value)], pathlib.PosixPath),
    pathlib.PurePosixPath: ("py.PurePath", lambda value: [str(value)], pathlib.PurePosixPath),
}
BUILDERS = {name: build for name, _, build in _IMMUTABLE.values()}
_MAPPINGS: dict[type, str] = {collections.OrderedDict: "py.OrderedDict", collections.Counter: "py.Counter"}
EMPTY_MAPPINGS = {name: kind for kind, name in _MAPPINGS.items()}
FACTORIES: dict[str, Any] = {f"py.{kind.__name__}": kind for kind in (
    bool, int, float, str, bytes, list, tuple, dict, set, collections.deque, collections.Counter, decimal.Decimal)}
MUTABLE = frozenset({list, dict, set, bytearray, collections.deque, collections.defaultdict, QuietDefaults, *_MAPPINGS})
BUILT_IN = frozenset({type(None), bool, int, float, str, bytes, frozenset, *_IMMUTABLE, *MUTABLE})


def encode(value: Any, records: Mapping[str, Record], max_version: int = ANY_VERSION) -> bytes:
    writer = Writer(records, max_version=max_version)
    writer.value(value)
    return bytes(writer.data)


def encode_default(value: Any, records: Mapping[str, Record]) -> bytes:
    """For `Field.left_out`."""
    writer = DefaultWriter(records, float("inf"))
    writer.value(value)
    return bytes(writer.data)


@functools.lru_cache(maxsize=4096)
def encoded_name(name: str) -> bytes:
    return encode(name, {})


class Writer:
    """Appends values to `data`, without fields after `max_version`. `version` is the highest among those written."""

    def __init__(self, records: Mapping[str, Record], start: bytes = b"", max_version: int = ANY_VERSION) -> None:
        self.data = bytearray(start)
        self.version = 1
        self._records = records
        self._max_version = max_version
        self._depth_left = MESSAGE_DEPTH

    def value(self, value: Any) -> None:
        kind = type(value)
        if kind is str:
            text = value.encode("utf-8", "surrogatepass")
            self._head(TEXT, len(text))
            self.data += text
        elif kind is int:
            self._integer(value)
        elif value is None:
            self.data.append(NONE)
        elif kind is bool:
            self.data.append(TRUE if value else FALSE)
        elif kind is float:
            self.data.append(FLOAT)
            self.data += DOUBLE.pack(value) if value == value else _NAN
        elif kind is bytes:
            self._head(BYTES, len(value))
            self.data += value
        elif hasattr(kind, "_keel_plain"):  # one of Keel's own subclasses, such as a lock's token
            self.value(kind._keel_plain(value))
        elif self._depth_left == 0:
            raise Unfit("the value is nested too deeply, or contains itself")
        elif not self._refer_to(value):
            self._depth_left -= 1
            self._compound(value, kind)
            self._depth_left += 1

    def fields(self, fields: Mapping[str, Field], values: Mapping[str, Any]) -> None:
        """A map from names to values, in the order of `values`. Both mappings have the same keys."""
        for name, field in fields.items():
            if field.left_out is not None:
                if field.since > self._max_version or self._is_default(values[name], field):
                    values = {other: value for other, value in values.items() if other != name}
                else:
                    self.version = max(self.version, field.since)
        self._head(MAP, len(values))
        self._named(values)

    def _named(self, values: Mapping[str, Any]) -> None:
        for name, value in values.items():
            self.data += encoded_name(name)
            try:
                self.value(value)
            except Unfit as unfit:
                raise unfit.within(f".{name}")

    def _is_default(self, value: Any, field: Field) -> bool:
        writer = self._default_writer(len(field.left_out or b""))
        try:
            writer.value(value)
        except Unfit:
            return False
        return writer.data == field.left_out

    def _default_writer(self, limit: int) -> "Writer":
        return DefaultWriter(self._records, limit)

    def _refer_to(self, value: Any) -> bool:
        """Writes a reference if the value was written before. Messages have none."""
        return False

    def _head(self, major: int, number: int) -> None:
        if number < 24:
            self.data.append(major | number)
        else:
            power = 0 if number < 2**8 else 1 if number < 2**16 else 2 if number < 2**32 else 3
            self.data.append(major | 24 + power)
            self.data += number.to_bytes(1 << power, "big")

    def _integer(self, value: int) -> None:
        number = value if value >= 0 else -1 - value
        if number < 2**64:
            self._head(UNSIGNED if value >= 0 else NEGATIVE, number)
        else:
            self._head(TAG, BIG if value >= 0 else BIG_NEGATIVE)
            self.value(number.to_bytes((number.bit_length() + 7) // 8, "big"))

    def _compound(self, value: Any, kind: type) -> None:
        if kind is list:
            self._head(ARRAY, len(value))
            self._items(value)
        elif kind is dict:
            self._pairs(value)
        elif kind is set:
            self._head(TAG, SET)
            self._head(ARRAY, len(value))
            self._members(value)
        elif kind in _IMMUTABLE:
            name, parts_of, _ = _IMMUTABLE[kind]
            parts = parts_of(value)
            self._object(name, len(parts))
            self._items(parts)
        elif kind is frozenset:
            self._object("py.frozenset", len(value))
            self._members(value)
        elif kind is bytearray:
            self._object("py.bytearray", 1)
            self.value(bytes(value))
        elif kind is collections.deque:
            self._object("py.deque", 1 + len(value))
            self.value(value.maxlen)
            self._items(value)
        elif kind in _MAPPINGS:
            self._object(_MAPPINGS[kind], 1)
            self._pairs(value)
        elif kind is collections.defaultdict or kind is QuietDefaults:
            self._object("py.defaultdict", 2)
            self.value(self._name_of_factory(value.default_factory))
            self._pairs(value)
        else:
            self._record(value, self._record_of(kind))

    def _object(self, name: str, parts: int) -> None:
        self._head(TAG, OBJECT)
        self._head(ARRAY, 1 + parts)
        self.value(name)

    def _items(self, items: Iterable[Any]) -> None:
        for position, item in enumerate(items):
            try:
                self.value(item)
            except Unfit as unfit:
                raise unfit.within(f"[{position}]")

    def _pairs(self, pairs: Mapping[Any, Any]) -> None:
        self._head(MAP, len(pairs))
        for key, item in pairs.items():
            self.value(key)
            try:
                self.value(item)
            except Unfit as unfit:
                raise unfit.within(f"[{key!r:.40}]")

    def _members(self, members: Collection[Any]) -> None:
        """Sorted by their bytes, because the order of a set differs between processes."""
        whole, encoded = self.data, []
        for member in members:
            self.data = bytearray()
            self.value(member)
            encoded.append(self.data)
        self.data = whole
        self.data += b"".join(sorted(encoded))

    def _name_of_factory(self, factory: Any) -> str | None:
        name = getattr(factory, "__name__", "")
        if factory is None or FACTORIES.get(f"py.{name}") is factory:
            return factory and f"py.{name}"
        if name in self._records and self._records[name].kind is factory:
            return name
        raise Unfit("the factory of a defaultdict must be a class such as int or list, or a dataclass")

    def _record_of(self, kind: type) -> Record:
        record = self._records.get(kind.__name__)
        if record is not None and record.kind is kind:
            return record
        if is_record(kind):
            raise Unfit(f"the machine does not know the class {kind.__name__}: name it in the annotation of a "
                        "parameter, a result or an attribute of the machine's class")
        raise Unfit(f"cannot encode a value of type {kind.__name__}: use plain data, a dataclass or an enum")

    def _record(self, value: Any, record: Record) -> None:
        self._object(record.kind.__name__, 1)
        if isinstance(value, enum.Enum):
            self.value(value.value if isinstance(value, enum.Flag) else value.name)
        else:
            self.fields(record.fields, self._fields_of(value, record))

    def _fields_of(self, value: Any, record: Record) -> dict[str, Any]:
        check_attributes(value, record)
        try:
            return {name: getattr(value, name) for name in record.fields}
        except AttributeError as error:
            raise Unfit(str(error)) from None


def check_attributes(value: Any, record: Record) -> None:
    for name in getattr(value, "__dict__", ()):
        if name not in record.fields and name != "__orig_class__" and not isinstance(
                getattr(record.kind, name, None), functools.cached_property):
            raise Unfit(f"the attribute {name} is not a field of {record.kind.__name__}, and would be lost")


class DefaultWriter(Writer):
    """Leaves out no field, and gives up early: the value may lead to the whole state, and back to itself."""

    def __init__(self, records: Mapping[str, Record], limit: float) -> None:
        super().__init__(records)
        self._limit = limit

    def _refer_to(self, value: Any) -> bool:
        if len(self.data) + _length_of(value) > self._limit:
            raise Unfit("longer than the default")
        return False

    def _is_default(self, value: Any, field: Field) -> bool:
        return False


class StateWriter(Writer):
    """Also records which references lead to one mutable object. Raises OverBudget beyond `budget` items.

    A path through objects that refer to each other, such as users and their friends, can be as long as the state is
    large. So a list, dict or mutable dataclass that lies deep is only announced there, and `finish` writes it.
    """

    def __init__(self, records: Mapping[str, Record], start: bytes = b"", budget: float = float("inf")) -> None:
        super().__init__(records, start)
        self._depth_left = STATE_DEPTH
        self._budget = budget
        self._numbers: dict[int, int] = {}  # by id()
        self._written: list[Any] = []  # keeps each id() in use
        self._is_in_set = False
        self._postponed: list[Any] = []

    def finish(self) -> None:
        for value in self._postponed:  # which grows meanwhile
            try:
                self._compound(value, type(value))
            except Unfit as unfit:
                raise unfit.within(f".<a deep {type(value).__name__}>")

    def _refer_to(self, value: Any) -> bool:
        kind = type(value)
        self._budget -= 1 + _length_of(value)
        if self._budget < 0:
            raise OverBudget
        if kind in (datetime.datetime, datetime.time) and not isinstance(value.tzinfo, datetime.timezone | None):
            raise Unfit("the rules of a time zone differ between machines: keep times in UTC or with a fixed offset")
        if kind not in MUTABLE and (kind in BUILT_IN or not self._record_of(kind).has_identity):
            return False
        if self._is_in_set:
            raise Unfit(f"a member of a set must be immutable: give {kind.__name__} frozen=True and eq=True")
        number = self._numbers.setdefault(id(value), len(self._written))
        if number < len(self._written):
            self._head(TAG, SHARED)
            self._head(UNSIGNED, number)
            return True
        self._written.append(value)
        self._head(TAG, SHAREABLE)
        if STATE_DEPTH - self._depth_left < _POSTPONING_DEPTH or kind in MUTABLE and kind not in POSTPONED.values():
            return False
        self._object(LATER, 1)
        self.value(f"py.{kind.__name__}" if kind in MUTABLE else kind.__name__)
        self._postponed.append(value)
        return True

    def _is_default(self, value: Any, field: Field) -> bool:
        return id(value) not in self._numbers and super()._is_default(value, field)

    def _members(self, members: Collection[Any]) -> None:
        before, self._is_in_set = self._is_in_set, True
        super()._members(members)
        self._is_in_set = before


def _length_of(value: Any) -> int:
    return len(value) if type(value) in MUTABLE or type(value) in (tuple, frozenset) else 0


def is_record(kind: object) -> bool:
    return isinstance(kind, type) and get_origin(kind) is None and (
        dataclasses.is_dataclass(kind) or issubclass(kind, enum.Enum)
        or issubclass(kind, tuple) and hasattr(kind, "_fields"))
