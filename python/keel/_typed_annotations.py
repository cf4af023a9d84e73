"""What annotations say about values: which classes may be decoded, and which values fit."""
import collections.abc
import copy
import dataclasses
import enum
import functools
import inspect
import sys
import types
import typing
from typing import Annotated, Any, Callable, Literal, Mapping, get_args, get_origin

from ._typed_encoding import ANY_VERSION, BUILT_IN, Field, Record, Unfit, encode, encode_default, is_record

Check = Callable[[Any], None]  # raises Unfit


@dataclasses.dataclass(frozen=True)
class Since:
    """Marks a parameter, field or attribute that a later `machine_version` has added. It needs a default.

    For example: `note: Annotated[str, keel.Since(2)] = ""`.
    """
    version: int

    def __post_init__(self) -> None:
        if type(self.version) is not int or not 1 <= self.version <= ANY_VERSION:
            raise ValueError(f"invalid version {self.version!r}: expected 1 to {ANY_VERSION}")


def since_of(annotation: Any) -> int:
    marks = get_args(annotation)[1:] if get_origin(annotation) is Annotated else ()
    return max((mark.version for mark in marks if isinstance(mark, Since)), default=1)


def without_marks(annotation: Any) -> Any:
    """Of a parameter, a field or an attribute, where Since belongs."""
    return get_args(annotation)[0] if get_origin(annotation) is Annotated else annotation


def globals_of(kind: type) -> dict[str, Any]:
    return getattr(sys.modules.get(kind.__module__), "__dict__", {})


def _anything(_: Any) -> None:
    pass


def _mismatch(expected: str, value: Any) -> Unfit:
    return Unfit(f"expected {expected}, not {type(value).__name__}")


def _instance(kind: type) -> Check:
    kinds: tuple[type, ...] = (float, int) if kind is float else (kind,)

    def check(value: Any) -> None:
        if not isinstance(value, kinds):
            raise _mismatch(kind.__name__, value)
    return check


def _literal(choices: tuple[Any, ...]) -> Check:
    def check(value: Any) -> None:
        if not any(type(value) is type(choice) and value == choice for choice in choices):
            raise Unfit(f"expected one of {', '.join(map(repr, choices))}")
    return check


def _union(alternatives: list[Check], name: str) -> Check:
    def check(value: Any) -> None:
        for alternative in alternatives:
            try:
                return alternative(value)
            except Unfit:
                pass
        raise Unfit(f"this {type(value).__name__} is not a valid {name}")
    return check


def or_none(check: Check) -> Check:
    """For `note: str = None`."""
    return lambda value: None if value is None else check(value)


def _check_at(place: Any, check: Check, value: Any) -> None:
    try:
        check(value)
    except Unfit as unfit:
        raise unfit.within(f"[{place!r:.40}]" if type(place) is not int or place.bit_length() < 64 else "[...]")


def _collection(outer: Check, inner: Check) -> Check:
    def check(value: Any) -> None:
        outer(value)
        if type(value) not in BUILT_IN and not isinstance(value, tuple):  # a generator may never end
            raise _mismatch("a list, tuple or set", value)
        for position, item in enumerate(value):
            _check_at(position, inner, item)
    return check


def _mapping(outer: Check, keys: Check, items: Check = _instance(int)) -> Check:
    def check(value: Any) -> None:
        outer(value)
        for key, item in value.items():
            _check_at(key, keys, key)
            _check_at(key, items, item)
    return check


def _tuple(parts: list[Check]) -> Check:
    def check(value: Any) -> None:
        if not isinstance(value, tuple) or len(value) != len(parts):
            raise _mismatch(f"a tuple of {len(parts)}", value)
        for position, (part, item) in enumerate(zip(parts, value)):
            _check_at(position, part, item)
    return check


