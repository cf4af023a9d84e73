"""A machine whose state is in SQLite."""
import operator
from typing import Any, Mapping, Sequence

from . import _abi
from ._arguments import Data, File, as_bytes, as_text
from ._errors import check
from ._handles import Handle
from ._machine import Machine

Value = int | float | str | bytes | bytearray | memoryview | None
_NULL, _INTEGER, _REAL, _TEXT, _BLOB = range(5)


class Rollback(Exception):
    """Raise it in `SqliteStore.execute` to undo the command's changes, and to give this reply."""

    def __init__(self, reply: Data = b"") -> None:
        super().__init__(reply)
        self.reply = as_bytes(reply, "reply")


class Rows(list[Any]):
    """What a statement has returned: tuples of None, int, float, str and bytes."""
    _keel_plain = list  # for typed commands
    columns: Sequence[str] = ()  # their names
    changes = 0  # rows that the statement has inserted, updated or deleted
    last_rowid = 0  # of the latest row that this command has inserted


class SqliteStore(Machine):
    """A machine whose state is the tables of a SQLite database, which also holds the log.

    `execute`, `answer`, queries and `metrics` call `sql`. Keel takes the snapshots, and compares the replicas. An
    exception in `execute` stops nothing: the command's changes are undone, and its reply is that of a Rollback, or
    else the exception's class; Keel's own errors add their text. Only a fault of this computer, such as MemoryError or
    ImportError, stops this replica. `execute` may be called again for a command whose changes were undone, so keep no
    state outside the database. docs/reference/sqlite.md says which SQL is allowed.
    """
    schema = ""  # creates the first tables. It must be the same on every replica, and stay as it is
    file: File | None = None  # None: state.db in the replica's directory

    def sql(self, statements: str, parameters: Sequence[Value] = ()) -> Rows:
        """Runs statements, which take their `?` from `parameters` in turn, and returns the rows of the last one.

        Raises ConflictError for a violated constraint, InvalidError for other faults of the SQL, and TooLargeError.
        """
        if isinstance(parameters, (str, bytes, Mapping)):
            raise TypeError(f"parameters must be a tuple or a list, not {type(parameters).__name__}")
        values = [_value_of(parameter) for parameter in parameters]
        rows = Handle("rows")
        check(_abi.library().keel_sql(as_text(as_bytes(statements, "statements"), "statements"),
                                      (_abi.Value * len(values))(*values), len(values), rows.output))
        return _rows_of(_abi.Rows.from_address(rows.output.value or 0))


def _value_of(parameter: Value) -> _abi.Value:
    if parameter is None:
        return _abi.Value(_NULL)
    if isinstance(parameter, float):
        return _abi.Value(_REAL, real=parameter)
    if isinstance(parameter, (str, bytes, bytearray, memoryview)):
        data = as_bytes(parameter, "a parameter")
        return _abi.Value(_TEXT if isinstance(parameter, str) else _BLOB, data=data, size=len(data))
    if not hasattr(parameter, "__index__"):
        raise TypeError(f"a parameter must be None, int, float, str or bytes, not {type(parameter).__name__}")
    if not -2**63 <= (integer := operator.index(parameter)) < 2**63:
        raise OverflowError("a parameter does not fit into the 64 bits of an integer in SQLite")
    return _abi.Value(_INTEGER, integer=integer)


def _rows_of(given: _abi.Rows) -> Rows:
    width = given.column_count
    records = _abi.bytes_at(given.values, given.row_count * width * _abi.VALUE.size)
    values = [_python_value(*fields) for fields in _abi.VALUE.iter_unpack(records)]
    rows = Rows(zip(*[iter(values)] * width))
    rows.columns = [name.decode(errors="replace") for name in given.columns[:width]]
    rows.changes, rows.last_rowid = given.changes, given.last_rowid
    return rows


def _python_value(kind: int, integer: int, real: float, data: int, size: int) -> Value:
    if kind < _TEXT:
        return (None, integer, real)[kind]
    content = _abi.bytes_at(data, size)
    return content if kind == _BLOB else content.decode(errors="replace")
