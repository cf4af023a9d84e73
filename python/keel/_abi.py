"""The structs and functions of keel/keel.h. tests/c/abi.py compares them with the header."""
import ctypes
import functools
import sys
import struct
from ctypes import CFUNCTYPE, POINTER, Structure, c_char_p, c_double, c_int, c_int64, c_size_t, c_uint64, c_void_p
from typing import Any, Callable

from . import _search

NONE = -1
VALUE = struct.Struct("qqdPN")  # keel_value, with the address of its data

# Copies bytes from an address. ctypes.string_at takes its size as an int, and so fails from 2 GiB on.
bytes_at: Callable[[int | None, int], bytes] = ctypes.PYFUNCTYPE(ctypes.py_object, c_void_p, ctypes.c_ssize_t)(
    ("PyBytes_FromStringAndSize", ctypes.pythonapi))
# The memory from an address on, to slice or to unpack. It costs a fraction of a call such as `bytes_at`.
memory_at: Callable[[int], Any] = (ctypes.c_char * sys.maxsize).from_address


def _callback(*types: Any) -> Callable[[Callable[..., Any]], object]:
    """The type of a function pointer, which is also the decorator that makes one."""
    return CFUNCTYPE(*types)


Execute = _callback(c_int, c_void_p, c_void_p, c_void_p)
Save = _callback(c_int, c_void_p, c_void_p)
WithBytes = _callback(c_int, c_void_p, c_void_p, c_size_t, c_void_p)  # load and answer
Digest = _callback(c_int, c_void_p, POINTER(c_uint64), c_void_p)
SavePiece = _callback(c_int, c_void_p, c_uint64, c_void_p)
LoadPiece = _callback(c_int, c_void_p, c_uint64, c_void_p, c_size_t, c_void_p)
VersionNeeded = _callback(c_int, c_void_p, c_void_p, c_size_t, POINTER(c_uint64), c_void_p)
Collect = _callback(None, c_void_p, c_void_p)
Query = _callback(c_int, c_void_p, c_uint64, c_int64, c_void_p)
Done = _callback(None, c_void_p, c_void_p, c_void_p)  # for every type of result
Log = _callback(None, c_void_p, c_int, c_char_p, c_char_p)
Ended = _callback(None, c_void_p)
TaskFunction = _callback(None, c_void_p, c_void_p)


def _fields(**types: Any) -> list[tuple[str, Any]]:
    return list(types.items())


class Sized(Structure):
    """A struct that begins with its size."""

    def __init__(self, **values: Any) -> None:
        super().__init__(struct_size=ctypes.sizeof(self), **values)


class Error(Structure):
    _fields_ = _fields(code=c_int, outcome=c_int, message=c_char_p, leader=c_uint64, first_available=c_uint64,
                       other_history=c_uint64)


class Pair(Structure):
    _fields_ = _fields(name=c_char_p, value=c_char_p)


class Command(Structure):
    _fields_ = _fields(data=c_void_p, size=c_size_t, timer_id=c_void_p, timer_id_size=c_size_t, index=c_uint64,
                       term=c_uint64, time_ms=c_int64, version=c_uint64, internal=c_void_p)


class Run(Structure):
    _fields_ = _fields(commands=c_void_p, command_size=c_size_t, count=c_size_t, bytes=c_void_p, size=c_size_t)


class Machine(Sized):
    _fields_ = _fields(struct_size=c_size_t, user=c_void_p, execute=Execute, save=Save, load=WithBytes,
                       answer=WithBytes, digest=Digest, version=c_uint64, execute_run=Execute, save_piece=SavePiece,
                       save_end=Ended, load_piece=LoadPiece, version_needed_for=VersionNeeded,
                       max_version_needed=c_uint64, loose_digest=Digest, records_results=c_int64, schema=c_char_p,
                       use_schema=WithBytes, keeps_whole_log=c_int64)


class Value(Structure):
    _fields_ = _fields(type=c_int64, integer=c_int64, real=c_double, data=c_char_p, size=c_size_t)