class Catalog:
    """The classes that one machine's values may have. Nothing else is ever built from bytes."""

    def __init__(self, scope: Mapping[str, Any]) -> None:
        """`scope` has the names that annotations may use besides those of their module."""
        self.records: dict[str, Record] = {}
        self.newest_version = 1
        self.annotations: dict[str, tuple[Any, dict[str, Any]]] = {}  # and globals, by `Job.title` or `self.jobs`
        self._scope = dict(scope)
        self._field_checks: dict[type, dict[str, Check]] = {}
        self._named_checks: dict[Any, Check] = {}  # of aliases and TypedDicts, which may refer to themselves

    def resolve(self, annotation: Any, names: dict[str, Any]) -> Any:
        """Evaluates what is written as text. `names` are the globals of the place."""
        holder = types.SimpleNamespace(__annotations__={"it": annotation})
        try:
            return typing.get_type_hints(holder, names, self._scope, include_extras=True)["it"]
        except (NameError, AttributeError, SyntaxError, TypeError) as error:
            raise Unfit(f"cannot evaluate the annotation {annotation!r}: {error}") from None

    def field(self, annotation: Any, default: Callable[[], Any] | None) -> Field:
        since = since_of(annotation)
        self.newest_version = max(self.newest_version, since)
        if since == 1:
            return Field(1, default)
        if default is None:
            raise Unfit("what is marked with Since needs a default, for the data of earlier versions")
        if not self.is_constant(default):
            raise Unfit("what is marked with Since needs a constant default, which every replica gives to old data")
        return Field(since, default, encode_default(default(), self.records))

    def is_constant(self, default: Callable[[], Any]) -> bool:
        """False for a default_factory such as uuid4 or time.time."""
        return encode(default(), self.records) == encode(default(), self.records)

    def fits_old_data(self, field: Field) -> bool:
        try:
            return field.default is not None and self.is_constant(field.default)
        except Exception:  # a default_factory may raise anything
            return False

    def offer(self, kind: object) -> None:
        """Adds a class that the machine may or may not use, if it is fit for that."""
        if isinstance(kind, type) and is_record(kind) and kind.__name__ not in self.records:
            before = dict(self.records), dict(self._field_checks), dict(self._named_checks), self.newest_version
            try:
                self._add(kind)
            except Unfit:
                self.records.clear()
                self.records.update(before[0])
                self._field_checks, self._named_checks = before[1:3]
            self.newest_version = before[3]

    def check_for(self, annotation: Any, names: dict[str, Any]) -> Check:
        """Also adds the classes that the annotation names. Raises Unfit if no value of that type can be encoded."""
        origin, parts = get_origin(annotation), get_args(annotation)
        if annotation in (Any, object) or isinstance(annotation, typing.TypeVar):
            return _anything
        if annotation is None or annotation is typing.NoReturn:
            return _instance(type(None))
        if since_of(annotation) > 1:
            raise Unfit("Since must mark the whole type of a parameter, an attribute, or a field of a dataclass or a "
                        "named tuple, as in Annotated[str | None, Since(2)]")
        if origin is Annotated or getattr(origin, "_name", "") in ("Final", "Required", "NotRequired", "ReadOnly"):
            return self.check_for(parts[0], names)
        if origin is Literal:
            for choice in parts:
                self.check_for(type(choice), names)
            return _literal(parts)
        if origin in (typing.Union, types.UnionType):
            return _union([self.check_for(part, names) for part in parts], str(annotation).replace("typing.", ""))
        if hasattr(annotation, "__supertype__"):  # a NewType
            return self.check_for(annotation.__supertype__, names)
        kind = origin or annotation
        if isinstance(kind, (str, typing.ForwardRef)) or type(kind).__name__ == "TypeAliasType" or is_typed_dict(kind):
            return self._named(kind, names)
        if not isinstance(kind, type):
            raise Unfit(f"unsupported annotation {annotation!r}")
        return self._class(kind, parts, names)

    def _class(self, kind: type, parts: tuple[Any, ...], names: dict[str, Any]) -> Check:
        inner = [self.check_for(part, names) for part in parts if part not in (..., ())]
        if is_record(kind):
            self._add(kind)
            return functools.partial(self._check_record, kind)
        if getattr(kind, "_is_protocol", False) or not any(issubclass(known, kind) for known in BUILT_IN):
            if not any(is_record(each) for each in kind.__subclasses__()) or getattr(kind, "_is_protocol", False):
                raise Unfit(f"cannot encode a value of type {kind.__name__}: use plain data, a dataclass or an enum")
            self._offer_subclasses(kind)
            return functools.partial(self._check_record, kind)
        if not inner:
            return _instance(kind)
        if kind is tuple and parts[-1] is not ...:
            return _tuple(inner)
        if issubclass(kind, collections.abc.Mapping):
            return _mapping(_instance(kind), *inner)
        return _collection(_instance(kind), inner[0])

    def _named(self, name: Any, names: dict[str, Any]) -> Check:
        key = (name, names.get("__name__"))
        if key not in self._named_checks:
            found: list[Check] = []
            self._named_checks[key] = lambda value: found[0](value)
            if is_typed_dict(name):
                found.append(self._typed_dict(name))
            else:
                found.append(self.check_for(self.resolve(getattr(name, "__value__", name), names), names))
        return self._named_checks[key]

    def keys_of(self, kind: Any) -> tuple[dict[str, Any], list[str]]:
        """The annotations of a TypedDict, and its required keys."""
        hints = {key: self.resolve(hint, globals_of(kind)) for key, hint in kind.__annotations__.items()}
        marks = {key: getattr(get_origin(hint), "_name", "") for key, hint in hints.items()}
        return hints, [key for key, mark in marks.items()
                       if mark == "Required" or mark != "NotRequired" and key in kind.__required_keys__]

    def _typed_dict(self, kind: Any) -> Check:
        hints, required = self.keys_of(kind)
        checks = {key: self.check_for(hint, globals_of(kind)) for key, hint in hints.items()}

        def check(value: Any) -> None:
            if not isinstance(value, dict):
                raise _mismatch("dict", value)
            for key in required:
                if key not in value:
                    raise Unfit(f"missing key {key!r}")
            for key, item in value.items():
                _check_at(key, checks.get(key, _anything), item)
        return check

    def _check_record(self, kind: type, value: Any) -> None:
        if not isinstance(value, kind):
            raise _mismatch(kind.__name__, value)
        for name, check in self._field_checks.get(type(value), {}).items():
            try:
                check(getattr(value, name))
            except Unfit as unfit:
                raise unfit.within(f".{name}")

    def _add(self, kind: Any) -> None:
        known = self.records.get(kind.__name__)
        if known is not None:
            if known.kind is not kind:
                raise Unfit(f"two classes are named {kind.__name__}, in {known.kind.__module__} and {kind.__module__}")
            return
        options = getattr(kind, "__dataclass_params__", None)
        if options is not None and not issubclass(kind, enum.Enum) and any(
                base.__module__ == "builtins" for base in kind.__mro__[1:-1]):
            raise Unfit(f"cannot encode {kind.__name__}, which derives from a built-in class such as Exception")
        has_identity = options is not None and not (options.frozen and options.eq) and not issubclass(kind, enum.Enum)
        record = self.records[kind.__name__] = Record(kind, {}, has_identity)
        checks = self._field_checks[kind] = {}
        if "<locals>" in kind.__qualname__:  # its fields may name it, and its module does not
            self._scope.setdefault(kind.__name__, kind)
        for name, default in sorted(_defaults_of(kind).items()):  # so that the order of the source does not matter
            owner = next((base for base in kind.__mro__ if name in inspect.get_annotations(base)), kind)
            try:
                annotation = self.resolve(inspect.get_annotations(owner).get(name, Any), globals_of(owner))
                checks[name] = self.check_for(without_marks(annotation), globals_of(owner))
                record.fields[name] = self.field(annotation, default)
                self.annotations[f"{kind.__name__}.{name}"] = annotation, globals_of(owner)
            except Unfit as unfit:
                raise Unfit(f"{kind.__name__}.{name}: {unfit}") from None
        self._offer_subclasses(kind)

    def _offer_subclasses(self, kind: type) -> None:
        """`slots=True` makes a class twice, and the first stays listed until the garbage collector has run."""
        for subclass in {(each.__module__, each.__name__): each for each in kind.__subclasses__()}.values():
            self.offer(subclass)


def is_typed_dict(kind: Any) -> bool:
    return isinstance(kind, type) and hasattr(kind, "__required_keys__")


def copies_of(value: Any) -> Callable[[], Any]:
    """A default that is shared would link parts of the state on some replicas only."""
    return lambda: copy.deepcopy(value)


def _defaults_of(kind: Any) -> dict[str, Callable[[], Any] | None]:
    if issubclass(kind, enum.Enum):
        return {}
    if issubclass(kind, tuple):
        given = getattr(kind, "_field_defaults")
        return {name: copies_of(given[name]) if name in given else None for name in getattr(kind, "_fields")}
    return {field.name: field.default_factory if field.default_factory is not dataclasses.MISSING
            else None if field.default is dataclasses.MISSING else copies_of(field.default)
            for field in dataclasses.fields(kind)}
