"""The structs and functions of keel/recipes.h."""
import functools
from ctypes import POINTER, Structure, c_char_p, c_int, c_int64, c_size_t, c_uint64, c_void_p
from typing import Any

from .._abi import Done, Sized, library


class Item(Structure):
    _fields_ = [("key", c_void_p), ("key_size", c_size_t), ("value", c_void_p), ("value_size", c_size_t),
                ("version", c_uint64)]


class Receipt(Structure):
    _fields_ = [("id", c_uint64), ("token", c_uint64)]


class Result(Structure):
    _fields_ = [("ok", c_int64), ("data", c_void_p), ("size", c_size_t), ("version", c_uint64), ("token", c_uint64),
                ("count", c_int64), ("items", POINTER(POINTER(Item))), ("item_count", c_size_t), ("has_more", c_int64),
                ("revision", c_uint64), ("lock", c_void_p), ("job", Receipt), ("deliveries", c_uint64),
                ("ready", c_uint64), ("delayed", c_uint64), ("taken", c_uint64)]


class Options(Sized):
    _fields_ = [("struct_size", c_size_t), ("done", Done), ("user", c_void_p), ("timeout_ms", c_int64),
                ("wait_ms", c_int64), ("stop", c_void_p), ("lease_ms", c_int64), ("delay_ms", c_int64),
                ("ttl_ms", c_int64), ("if_value", c_char_p), ("if_value_size", c_size_t),
                ("if_version", POINTER(c_uint64))]


def _call(*parameters: Any) -> tuple[Any, ...]:
    return (c_void_p, c_void_p, c_char_p, *parameters, POINTER(Options), c_void_p)


_BYTES = (c_char_p, c_size_t)

# Without "keel_": the result, and then the parameters.
FUNCTIONS: dict[str, tuple[Any, ...]] = {
    "replica_recipes": (c_void_p, c_void_p, POINTER(c_void_p)),
    "client_recipes": (c_void_p, c_void_p, POINTER(c_void_p)),
    "recipes_free": (None, c_void_p),
    "stop_new": (c_void_p,),
    "stop_request": (None, c_void_p),
    "stop_free": (None, c_void_p),
    "map_get": _call(*_BYTES),
    "map_put": _call(*_BYTES, *_BYTES),
    "map_erase": _call(*_BYTES),
    "map_list": _call(*_BYTES, *_BYTES),
    "map_changes": _call(*_BYTES, c_uint64),
    "lock_acquire": _call(*_BYTES),
    "lock_holder": _call(),
    "lock_next_holder": _call(c_uint64),
    "held_lock_is_held": (c_int, c_void_p),
    "held_lock_when_ended": (c_void_p, c_void_p, Done, c_void_p),
    "held_lock_release": (c_void_p, c_void_p, POINTER(Options), c_void_p),
    "held_lock_free": (None, c_void_p),
    "work_queue_put": _call(*_BYTES),
    "work_queue_take": _call(),
    "work_queue_acknowledge": _call(Receipt),
    "work_queue_retry": _call(Receipt),
    "work_queue_extend": _call(Receipt),
    "work_queue_size": _call(),
    "counter_add": _call(c_int64),
    "counter_get": _call(),
}


@functools.cache
def functions() -> dict[str, Any]:
    found = {name: getattr(library(), "keel_" + name) for name in FUNCTIONS}
    for name, (result, *parameters) in FUNCTIONS.items():
        found[name].restype, found[name].argtypes = result, parameters
    return found
