"""Keel's errors: a class for each code. docs/reference/errors.md says what to do about each."""
import enum
import re

from . import _abi


class Outcome(enum.Enum):
    """What is known about a command that ended with an error. Retrying is safe unless it is UNKNOWN."""
    NOT_APPENDED = 1
    DISCARDED = 2
    UNKNOWN = 3


class Error(Exception):
    """The base of Keel's errors. The text is for people; programs use the class and `outcome`."""
    code = "unknown"  # the name in the manual
    _refuses_timer = False  # it comes from Command.schedule, and so on every replica alike

    def __init__(self, message: str, outcome: Outcome = Outcome.NOT_APPENDED, leader: int = 0,
                 first_available: int = 0, other_history: bool = False) -> None:
        super().__init__(message)
        self.outcome = outcome
        self.leader = leader
        self.first_available = first_available
        self.other_history = other_history


class NotLeaderError(Error):
    """This replica does not lead; `leader` may say which does."""
    code = "not_leader"


class NoLeaderError(Error):
    """No leader was known in time."""
    code = "no_leader"


class OverloadedError(Error):
    """A limit on calls, bytes or disk space was reached."""
    code = "overloaded"


class TooLargeError(Error):
    """The command, query or timer is too large."""
    code = "too_large"


class WrongTermError(Error):
    """The command required a term that has ended."""
    code = "wrong_term"


class StoppingError(Error):
    """The replica, client, session or consumer is closed."""
    code = "stopping"


class NoDataError(Error):
    """The command refers to data that the leader could not get."""
    code = "no_data"


class DiscardedError(Error):
    """Another entry was committed in the command's place."""
    code = "discarded"


class SessionExpiredError(Error):
    """The cluster has dropped the session. Open another one."""
    code = "session_expired"


class TimedOutError(Error):
    """There was no result in time. A command may still be applied."""
    code = "timed_out"


class LeadershipLostError(Error):
    """The leader has changed. A command may still be applied."""
    code = "leadership_lost"


class StorageFailedError(Error):
    """The disk has failed."""
    code = "storage_failed"


class InvalidError(Error):
    """Keel refuses an option or an argument."""
    code = "invalid"


class CorruptError(Error):
    """Data is damaged."""
    code = "corrupt"


class IoError(Error):
    """The operating system has reported an error."""
    code = "io"


class WrongClusterError(Error):
    """The data or the peer belongs to another cluster."""
    code = "wrong_cluster"


class WrongNodeError(Error):
    """The data or the peer belongs to another member."""
    code = "wrong_node"


class WrongIncarnationError(Error):
    """The directory is not the one that the cluster knows under this id."""
    code = "wrong_incarnation"


class WrongVersionError(Error):
    """Some program lacks a format or a version of the machine."""
    code = "wrong_version"


class LockedError(Error):
    """The directory or file is in use."""
    code = "locked"


class ExistsError(Error):
    """It exists already."""
    code = "exists"


class NotFoundError(Error):
    """It does not exist."""
    code = "not_found"


class CompactedError(Error):
    """A snapshot has replaced the commands before `first_available`.

    With `other_history`, the cluster was restored or recovered, and may lack commands that the consumer has got.
    """
    code = "compacted"


class UnsupportedError(Error):
    """This machine, cluster or build cannot do that."""
    code = "unsupported"


class FailedError(Error):
    """The replica, its machine or a query has failed."""
    code = "failed"


class ConflictError(Error):
    """Another change or call is in progress, or came first."""
    code = "conflict"


class NoQuorumError(Error):
    """Too few of the voters are alive."""
    code = "no_quorum"


class DeniedError(Error):
    """A certificate, password or role does not allow it."""
    code = "denied"


class ReplyLostError(Error):
    """The command was applied, but its reply is no longer kept. Do not submit it again."""
    code = "reply_lost"


_classes = {each.code: each for each in Error.__subclasses__()}


# The library marks an option of keel.h with backticks. These have other names in Python.
_PYTHON_NAMES = {
    "KEEL_START_NEW_CLUSTER": 'start="new_cluster"', "KEEL_START_EXISTING": 'start="existing"',
    "KEEL_TLS_OPTIONAL": 'tls_mode="optional"', "KEEL_TLS_OFF": 'tls_mode="off"',
    "election_timeout_ms": "election_timeout", "heartbeat_interval_ms": "heartbeat_interval", "lease_ms": "lease",
    "wait_ms": "`wait`", "linger_ms": "`linger`", "timeout_ms": "`timeout`",
    "user_name": "`user`", "history_number": "`history`",
    "save_piece": "`save_stream`", "load_piece": "`load_stream`",
    "sqlite_file": "SqliteStore", "sqlite_schema": "SqliteStore.schema",
}
_MARK = re.compile(f"`({'|'.join(_PYTHON_NAMES)})`")


def message_of(text: bytes) -> str:
    """A message of the library, with the names that options have in Python."""
    return _MARK.sub(lambda found: _PYTHON_NAMES[found[1]], text.decode(errors="replace"))


def error_of(given: _abi.Error) -> Error:
    kind = _classes.get(_abi.library().keel_code_name(given.code).decode(), Error)
    return kind(message_of(given.message), Outcome(given.outcome), given.leader, given.first_available,
                bool(given.other_history))


def check(address: int | None) -> None:
    """Raises and frees the error that a function of keel.h has returned."""
    if address:
        try:
            raise error_of(_abi.Error.from_address(address))
        finally:
            _abi.library().keel_error_free(address)
