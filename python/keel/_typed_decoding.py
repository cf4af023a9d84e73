"""Reads what _typed_encoding.py writes."""
import collections
import enum
from typing import Any, Callable, Mapping

from ._typed_encoding import (ANY_VERSION, ARRAY, BIG, BIG_NEGATIVE, BUILDERS, BYTES, DOUBLE, EMPTY_MAPPINGS, FACTORIES,
                              FALSE, FLOAT, LATER, MAP, MESSAGE_DEPTH, NEGATIVE, NONE, OBJECT, POSTPONED, SET,
                              SHAREABLE, SHARED, STATE_DEPTH, TAG, TEXT, TRUE, UNSIGNED, Field, QuietDefaults, Record,
                              Unfit)


class UnknownName(Unfit):
    """A field, a class or a member of an enum that this release lacks."""


class Reader:
    """Takes values from any bytes, and raises Unfit if there are none. Memory grows only with the bytes read.

    A field of a later version than `version` is as unknown as it is to the release of that version. Unknown fields are
    errors, unless `skips_unknown`.
    """

    def __init__(self, data: bytes, records: Mapping[str, Record], *, is_state: bool = False,
                 skips_unknown: bool = False) -> None:
        self.version = ANY_VERSION
        self.field = ""  # the outermost field that was begun last
        self.absent: set[tuple[int, str]] = set()  # fields that have got their defaults, with the id() of their mapping
        self._data = data
        self._position = 0
        self._records = records
        self._skips_unknown = skips_unknown
        self._depth = 0
        self._max_depth = STATE_DEPTH if is_state else MESSAGE_DEPTH
        self._shared: list[Any] | None = [] if is_state else None
        self._unfilled: list[tuple[Any, list[tuple[Any, Any]]]] = []  # mappings with their pairs
        self._postponed: list[Any] = []  # empty until `end`

    def array(self) -> int:
        """Begins an array, and returns its length."""
        return self._expect(ARRAY, "an array")

    def map(self) -> int:
        """Begins a map, and returns the number of its pairs."""
        return self._expect(MAP, "a map")

    def number(self) -> int:
        return self._expect(UNSIGNED, "a number")

    def text(self) -> str:
        data, start = self._data, self._position + 1
        if start <= len(data) and 0 <= (size := data[start - 1] - TEXT) < 24:  # most are short names
            text = data[start:start + size]
            if len(text) == size and text.isascii():
                self._position = start + size
                return text.decode()
        return self._text(self._expect(TEXT, "text"))

    def end(self) -> None:
        for empty in self._postponed:  # which grows meanwhile
            first, number = self._head()
            self._compound(first & 0xE0, number, lambda new: _the_same_kind(empty, new))
        if self._position != len(self._data):
            raise Unfit(f"unexpected data at byte {self._position}")
        for pairs, items in self._unfilled:
            for key, item in items:
                pairs[key] = item

    def value(self) -> Any:
        first, number = self._head()
        major = first & 0xE0
        if major == TEXT:
            return self._text(number)
        if major == UNSIGNED:
            return number
        if major == NEGATIVE:
            return -1 - number
        if major == BYTES:
            return self._take(number)
        if first == FLOAT:
            return DOUBLE.unpack_from(self._data, self._position - 8)[0]
        if FALSE <= first <= NONE:
            return None if first == NONE else first == TRUE
        if major == TAG and number in (BIG, BIG_NEGATIVE):
            magnitude = int.from_bytes(self._take(self._expect(BYTES, "bytes")), "big")
            return magnitude if number == BIG else -1 - magnitude
        if self._depth == self._max_depth:
            raise Unfit("the value is nested too deeply")
        self._depth += 1
        try:
            return self._compound(major, number, _as_it_is)
        except (TypeError, ValueError, ArithmeticError, LookupError, AttributeError, AssertionError) as error:
            raise Unfit(f"invalid value before byte {self._position}: {error}") from None  # says its class, or hash()
        finally:
            self._depth -= 1

    def fields(self, fields: Mapping[str, Field]) -> dict[str, Any]:
        """The values of all fields. Those that are missing get their defaults."""
        values = {}
        for _ in range(self.map()):
            name = self.text()
            if self._depth == 0:
                self.field = name
            field = fields.get(name)
            if field is not None and field.since <= self.version and name not in values:
                values[name] = self.value()
            elif self._skips_unknown:
                self._skip()
            else:
                raise UnknownName(f"unknown or repeated field {name!r:.80}")
        if len(values) < len(fields):
            for name, field in fields.items():
                if name in values:
                    continue
                if field.default is None:
                    self.field = self.field if self._depth else name
                    raise Unfit(f"missing field {name!r}")
                values[name] = field.default()
                self.absent.add((id(fields), name))
        return values

    def _head(self) -> tuple[int, int]:
        try:
            first = self._data[self._position]
        except IndexError:
            raise Unfit("the data ends too early") from None
        self._position += 1
        number = first & 0x1F
        if number < 24:
            return first, number
        if number > 27:
            raise Unfit(f"invalid byte {first:#x} at {self._position - 1}")
        return first, int.from_bytes(self._take(1 << number - 24), "big")

    def _expect(self, major: int, what: str) -> int:
        first, number = self._head()
        if first & 0xE0 != major:
            raise Unfit(f"expected {what} before byte {self._position}")
        return number

    def _take(self, size: int) -> bytes:
        start = self._position
        self._position += size
        if self._position > len(self._data):
            raise Unfit("the data ends too early")
        return self._data[start:self._position]

    def _text(self, size: int) -> str:
        try:
            return self._take(size).decode("utf-8", "surrogatepass")
        except UnicodeDecodeError:
            raise Unfit(f"invalid UTF-8 before byte {self._position}") from None

    def _skip(self) -> None:
        left = 1
        while left:
            first, number = self._head()
            major = first & 0xE0
            left += {ARRAY: number, MAP: 2 * number, TAG: 1}.get(major, 0) - 1
            if major in (BYTES, TEXT):
                self._take(number)

    def _compound(self, major: int, number: int, keep: Callable[[Any], Any]) -> Any:
        """`keep` gets a mutable object before its parts, which may refer to it, and returns the one to fill."""
        if major == TAG and self._shared is not None:
            if number == SHARED:
                return self._shared[self.number()]
            if number == SHAREABLE:
                first, number = self._head()
                major, keep = first & 0xE0, self._share
        if major == ARRAY:
            return self._items(keep([]), number)
        if major == MAP:
            return self._pairs(keep({}), number)
        if major == TAG and number == SET:
            members = keep(set())
            members.update(self._items([], self.array()))
            return members
        if major == TAG and number == OBJECT and (size := self.array()):
            return self._object(self.text(), size - 1, keep)
        raise Unfit(f"unknown kind of value before byte {self._position}")

    def _share(self, value: Any) -> Any:
        assert self._shared is not None
        self._shared.append(value)
        return value

    def _items(self, items: Any, count: int) -> Any:
        for _ in range(count):
            items.append(self.value())
        return items

    def _pairs(self, pairs: Any, count: int) -> Any:
        """In a state, a key may be an object whose fields are still being read, and so cannot be hashed yet."""
        later: list[tuple[Any, Any]] = []
        for _ in range(count):
            key = self.value()
            if later or self._shared is not None and type(key) not in (str, int, bytes):
                later.append((key, self.value()))
            else:
                pairs[key] = self.value()
        if later:
            self._unfilled.append((pairs, later))
        return pairs

    def _object(self, name: str, parts: int, keep: Callable[[Any], Any]) -> Any:
        if name in BUILDERS:
            return BUILDERS[name](*self._items([], parts))
        if name == "py.frozenset":
            return frozenset(self._items([], parts))
        if name == "py.deque" and parts >= 1:
            return self._items(keep(collections.deque(maxlen=self.value())), parts - 1)
        if name == "py.bytearray" and parts == 1:
            return keep(bytearray(self._take(self._expect(BYTES, "bytes"))))
        if name in EMPTY_MAPPINGS and parts == 1:
            return self._pairs(keep(EMPTY_MAPPINGS[name]()), self.map())
        if name == "py.defaultdict" and parts == 2:
            named = self.value()
            factory = None if named is None else FACTORIES.get(named) or self._records[named].kind
            return self._pairs(keep(QuietDefaults(factory)), self.map())
        if name == LATER and parts == 1 and self._shared is not None:
            kind = self.text()
            empty = POSTPONED[kind]() if kind in POSTPONED else object.__new__(self._records[kind].kind)
            self._postponed.append(empty)
            return keep(empty)
        if name in self._records and parts == 1:
            return self._record(self._records[name], keep)
        raise UnknownName(f"unknown class {name!r:.80}")

    def _record(self, record: Record, keep: Callable[[Any], Any]) -> Any:
        if issubclass(record.kind, enum.Flag):
            return record.kind(self.value())
        if issubclass(record.kind, enum.Enum):
            try:
                return record.kind[self.text()]
            except KeyError as member:
                raise UnknownName(f"unknown member {member!s:.80} of {record.kind.__name__}") from None
        if issubclass(record.kind, tuple):
            values = self.fields(record.fields)
            return tuple.__new__(record.kind, [values[name] for name in record.kind._fields])
        value = keep(object.__new__(record.kind))  # __post_init__ has had its effect on the fields already
        values = self.fields(record.fields)
        for name in record.kind.__dataclass_fields__:  # in the order of __init__, which `vars` shows
            if name in values:
                object.__setattr__(value, name, values[name])
        return value


def _the_same_kind(announced: Any, found: Any) -> Any:
    if type(found) is not type(announced):
        raise Unfit(f"expected the content of a {type(announced).__name__}")
    return announced


def _as_it_is(value: Any) -> Any:
    return value
