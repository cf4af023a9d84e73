"""Converts arguments for keel.h. ctypes alone would wrap numbers around, and cut text at a 0 byte."""
import ctypes
import math
import numbers
import operator
import os
from typing import Any, Callable, Iterable, Literal, Mapping, get_args

from . import _abi

Data = str | bytes | bytearray | memoryview
File = str | os.PathLike[str]
Setting = bool | int | float | str
ReadLevel = Literal["linearizable", "lease", "bounded", "local"]


def as_bytes(data: Data, name: str) -> bytes:
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, (bytes, bytearray, memoryview)):
        return bytes(data)
    raise TypeError(f"{name} must be str or bytes, not {type(data).__name__}")


def as_text(text: File | bytes | None, name: str) -> bytes | None:
    if text is None:
        return None
    if not isinstance(text, (str, bytes, os.PathLike)):
        raise TypeError(f"{name} must be str, not {type(text).__name__}")
    encoded = os.fsencode(text)
    if b"\0" in encoded:
        raise ValueError(f"{name} contains a 0 byte")
    return encoded


def as_texts(texts: Iterable[str], name: str) -> Any:
    if isinstance(texts, (str, bytes)):
        raise TypeError(f"{name} must be a list of addresses, not one string")
    encoded = [as_text(text, name) for text in texts]
    return (ctypes.c_char_p * len(encoded))(*encoded)


def as_pairs(values: Mapping[str, Any], name: str, text_of: Callable[[str, Any], str]) -> Any:
    if not isinstance(values, Mapping):
        raise TypeError(f"{name} must be a dict, not {type(values).__name__}")
    pairs = [_abi.Pair(as_text(key, f"a name in {name}"), as_text(text_of(key, value), key))
             for key, value in values.items()]
    return (_abi.Pair * len(pairs))(*pairs)


def setting_text(name: str, value: Setting) -> str:
    """As Keel's programs take it. Text is passed as it is, so it may have a unit."""
    if isinstance(value, str):
        return value
    if isinstance(value, bool):
        return "yes" if value else "no"
    if not isinstance(value, (int, float)):
        raise TypeError(f"{name} must be a number, a bool or str, not {type(value).__name__}")
    number = f"{value:d}" if isinstance(value, int) else f"{value:.9f}".rstrip("0").rstrip(".")
    return number + "s" if name.endswith(("timeout", "interval", "lease")) else number


def as_number(number: int | None, name: str, bits: int = 64) -> int:
    """None is 0, which selects the default."""
    if number is not None and not hasattr(number, "__index__"):
        raise TypeError(f"{name} must be int, not {type(number).__name__}")
    value = 0 if number is None else operator.index(number)
    if not 0 <= value < 2**bits:
        raise ValueError(f"invalid {name} {value}: expected 0 to {2**bits - 1}")
    return value


def as_flag(flag: bool, name: str) -> bool:
    if flag not in (False, True):
        raise TypeError(f"{name} must be True or False, not {flag!r}")
    return bool(flag)


def as_seconds(seconds: float, name: str) -> float:
    if not isinstance(seconds, numbers.Real):
        raise TypeError(f"{name} must be a number of seconds, not {type(seconds).__name__}")
    return float(seconds)


def as_milliseconds(seconds: float | None, name: str, zero: int = 1) -> int:
    """None is 0, which selects the default. So 0 seconds become `zero`."""
    if seconds is None:
        return 0
    if not as_seconds(seconds, name) >= 0:
        raise ValueError(f"invalid {name} {seconds}: expected 0 or more seconds")
    return math.ceil(min(seconds * 1000, 2**62)) or zero


def as_choice(word: str, choices: Any, name: str) -> int:
    """The position of `word` in a Literal."""
    words = get_args(choices)
    for position, each in enumerate(words):
        if word in (each, each.replace("_", "-")):  # flags and manifests have hyphens
            return position
    raise ValueError(f"invalid {name} {word!r}: expected one of {', '.join(words)}")


def call_options(timeout: float | None, level: ReadLevel = "linearizable",
                 max_age: float | None = None, expected_term: int | None = None) -> _abi.CallOptions:
    return _abi.CallOptions(timeout_ms=as_milliseconds(timeout, "timeout"),
                            max_age_ms=as_milliseconds(max_age, "max_age"),
                            read_level=as_choice(level, ReadLevel, "level"),
                            expected_term=as_number(expected_term, "expected_term"))
