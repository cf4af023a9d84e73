"""Compares states that are saved with pickle.

A pickle records which values are the same object, and the order of sets. Both differ between a replica that has loaded
a snapshot and one that has not. So replicas compare a hash of what the pickle contains, instead of its bytes.
"""
import base64
import contextlib
import hashlib
import importlib
import io
import pickle
import re
import types
from typing import Any, Iterable

_LARGEST = 8 << 20  # hashing a pickle of this size holds up the machine for seconds
# Keyed by the exact type, which wakes no proxy or lazy module.
_ORIGINS: dict[type, str] = {types.ModuleType: "__name__", types.BuiltinFunctionType: "__module__", type: "__module__"}
_BEGINNING = re.compile(rb"\x80[\x02-\x05]")  # of a pickle, from protocol 2 on
_LONGEST_HEADER = 256
# By their first bytes. Python may be built without any of the modules. 47 selects the formats of zlib and gzip.
_DECOMPRESSORS = {(b"x", b"\x1f\x8b"): ("zlib", "decompressobj", [47]), (b"BZh",): ("bz2", "BZ2Decompressor", []),
                  (b"\xfd7zXZ",): ("lzma", "LZMADecompressor", [])}


class NotComparable(Exception):
    """The pickle has no hash that all replicas would agree on in time."""


def may_be_used_by(function: Any) -> bool:
    """Whether its module, or a helper that it names, has imported pickle. Others need no trial call of `save`."""
    function = getattr(function, "__wrapped__", function)
    if not isinstance(function, types.FunctionType):
        return False
    names = list(function.__code__.co_names)
    scopes = [function.__globals__]
    for helper in [function.__globals__.get(name) for name in names]:
        if isinstance(helper, types.ModuleType):
            scopes.append(vars(helper))
        elif isinstance(helper, types.FunctionType):
            scopes.append(helper.__globals__)
    names += [getattr(each, _ORIGINS[type(each)], "") for scope in scopes for each in list(scope.values())
              if type(each) in _ORIGINS]
    return any("pickle" in str(name) or name == "dill" for name in names)


class _Object:
    """Stands for any class or function in a pickle, and records what is done with it. No code of the program runs."""
    name = ""
    arguments: object
    state: object
    items: list[object]
    pairs: list[object]

    def __new__(cls, /, *arguments: object, **keywords: object) -> "_Object":
        self = super().__new__(cls)
        self.arguments, self.state, self.items, self.pairs = (arguments, keywords), None, [], []
        return self

    def __call__(self, *arguments: object) -> "_Object":
        """A method that makes objects, such as that of ZoneInfo."""
        return _Object(self, *arguments)

    def __setstate__(self, state: object) -> None:
        self.state = state

    def append(self, item: object) -> None:
        self.items.append(item)

    def __setitem__(self, key: object, value: object) -> None:
        self.pairs.append((key, value))


class _Reader(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        if module in ("builtins", "__builtin__") and name in ("set", "frozenset"):
            return frozenset
        return type("_Object", (_Object,), {"name": f"{module}.{name}"})


class _Hasher:
    def __init__(self) -> None:
        self._known: dict[int, bytes] = {}  # by id, for shared parts and cycles
        self._has_cycle = self._has_set_of_objects = False

    def code_of(self, value: Any) -> bytes:
        """Equal for equal values. No code is the beginning of another."""
        kind = type(value)
        if kind is int:
            return b"i%x;" % value
        if kind is str or kind is bytes or kind is bytearray:
            data = value.encode(errors="surrogatepass") if kind is str else value
            return b"%c%d;%b" % (b"s" if kind is str else b"b", len(data), data)
        if value is None or kind is bool or kind is float:
            return b"v%a;" % value
        if kind is type:
            return b"c" + self.code_of("set" if value is frozenset else value.name)  # as in a defaultdict(set)
        if id(value) not in self._known:
            self._known[id(value)] = b"cycle;"
            self._known[id(value)] = b"h" + hashlib.blake2b(b"".join(self._parts_of(value)), digest_size=16).digest()
        self._has_cycle |= self._known[id(value)] == b"cycle;"
        if self._has_cycle and self._has_set_of_objects:  # the order of the set would decide where the cycle is cut
            raise NotComparable("its pickle has both a cycle and a set of objects")
        return self._known[id(value)]

    def _parts_of(self, value: Any) -> Iterable[bytes]:
        code_of = self.code_of
        if isinstance(value, dict):
            return [b"d", *sorted([code_of(key) + code_of(item) for key, item in value.items()])]
        if isinstance(value, (set, frozenset)):
            self._has_set_of_objects |= any(isinstance(item, _Object) for item in value)
            return [b"e", *sorted(map(code_of, value))]
        if isinstance(value, _Object):
            return [b"o", *map(code_of, (value.name, value.arguments, value.state, value.items)),
                    *sorted(map(code_of, value.pairs))]
        return [b"l" if isinstance(value, list) else b"t", *map(code_of, value)]


def _unpacked(state: bytes) -> bytes | None:
    """The pickle in a state that is compressed or in Base64. It is cut off after more than _LARGEST bytes."""
    content = b""
    with contextlib.suppress(Exception):  # each format has its own
        if state.startswith(b"gA"):
            content = base64.urlsafe_b64decode(state[:2 * _LARGEST])
        for beginnings, (module, name, arguments) in _DECOMPRESSORS.items():
            if state.startswith(beginnings):
                content = getattr(importlib.import_module(module), name)(*arguments).decompress(state, _LARGEST + 1)
    return content if _BEGINNING.match(content) else None


def _values_in(state: bytes, header_size: int) -> list[object] | None:
    stream = io.BytesIO(state)
    stream.seek(header_size)  # the header is left out: it may have the pickle's length or checksum
    values: list[object] = []
    try:
        while stream.tell() < len(state):
            values.append(_Reader(stream).load())
    except Exception:  # other bytes cause errors of any class
        return None
    return values


def hash_of(state: bytes) -> int | None:
    """None unless the bytes are pickles, which may be packed or follow a short header. Raises NotComparable."""
    if (content := _unpacked(state)) is None and not state.endswith(pickle.STOP):
        return None
    state = content or state
    if len(state) > _LARGEST:
        raise NotComparable(f"a pickle of more than {_LARGEST >> 20} MiB takes too long to hash")
    beginnings = [found.start() for found in _BEGINNING.finditer(state, 0, _LONGEST_HEADER)]
    for header_size in (*beginnings, 0):  # protocols 0 and 1 have no mark
        if values := _values_in(state, header_size):
            return int.from_bytes(_Hasher().code_of(values)[-8:], "little")
    return None