class Rows(Structure):
    _fields_ = _fields(columns=POINTER(c_char_p), column_count=c_size_t, values=c_void_p, row_count=c_size_t,
                       changes=c_int64, last_rowid=c_int64)


class Result(Structure):
    _fields_ = _fields(data=c_void_p, size=c_size_t, index=c_uint64, term=c_uint64, offset=c_uint64, is_last=c_uint64)


class Results(Structure):
    _fields_ = _fields(results=POINTER(c_void_p), errors=POINTER(c_void_p), count=c_size_t)


class CallOptions(Sized):
    _fields_ = _fields(struct_size=c_size_t, timeout_ms=c_int64, max_age_ms=c_int64, read_level=c_int64,
                       expected_term=c_uint64)


class Member(Structure):
    _fields_ = _fields(id=c_uint64, address=c_char_p)


class ReplicaOptions(Sized):
    _fields_ = _fields(
        struct_size=c_size_t, cluster=c_char_p, id=c_uint64, members=POINTER(Member), member_count=c_size_t,
        directory=c_char_p, first_members=POINTER(Member), first_member_count=c_size_t, join_through=POINTER(c_char_p),
        join_through_count=c_size_t, listen=c_char_p, start=c_int, sessions=c_int, machine_thread=c_int,
        callback_thread=c_int, election_timeout_ms=c_int64, heartbeat_interval_ms=c_int64, lease_ms=c_int64,
        check_interval_ms=c_int64, snapshot_log_bytes=c_uint64, max_held_log_bytes=c_uint64, admin_listen=c_char_p,
        admin_token_file=c_char_p, client_listen=c_char_p, client_token_file=c_char_p, client_max_connections=c_size_t,
        client_max_request_bytes=c_size_t, tls_directory=c_char_p, tls_mode=c_int64, log_levels=c_char_p, log=Log,
        closed=Ended, user=c_void_p, max_machine_stall_ms=c_int64, machine_on=c_void_p, callbacks_on=c_void_p,
        versions_on=c_void_p, tuning=POINTER(Pair), tuning_count=c_size_t, sqlite_file=c_char_p, sqlite_schema=c_char_p,
        metrics=Collect, recipes=c_int64, min_election_voters=c_uint64, closing_snapshot_time_ms=c_int64,
        release=c_char_p, own_address=c_char_p, hold_differing_release=c_int64, reserved=c_int64,
        exactly_once=c_int64, member_data=c_char_p, query_threads=c_int64)


class MemberStatus(Structure):
    _fields_ = _fields(id=c_uint64, address=c_char_p, role=c_int, priority=c_int, data=c_char_p)


class UserStatus(Structure):
    _fields_ = _fields(name=c_char_p, role=c_int, is_enabled=c_int)


class Status(Structure):
    _fields_ = _fields(
        id=c_uint64, leader=c_uint64, term=c_uint64, commit=c_uint64, applied=c_uint64, first=c_uint64, last=c_uint64,
        snapshot=c_uint64, timers=c_uint64, role=c_int, is_member=c_int, not_ready=POINTER(Error),
        failure=POINTER(Error), admin_address=c_char_p, client_address=c_char_p, members_index=c_uint64,
        members=POINTER(POINTER(MemberStatus)), member_count=c_size_t, users=POINTER(POINTER(UserStatus)),
        user_count=c_size_t, settings=POINTER(Pair), setting_count=c_size_t, shared_settings=POINTER(Pair),
        shared_setting_count=c_size_t, machine_version=c_uint64)


class MemberCheck(Structure):
    _fields_ = _fields(id=c_uint64, verdict=c_int, is_stopped=c_int)


class Check(Structure):
    _fields_ = _fields(index=c_uint64, outcome=c_int64, members=POINTER(POINTER(MemberCheck)), member_count=c_size_t)


class MemberChange(Sized):
    _fields_ = _fields(struct_size=c_size_t, id=c_uint64, address=c_char_p, role=c_int64, has_priority=c_int,
                       priority=c_int, hold=c_int64)


class UserChange(Sized):
    _fields_ = _fields(struct_size=c_size_t, name=c_char_p, password=c_char_p, role=c_int, enabled=c_int, remove=c_int,
                       force=c_int)


