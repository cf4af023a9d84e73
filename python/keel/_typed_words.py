"""An annotation as a set of words, so that a wider type has more of them. `list[int | None]` gives

    list  item:int  item:bool  item:NoneType

`*` stands for any value, `str=red` for a literal, and `item:0/2:` and `item:title:` for the parts of a tuple and of a
TypedDict.
"""
import collections.abc
import enum
import types
import typing
from typing import Annotated, Any, Collection, Iterator, Literal, get_args, get_origin
from urllib.parse import quote

from ._typed_annotations import Catalog, globals_of, is_typed_dict, without_marks
from ._typed_encoding import BUILT_IN, QuietDefaults, is_record

_SEQUENCES = (list, tuple, set, frozenset, collections.deque)


def escaped(value: object) -> str:
    """One word, which is the same in every process."""
    text = hex(value) if type(value) is int else value.name if isinstance(value, enum.Enum) else value
    return quote(text, safe="") if isinstance(text, bytes) else quote(str(text), safe="", errors="surrogatepass")


def words_of(annotation: Any, names: dict[str, Any], catalog: Catalog, around: tuple[Any, ...] = ()) -> Iterator[str]:
    """For an annotation that Catalog.check_for has accepted. `around` has the aliases that are being expanded."""
    def inner(prefix: str, part: Any) -> Iterator[str]:
        return (prefix + word for word in words_of(part, names, catalog, around))

    origin, parts = get_origin(annotation), get_args(annotation)
    kind = origin or annotation
    if annotation in (Any, object) or isinstance(annotation, typing.TypeVar) or kind in around:
        yield "*"
    elif annotation is None or annotation is typing.NoReturn:
        yield "NoneType"
    elif origin is Annotated or getattr(origin, "_name", "") in ("Final", "Required", "NotRequired", "ReadOnly"):
        yield from inner("", parts[0])
    elif origin is Literal:
        yield from (f"{type(choice).__name__}={escaped(choice)}" for choice in parts)
    elif origin in (typing.Union, types.UnionType):
        yield from (word for part in parts for word in inner("", part))
    elif hasattr(annotation, "__supertype__"):
        yield from inner("", annotation.__supertype__)
    elif is_typed_dict(kind):
        yield from _words_of_keys(kind, catalog, (*around, kind))
    elif isinstance(kind, typing.ForwardRef):  # what typing leaves of a recursive alias
        yield "*"
    elif not isinstance(kind, type):
        yield from words_of(catalog.resolve(getattr(kind, "__value__", kind), names), names, catalog, (*around, kind))
    else:
        classes = _classes_of(kind, catalog)
        yield from (each.__name__ for each in classes)
        parts = tuple(part for part in parts if part != ())
        if issubclass(kind, collections.abc.Mapping):
            yield from inner("key:", parts[0] if parts else Any)
            yield from inner("item:", (*parts, int)[1] if parts else Any)
        elif kind is tuple and parts and parts[-1] is not ...:
            yield from (word for place, part in enumerate(parts) for word in inner(f"item:{place}/{len(parts)}:", part))
        elif any(each in _SEQUENCES for each in classes):
            yield from inner("item:", parts[0] if parts else Any)


def _classes_of(kind: type, catalog: Catalog) -> list[type]:
    kinds = (float, int) if kind is float else (kind,)
    built_in = [each for each in BUILT_IN if each is not QuietDefaults and issubclass(each, kinds)]
    return built_in or [record.kind for record in catalog.records.values() if issubclass(record.kind, kind)]


def _words_of_keys(kind: Any, catalog: Catalog, around: tuple[Any, ...]) -> Iterator[str]:
    yield from (each.__name__ for each in _classes_of(dict, catalog))
    hints, required = catalog.keys_of(kind)
    yield f"item::needs={','.join(sorted(map(escaped, required)))}"
    for key, hint in hints.items():
        yield from (f"item:{escaped(key)}:{word}"
                    for word in words_of(without_marks(hint), globals_of(kind), catalog, around))


def may_fit(value: Any, words: Collection[str]) -> bool:
    """False only if the annotation with these words refuses the value. The fields of a class are not looked at."""
    def within(*prefixes: str) -> list[str]:
        return [word[len(prefix):] for word in words for prefix in prefixes if word.startswith(prefix)]

    here = {word for word in words if ":" not in word}
    if not here or "*" in here:
        return True
    kind = type(value)
    if not any(base.__name__ in here for base in kind.__mro__ if base is kind or base in BUILT_IN):
        is_literal = value is None or isinstance(value, (str, bytes, int, float, enum.Enum))
        return is_literal and f"{kind.__name__}={escaped(value)}" in here
    if is_record(kind) or isinstance(value, dict) and "list" in here and not within("key:", "item::"):
        return True  # the second is an Iterable, whose items are the keys
    if isinstance(value, dict) and within("item::"):
        return bool(within("key:")) or all(
            may_fit(item, within(f"item:{escaped(key)}:")) for key, item in value.items() if key and type(key) is str)
    if isinstance(value, dict):
        keys, items = within("key:"), within("item:")
        return all(may_fit(key, keys) and may_fit(item, items) for key, item in value.items())
    if isinstance(value, tuple):
        return all(may_fit(item, within("item:", f"item:{place}/{len(value)}:")) for place, item in enumerate(value))
    items = within("item:")
    return not isinstance(value, _SEQUENCES) or all(may_fit(item, items) for item in value)
