"""What a replica reports, and changes of its members."""
import dataclasses
from typing import Any, Literal, get_args

from . import _abi
from ._arguments import as_choice, as_number, as_text
from ._errors import Error, error_of

Role = Literal["follower", "candidate", "leader"]
MemberRole = Literal["none", "learner", "voter", "witness"]
CheckOutcome = Literal["equal", "incomplete", "differ"]
Verdict = Literal["unknown", "agrees", "differs"]
UserRole = Literal["none", "read", "write", "admin"]


@dataclasses.dataclass(frozen=True)
class Member:
    id: int
    address: str
    role: MemberRole
    priority: int
    data: str = ""  # its `member_data`


@dataclasses.dataclass(frozen=True)
class User:
    name: str
    role: UserRole
    is_enabled: bool


@dataclasses.dataclass(frozen=True)
class Status:
    """What a replica knows about itself and the cluster."""
    id: int
    role: Role
    leader: int | None
    term: int
    commit: int
    applied: int
    first: int  # the log has the entries from `first` to `last`
    last: int
    snapshot: int  # the last entry in the newest one; 0: there is none
    timers: int
    is_member: bool
    not_ready: Error | None  # why a command would be refused now, or wait for long
    failure: Error | None  # of the replica or its machine
    admin_address: str  # numeric; empty if there is no such port
    client_address: str
    members_index: int  # of the entry that last changed them
    members: list[Member]
    users: list[User]
    # Each setting that members can share, with the value that this replica uses; and those that the cluster has set.
    settings: dict[str, str] = dataclasses.field(default_factory=dict)
    shared_settings: dict[str, str] = dataclasses.field(default_factory=dict)
    machine_version: int = 1  # the cluster's


@dataclasses.dataclass(frozen=True)
class MemberCheck:
    id: int
    verdict: Verdict  # relative to a majority of the voters
    is_stopped: bool  # it has stopped serving because its state differs


@dataclasses.dataclass(frozen=True)
class StateCheck:
    """One comparison of all members' states."""
    index: int  # of the entry at which they were compared
    outcome: CheckOutcome  # "incomplete": no difference was found, but some member was not compared
    members: list[MemberCheck]


@dataclasses.dataclass(frozen=True)
class MemberChange:
    """What is None stays as it is. The role "none" removes the member.

    A removal holds the id out of the cluster, so that its server does not return by itself. `hold=False`, set alone,
    admits the id again; with the role "none", the removal does not hold. `hold=True` holds out a non-member's id.
    """
    id: int
    role: MemberRole | None = None
    address: str | None = None
    priority: int | None = None  # 0 to 255; the member with the highest should lead
    hold: bool | None = None


def change_of(change: MemberChange) -> _abi.MemberChange:
    return _abi.MemberChange(id=as_number(change.id, "id"), address=as_text(change.address, "address"),
                             role=0 if change.role is None else as_choice(change.role, MemberRole, "role") + 1,
                             has_priority=change.priority is not None,
                             priority=as_number(change.priority, "priority", 8),
                             hold=0 if change.hold is None else 1 if change.hold else -1)


def _word(choices: Any, position: int) -> Any:
    """A later library may have more values."""
    words = get_args(choices)
    return words[position] if position < len(words) else "unknown"


def _text(given: bytes) -> str:
    return given.decode(errors="replace")


def _texts(pairs: Any, count: int) -> dict[str, str]:
    return {_text(pair.name): _text(pair.value) for pair in pairs[:count]}


def check_at(address: int) -> StateCheck:
    given = _abi.Check.from_address(address)
    members = [each.contents for each in given.members[:given.member_count]]
    return StateCheck(given.index, _word(CheckOutcome, given.outcome),
                      [MemberCheck(m.id, _word(Verdict, m.verdict), bool(m.is_stopped)) for m in members])


def status_of(given: _abi.Status) -> Status:
    members = [each.contents for each in given.members[:given.member_count]]
    users = [each.contents for each in given.users[:given.user_count]]
    return Status(
        id=given.id, role=_word(Role, given.role), leader=given.leader or None, term=given.term, commit=given.commit,
        applied=given.applied, first=given.first, last=given.last, snapshot=given.snapshot, timers=given.timers,
        is_member=bool(given.is_member), not_ready=error_of(given.not_ready.contents) if given.not_ready else None,
        failure=error_of(given.failure.contents) if given.failure else None, admin_address=_text(given.admin_address),
        client_address=_text(given.client_address), members_index=given.members_index,
        members=[Member(m.id, _text(m.address), _word(MemberRole, m.role - 1), m.priority, _text(m.data))
                 for m in members],
        users=[User(_text(u.name), _word(UserRole, u.role - 1), bool(u.is_enabled)) for u in users],
        settings=_texts(given.settings, given.setting_count),
        shared_settings=_texts(given.shared_settings, given.shared_setting_count),
        machine_version=given.machine_version)