class ClientOptions(Sized):
    _fields_ = _fields(struct_size=c_size_t, cluster=c_char_p, servers=POINTER(c_char_p), server_count=c_size_t,
                       token_file=c_char_p, tls_directory=c_char_p, user_name=c_char_p, password_file=c_char_p,
                       exactly_once=c_int, callback_thread=c_int, log=Log, closed=Ended, user=c_void_p,
                       callbacks_on=c_void_p)


class Submission(Sized):
    _fields_ = _fields(struct_size=c_size_t, bytes=c_char_p, sizes=c_char_p, count=c_size_t, first_ticket=c_uint64,
                       timeout_ms=c_int64, expected_term=c_uint64)


class Answer(Structure):
    _fields_ = _fields(ticket=c_uint64, error=c_void_p, index=c_uint64, term=c_uint64, begin=c_uint64, end=c_uint64)


class Answers(Structure):
    _fields_ = _fields(answers=c_void_p, count=c_size_t, bytes=c_void_p, size=c_size_t)


class History(Structure):
    _fields_ = _fields(number=c_uint64, rank=c_uint64)


class FollowOptions(Sized):
    _fields_ = _fields(struct_size=c_size_t, name=c_char_p, wait_ms=c_int64, timeout_ms=c_int64, max_bytes=c_size_t,
                       linger_ms=c_int64, history_number=c_uint64, history_rank=c_uint64)


class Batch(Structure):
    _fields_ = _fields(commands=POINTER(c_void_p), count=c_size_t)


_HANDLE = _ERROR = c_void_p
_OUTPUT = POINTER(c_void_p)
_BYTES = (c_char_p, c_size_t)
_PAIRS = (POINTER(Pair), c_size_t)
_DONE = (Done, c_void_p)
_CALL = (POINTER(CallOptions), *_DONE)

