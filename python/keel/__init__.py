"""Keel, a Raft consensus engine, inside a Python program. docs/reference/python.md is the manual.

All times are in seconds. Text is passed as UTF-8.
"""
from . import recipes, testing
from ._client import Client
from ._consumer import Consumer, History, Snapshot
from ._errors import (CompactedError, ConflictError, CorruptError, DeniedError, DiscardedError, Error, ExistsError,
                      FailedError, InvalidError, IoError, LeadershipLostError, LockedError, NoDataError, NoLeaderError,
                      NoQuorumError, NotFoundError, NotLeaderError, Outcome, OverloadedError, ReplyLostError,
                      SessionExpiredError, StoppingError, StorageFailedError, TimedOutError, TooLargeError,
                      UnsupportedError, WrongClusterError, WrongIncarnationError, WrongNodeError, WrongTermError,
                      WrongVersionError)
from ._host_name import id_from_host_name
from ._leading import LeaderTask, Leadership
from ._machine import Command, Machine
from ._metrics import Metrics
from ._replica import Replica, Session, restore
from ._sqlite import Rollback, Rows, SqliteStore
from ._status import Member, MemberChange, MemberCheck, StateCheck, Status, User
from ._submitter import Applied
from ._typed import TypedMachine
from ._typed_annotations import Since
from ._typed_messages import UnhandledError
from ._typed_methods import Method, command, query

__version__ = "0.7.0"
__all__ = ["Applied", "Client", "Command", "CompactedError", "ConflictError", "Consumer", "CorruptError", "DeniedError",
           "DiscardedError", "Error", "ExistsError", "FailedError", "History", "InvalidError", "IoError", "LeaderTask",
           "Leadership", "LeadershipLostError", "LockedError", "Machine", "Member", "MemberChange", "MemberCheck",
           "Method", "Metrics", "NoDataError", "NoLeaderError", "NoQuorumError", "NotFoundError", "NotLeaderError",
           "Outcome", "OverloadedError", "Replica", "ReplyLostError", "Rollback", "Rows", "Session",
           "SessionExpiredError", "Since", "Snapshot", "SqliteStore", "StateCheck", "Status", "StoppingError",
           "StorageFailedError", "TimedOutError", "TooLargeError", "TypedMachine", "UnhandledError", "UnsupportedError",
           "User", "WrongClusterError", "WrongIncarnationError", "WrongNodeError", "WrongTermError",
           "WrongVersionError", "command", "id_from_host_name", "query", "recipes", "restore", "testing"]