# Without "keel_": the result, and then the parameters.
FUNCTIONS: dict[str, tuple[Any, ...]] = {
    "in_callback": (c_int,),
    "error_free": (None, _ERROR),
    "code_name": (c_char_p, c_int),
    "id_from_host_name": (_ERROR, c_char_p, POINTER(c_uint64)),
    "buffer_append": (c_int, _HANDLE, *_BYTES),
    "command_record_result": (_ERROR, _HANDLE, *_BYTES),
    "command_schedule": (_ERROR, _HANDLE, *_BYTES, c_int64, *_BYTES),
    "command_cancel": (c_int, _HANDLE, *_BYTES),
    "command_report_unreadable": (c_int, _HANDLE),
    "schema_follow": (_ERROR, c_char_p, ctypes.c_uint32, c_char_p, ctypes.c_uint32, *_BYTES, c_uint64,
                      POINTER(POINTER(Result))),
    "result_free": (None, POINTER(Result)),
    "replica_open": (_ERROR, POINTER(ReplicaOptions), POINTER(Machine), _OUTPUT),
    "replica_close": (_ERROR, _HANDLE),
    "replica_free": (None, _HANDLE),
    "replica_submit_async": (_ERROR, _HANDLE, *_BYTES, *_CALL),
    "replica_read_async": (_ERROR, _HANDLE, Query, *_CALL),
    "replica_status": (_ERROR, _HANDLE, _OUTPUT),
    "status_free": (None, _HANDLE),
    "replica_change_members_async": (_ERROR, _HANDLE, POINTER(MemberChange), c_size_t, c_uint64, *_CALL),
    "replica_change_user_async": (_ERROR, _HANDLE, POINTER(UserChange), *_CALL),
    "replica_take_snapshot_async": (_ERROR, _HANDLE, *_CALL),
    "replica_backup_async": (_ERROR, _HANDLE, c_char_p, *_CALL),
    "restore": (_ERROR, POINTER(ReplicaOptions), c_char_p, c_uint64),
    "session_open_async": (_ERROR, _HANDLE, *_CALL),
    "session_submit_async": (_ERROR, _HANDLE, *_BYTES, *_CALL),
    "session_free": (None, _HANDLE),
    "replica_while_leading": (_ERROR, _HANDLE, TaskFunction, Ended, c_void_p, _OUTPUT),
    "leadership_token": (c_uint64, _HANDLE),
    "leadership_wait": (c_int, _HANDLE, c_int64),
    "task_free": (None, _HANDLE),
    "client_open": (_ERROR, POINTER(ClientOptions), _OUTPUT),
    "client_close": (_ERROR, _HANDLE),
    "client_free": (None, _HANDLE),
    "client_submit_async": (_ERROR, _HANDLE, *_BYTES, *_CALL),
    "client_read_async": (_ERROR, _HANDLE, *_BYTES, *_CALL),
    "replica_follow": (_ERROR, _HANDLE, c_uint64, POINTER(FollowOptions), _OUTPUT),
    "client_follow": (_ERROR, _HANDLE, c_uint64, POINTER(FollowOptions), _OUTPUT),
    "consumer_next_async": (_ERROR, _HANDLE, *_DONE),
    "consumer_read_snapshot_async": (_ERROR, _HANDLE, *_DONE),
    "consumer_release_async": (_ERROR, _HANDLE, *_DONE),
    "consumer_position": (c_uint64, _HANDLE),
    "consumer_history": (History, _HANDLE),
    "consumer_close": (None, _HANDLE),
    "consumer_free": (None, _HANDLE),
    "thread_open": (_ERROR, _OUTPUT),
    "thread_run": (_ERROR, _HANDLE),
    "thread_stop": (None, _HANDLE),
    "thread_free": (None, _HANDLE),
    "sql": (_ERROR, c_char_p, POINTER(Value), c_size_t, _OUTPUT),
    "rows_free": (None, _HANDLE),
    "metrics_gauge": (_ERROR, _HANDLE, c_char_p, c_char_p, c_double, *_PAIRS),
    "metrics_counter": (_ERROR, _HANDLE, c_char_p, c_char_p, c_uint64, *_PAIRS),
    "replica_submit_all_async": (_ERROR, _HANDLE, POINTER(c_char_p), POINTER(c_size_t), c_size_t, *_CALL),
    "replica_wait_until_ready_async": (_ERROR, _HANDLE, *_CALL),
    "replica_change_settings_async": (_ERROR, _HANDLE, *_PAIRS, *_CALL),
    "replica_transfer_leadership_async": (_ERROR, _HANDLE, c_uint64, *_DONE),
    "replica_verify_async": (_ERROR, _HANDLE, *_CALL),
    "leadership_end": (None, _HANDLE),
    "leadership_fail": (None, _HANDLE, c_char_p),
    "task_stop": (None, _HANDLE),
    "queue_open": (_ERROR, _OUTPUT),
    "queue_descriptor": (_ERROR, _HANDLE, POINTER(c_int)),
    "queue_take": (c_void_p, _HANDLE, c_int64),
    "queue_free": (None, _HANDLE),
    "replica_submit_to": (_ERROR, _HANDLE, _HANDLE, POINTER(Submission)),
    "session_submit_to": (_ERROR, _HANDLE, _HANDLE, POINTER(Submission)),
    "client_submit_to": (_ERROR, _HANDLE, _HANDLE, POINTER(Submission)),
}


@functools.cache
def library() -> ctypes.CDLL:
    """Loaded at the first use, so that tools can import the package without it."""
    loaded = _search.load()
    for name, (result, *parameters) in FUNCTIONS.items():
        function = getattr(loaded, "keel_" + name, None)
        if function is None:
            raise OSError(f"libkeel-c is older than this package, and lacks keel_{name}: install the library of the "
                          "package's version, or set KEEL_LIBRARY to it")
        function.restype = result
        function.argtypes = parameters
    return loaded


@functools.cache
def with_gil(name: str) -> Callable[..., Any]:
    """A quick function that keeps the GIL. To get that back can take a switch interval, which is 5 ms."""
    return ctypes.PYFUNCTYPE(*FUNCTIONS[name])(("keel_" + name, library()))
