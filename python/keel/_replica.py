"""The replica and its sessions."""
import ctypes
import os
import weakref
from pathlib import Path
from typing import Any, Callable, Generic, Iterable, Literal, Mapping, TypeVar

from . import _abi
from ._arguments import (Data, File, ReadLevel, Setting, as_bytes, as_choice, as_flag, as_milliseconds, as_number,
                         as_pairs, as_text, as_texts, call_options, setting_text)
from ._calls import Applied, applied_at, begin, converter_of, wait, wait_async
from ._errors import Error, InvalidError, StoppingError, check, error_of
from ._handles import Handle, OwnerHandle, keep, kept, log
from ._hosting import Host, collect_metrics, functions_of, release_host
from ._leading import Leadership, LeaderTask
from ._machine import Machine, refuse_used
from ._metrics import Metrics
from ._owner import Owner
from ._queues import flush_gathered
from ._release import release_of
from ._sqlite import SqliteStore
from ._status import MemberChange, StateCheck, Status, UserRole, change_of, check_at, status_of
from ._submitter import Submitter
from ._threads import Future
from ._typed_encoding import querying

T = TypeVar("T")
Start = Literal["join_or_found", "new_cluster", "existing"]
TlsMode = Literal["required", "optional", "off"]
_serving: "weakref.WeakValueDictionary[int, OwnerHandle]" = weakref.WeakValueDictionary()  # by the id of the machine


class Read(Generic[T]):
    """Carries a query's value or exception from the machine's thread to the caller."""

    def __init__(self, query: Callable[[], T]) -> None:
        if not callable(query):
            raise TypeError(f"the query must be a function, not {type(query).__name__}")
        self._query = query
        self._raised: BaseException | None = None

    def run(self) -> None:
        querying.is_active = True  # so the defaultdict of a typed machine gains no key
        try:
            self._value = self._query()
        except BaseException as raised:
            self._raised = raised
        finally:
            querying.is_active = False

    def __call__(self, _: int) -> T:
        if self._raised is not None:
            raise self._raised
        return self._value


@_abi.Query
def _query(number: int, *_: object) -> int:
    converter_of(number).run()
    return 0


def _index_at(address: int) -> int:
    return applied_at(address).index


def _outcomes_at(address: int) -> list[Applied | Error]:
    given = _abi.Results.from_address(address)
    return [error_of(_abi.Error.from_address(error)) if error else applied_at(result)
            for result, error in zip(given.results[:given.count], given.errors[:given.count])]


def as_commands(commands: Iterable[Data]) -> list[bytes]:
    if isinstance(commands, (str, bytes, bytearray, memoryview)):
        raise TypeError("commands must be a list of commands, not one command")
    return [as_bytes(command, "a command") for command in commands]


def _members(members: Mapping[int, str], name: str) -> Any:
    if not isinstance(members, Mapping):
        raise TypeError(f"{name} must be a dict of ids and addresses, not {type(members).__name__}")
    return (_abi.Member * len(members))(*(_abi.Member(as_number(id, "id"), as_text(address, "an address"))
                                          for id, address in members.items()))


def _required(cluster: str, id: int, members: Mapping[int, str], directory: File) -> dict[str, Any]:
    return {"cluster": as_text(cluster, "cluster"), "id": as_number(id, "id"), "members": _members(members, "members"),
            "member_count": len(members), "directory": as_text(directory, "directory")}


class Session(Submitter):
    """Commands that are applied exactly once, and in the order of their submission. It renews itself."""
    _kind = "session"

    def __init__(self, replica: "Replica", address: int) -> None:
        """Only for `open_session`."""
        self._replica = replica  # keeps it from the garbage collector
        self._handle: Handle | None = Handle(self._kind, address)

    @property
    def replica(self) -> "Replica":
        return self._replica

    def _open_handle(self) -> Handle:
        handle = self._handle
        if handle is None:
            raise StoppingError("this session is closed")
        return handle

    def _close(self) -> None:
        self._handle = None


class Replica(Owner):
    """One replica of a cluster, which runs `machine`. Every call is safe from any thread, and works on any member.

    The log goes to the logger "keel". Closing hands over leadership, and answers all pending calls.
    """
    _kind = "replica"

    def __init__(self, machine: Machine | None = None, *, cluster: str, id: int, members: Mapping[int, str],
                 directory: File, start: Start = "join_or_found", sessions: bool = False,
                 first_members: Mapping[int, str] | None = None,
                 join_through: Iterable[str] = (), listen: str | None = None, election_timeout: float | None = None,
                 heartbeat_interval: float | None = None, lease: float | None = None,
                 check_interval: float | None = None, snapshot_log_bytes: int | None = None,
                 max_held_log_bytes: int | None = None, admin_listen: str | None = None,
                 admin_token_file: File | None = None, client_listen: str | None = None,
                 client_token_file: File | None = None, client_max_connections: int | None = None,
                 client_max_request_bytes: int | None = None, tls_directory: File | None = None,
                 tls_mode: TlsMode | None = None, log_levels: str | None = None,
                 max_machine_stall: float | None = None, tuning: Mapping[str, Setting] | None = None,
                 metrics: Callable[[Metrics], object] | None = None, recipes: bool | None = None,
                 min_election_voters: int | None = None, closing_snapshot_time: float | None = None,
                 release: str | None = None, own_address: str | None = None,
                 hold_differing_release: bool = False, exactly_once: bool = True, member_data: str | None = None,
                 query_threads: int | None = None) -> None:
        """Blocks, for a few seconds at most besides reading the log. Times are in seconds; None selects the default.

        machine: an object that has executed and loaded nothing, because it gets the log from the last snapshot on.
        recipes: adds maps, locks, queues and counters. That is the default if there is no machine.
        cluster, id, members: the cluster's name, this member, and "host:port" by id, the same on every member.
        directory: for the log and the snapshots. It is created if necessary, and locked.
        start: while the directory is empty, "new_cluster" may only found a cluster, and "existing" may only join one.
        sessions: only for a cluster that release 0.6 has run with it, until format level 5.
        exactly_once: this replica's commands are applied once, and in the order of their submission.
        member_data: at most 255 bytes that all members find in `Member.data`, such as where this one serves its users.
            None or an empty text keeps what is recorded.
        query_threads: runs up to this many queries at once, which helps if they release the GIL. They must not write.
            At most 256, and not with a SqliteStore.
        first_members: the members at the very first start, for an empty directory if they have changed since.
        min_election_voters (a majority of the first members): a floor under the number of voters, fixed at founding.
        join_through: admin ports of a running cluster, which this replica joins. `members` need only have itself.
        own_address: where the others reach this replica, if it is not in `members`.
        listen: for the other members, if not at this member's own address.
        election_timeout (1 s), heartbeat_interval (0.1 s): a silent leader is replaced after one to two timeouts.
        lease: allows reads with level="lease". It becomes a shared setting, unless the cluster has one.
        check_interval (5 min): between comparisons of the members' states; 0: only `verify` compares them.
        max_machine_stall (10 s): a machine that finishes nothing for this long counts as hung; 0: no limit.
        closing_snapshot_time (10 s with `records_results`, else 0): how long `close` waits for a last snapshot.
        release (a hash of the program's modules): any text that changes whenever the code of the commands does.
        hold_differing_release: stay unready if this release gives other results, until `keelctl accept-release`.
        snapshot_log_bytes (64 MiB): of commands between two snapshots.
        max_held_log_bytes (1 GiB): that named consumers keep from compaction.
        admin_listen, client_listen: "host:port" for keelctl and metrics, and for a keel.Client. Each needs its
            admin_token_file or client_token_file, unless it is a loopback address or there is TLS.
        client_max_connections (1,000), client_max_request_bytes (1 MiB): the limits of that port.
        tls_directory, tls_mode: the files of `keelctl cert`, and whether plain text is still allowed.
        log_levels ("info"): such as "warn,election=debug".
        tuning: further options by name, such as {"max_log_bytes": "10 GiB", "snapshot_interval": 3600}.
        metrics: adds the program's own. It is called on the machine's thread for each request to the admin port.
        """
        if tls_mode == "required" and not tls_directory:  # the library cannot tell this from its default
            raise InvalidError("tls_mode 'required' needs tls_directory; for plain text, leave out tls_mode")
        first, admin_ports = _members(first_members or {}, "first_members"), as_texts(join_through, "join_through")
        if metrics is not None and not callable(metrics):
            raise TypeError(f"metrics must be a function, not {type(metrics).__name__}")
        tuned = as_pairs({} if tuning is None else tuning, "tuning", setting_text)
        options = _abi.ReplicaOptions(
            **_required(cluster, id, members, directory),
            start=as_choice(start, Start, "start"),
            sessions=as_flag(sessions, "sessions"),
            exactly_once=as_flag(exactly_once, "exactly_once") or _abi.NONE,
            member_data=as_text(member_data, "member_data"),
            query_threads=as_number(query_threads, "query_threads"),
            first_members=first, first_member_count=len(first),
            min_election_voters=as_number(min_election_voters, "min_election_voters"),
            join_through=admin_ports, join_through_count=len(admin_ports),
            listen=as_text(listen, "listen"),
            own_address=as_text(own_address, "own_address"),
            election_timeout_ms=as_milliseconds(election_timeout, "election_timeout"),
            heartbeat_interval_ms=as_milliseconds(heartbeat_interval, "heartbeat_interval"),
            lease_ms=as_milliseconds(lease, "lease", _abi.NONE),
            check_interval_ms=as_milliseconds(check_interval, "check_interval", _abi.NONE),
            max_machine_stall_ms=as_milliseconds(max_machine_stall, "max_machine_stall", _abi.NONE),
            closing_snapshot_time_ms=as_milliseconds(closing_snapshot_time, "closing_snapshot_time", _abi.NONE),
            release=as_text(release_of(machine) if release is None else release, "release"),
            hold_differing_release=as_flag(hold_differing_release, "hold_differing_release"),
            snapshot_log_bytes=as_number(snapshot_log_bytes, "snapshot_log_bytes"),
            max_held_log_bytes=as_number(max_held_log_bytes, "max_held_log_bytes"),
            admin_listen=as_text(admin_listen, "admin_listen"),
            admin_token_file=as_text(admin_token_file, "admin_token_file"),
            client_listen=as_text(client_listen, "client_listen"),
            client_token_file=as_text(client_token_file, "client_token_file"),
            client_max_connections=as_number(client_max_connections, "client_max_connections"),
            client_max_request_bytes=as_number(client_max_request_bytes, "client_max_request_bytes"),
            tls_directory=as_text(tls_directory, "tls_directory"),
            tls_mode=as_choice("required" if tls_mode is None else tls_mode, TlsMode, "tls_mode"),
            log_levels=as_text(log_levels, "log_levels"), log=log, closed=release_host,
            tuning=tuned, tuning_count=len(tuned),
            recipes=machine is None if recipes is None else as_flag(recipes, "recipes"))
        self._machine = machine
        self._open(options, directory, metrics)

    def _open(self, options: _abi.ReplicaOptions, directory: File, metrics: Callable[[Metrics], object] | None) -> None:
        machine = self._machine
        functions = None if machine is None and options.recipes else functions_of(machine)
        if isinstance(machine, SqliteStore):
            options.sqlite_file = as_text(machine.file or os.path.join(directory, "state.db"), "the store's file")
            options.sqlite_schema = as_text(machine.schema, "the store's schema")
        if metrics is not None:
            options.metrics = collect_metrics
        threads = {"machine_on": "machine", "callbacks_on": "callbacks"}  # the one that sends heartbeats needs no GIL
        if functions is not None and functions.version_needed_for and functions.max_version_needed != 1:
            threads["versions_on"] = "versions"
        place = Path(os.path.abspath(os.fsdecode(directory or "")))
        if machine is not None:
            if not isinstance(machine, SqliteStore):  # a store keeps no state in the object
                other = _serving.get(id(machine))
                refuse_used(machine, is_serving=other is not None and other.is_running())
            machine._keel_before_open(place)
        options.user = keep(Host(machine, place, metrics))
        if functions is not None:
            functions.user = options.user
        try:
            super().__init__(threads, options, functions)
        except Exception:
            kept.pop(options.user, None)
            raise
        if machine is not None:
            _serving[id(machine)] = self._handle
            machine._keel_after_open(place)

    @property
    def machine(self) -> Machine:
        """Look at its state only in a query of `read`."""
        if self._machine is None:
            raise InvalidError("this replica was opened without a machine")
        return self._machine

    def submit_all(self, commands: Iterable[Data], *, timeout: float | None = None,
                   expected_term: int | None = None) -> list[Applied | Error]:
        """Submits many commands at once, and returns the result or the error of each.

        They are separate commands: others may come between them, and each can fail alone. If this call raises
        OverloadedError, TooLargeError or StoppingError, none was submitted.
        """
        return wait(self._submit_all, commands, timeout, expected_term)

    async def submit_all_async(self, commands: Iterable[Data], *, timeout: float | None = None,
                               expected_term: int | None = None) -> list[Applied | Error]:
        return await wait_async(self._submit_all, commands, timeout, expected_term)

    def wait_until_ready(self, *, timeout: float | None = None) -> None:
        """Waits until `Status.not_ready` is None. After 10 s by default, TimedOutError says why it is not."""
        wait(self._wait_until_ready, timeout)

    async def wait_until_ready_async(self, *, timeout: float | None = None) -> None:
        await wait_async(self._wait_until_ready, timeout)

    def read(self, query: Callable[[], T], *, level: ReadLevel = "linearizable", max_age: float | None = None,
             timeout: float | None = None) -> T:
        """Calls `query` between two commands, and returns its result or raises its exception.

        By default the machine then has every write that was acknowledged anywhere before. It goes on afterwards, so
        return a copy of anything that it changes. Retrying is always safe.
        """
        return wait(lambda: self._read(query, call_options(timeout, level, max_age)))

    async def read_async(self, query: Callable[[], T], *, level: ReadLevel = "linearizable",
                         max_age: float | None = None, timeout: float | None = None) -> T:
        return await wait_async(lambda: self._read(query, call_options(timeout, level, max_age)))

    def open_session(self, *, timeout: float | None = None) -> Session:
        """Opens an order of commands that is independent of the replica's own."""
        return wait(self._open_session, timeout)

    async def open_session_async(self, *, timeout: float | None = None) -> Session:
        return await wait_async(self._open_session, timeout)

    def while_leading(self, function: Callable[[Leadership], object]) -> LeaderTask:
        """Calls `function` on a thread of its own, each time this replica becomes ready to lead.

        It may block and call the replica, and must return soon after its leadership has ended. A coroutine function
        runs as a task of the caller's event loop instead, and is cancelled then. After an exception, either is called
        again in 1 to 32 s.
        """
        self._handle.usable()
        return LeaderTask(self._handle, function)

    def status(self) -> Status:
        """Takes one turn of the replica's thread, and does not wait for the machine."""
        handle = Handle("status")
        check(_abi.library().keel_replica_status(self._open_handle(), handle.output))
        return status_of(_abi.Status.from_address(handle.output.value or 0))

    def change_members(self, changes: Iterable[MemberChange], *, expected: int | None = None,
                       timeout: float | None = None) -> int:
        """Makes all changes at once, and returns their index. New members add themselves, with `join_through`.

        ConflictError if `Status.members_index` differs from `expected`.
        """
        return wait(self._change_members, changes, expected, timeout)

    async def change_members_async(self, changes: Iterable[MemberChange], *, expected: int | None = None,
                                   timeout: float | None = None) -> int:
        return await wait_async(self._change_members, changes, expected, timeout)

    def change_settings(self, *, timeout: float | None = None, **settings: Setting | None) -> int:
        """Changes settings that all members share, such as election_timeout=2, and returns the index of the change.

        None returns to each member's own option. `Status.settings` lists them.
        """
        return wait(self._change_settings, settings, timeout)

    async def change_settings_async(self, *, timeout: float | None = None, **settings: Setting | None) -> int:
        return await wait_async(self._change_settings, settings, timeout)

    def transfer_leadership(self, to: int | None = None) -> None:
        """Makes this member the leader; by default, the other one with the most complete log."""
        wait(self._transfer_leadership, to)

    async def transfer_leadership_async(self, to: int | None = None) -> None:
        await wait_async(self._transfer_leadership, to)

    def verify(self, *, timeout: float | None = None) -> StateCheck:
        """Lets all members compare their states now. After a minute by default, it returns what is known then."""
        return wait(self._verify, timeout)

    async def verify_async(self, *, timeout: float | None = None) -> StateCheck:
        return await wait_async(self._verify, timeout)

    def change_user(self, name: str, *, role: UserRole | None = None, password: str | None = None,
                    is_enabled: bool | None = None, remove: bool = False, force: bool = False,
                    timeout: float | None = None) -> None:
        """Adds, changes or removes a user on all members. What is None stays as it is; a new user needs a role."""
        wait(self._change_user, name, role, password, is_enabled, remove, force, timeout)

    async def change_user_async(self, name: str, *, role: UserRole | None = None, password: str | None = None,
                                is_enabled: bool | None = None, remove: bool = False, force: bool = False,
                                timeout: float | None = None) -> None:
        await wait_async(self._change_user, name, role, password, is_enabled, remove, force, timeout)

    def take_snapshot(self, *, timeout: float | None = None) -> int:
        """Saves a snapshot of all that this replica has applied, and returns its last index once it is durable."""
        return wait(self._take_snapshot, timeout)

    async def take_snapshot_async(self, *, timeout: float | None = None) -> int:
        return await wait_async(self._take_snapshot, timeout)

    def backup(self, path: File, *, local: bool = False, timeout: float | None = None) -> int:
        """Writes a backup into a new file, and returns the index of its last entry. A `local` one needs no leader."""
        return wait(self._backup, path, local, timeout)

    async def backup_async(self, path: File, *, local: bool = False, timeout: float | None = None) -> int:
        return await wait_async(self._backup, path, local, timeout)

    def _read(self, query: Callable[[], T], options: _abi.CallOptions) -> "Future[T]":
        return begin(self, Read(query), "replica_read", self._handle, _query, options)

    def _submit_all(self, commands: Iterable[Data], timeout: float | None,
                    expected_term: int | None) -> "Future[list[Applied | Error]]":
        given = as_commands(commands)
        flush_gathered()
        return begin(self, _outcomes_at, "replica_submit_all", self._handle, (ctypes.c_char_p * len(given))(*given),
                     (ctypes.c_size_t * len(given))(*map(len, given)), len(given),
                     call_options(timeout, expected_term=expected_term))

    def _wait_until_ready(self, timeout: float | None) -> "Future[int]":
        return begin(self, _index_at, "replica_wait_until_ready", self._handle, call_options(timeout))

    def _change_settings(self, settings: Mapping[str, Setting | None], timeout: float | None) -> "Future[int]":
        given = {name: "default" if value is None else value for name, value in settings.items()}
        return begin(self, _index_at, "replica_change_settings", self._handle,
                     as_pairs(given, "settings", setting_text), len(given), call_options(timeout))

    def _transfer_leadership(self, to: int | None) -> "Future[int]":
        return begin(self, _index_at, "replica_transfer_leadership", self._handle, as_number(to, "to"))

    def _verify(self, timeout: float | None) -> "Future[StateCheck]":
        return begin(self, check_at, "replica_verify", self._handle, call_options(timeout))

    def _open_session(self, timeout: float | None) -> "Future[Session]":
        return begin(self, lambda address: Session(self, address), "session_open", self._handle, call_options(timeout))

    def _change_members(self, changes: Iterable[MemberChange], expected: int | None,
                        timeout: float | None) -> "Future[int]":
        given = [change_of(change) for change in changes]
        return begin(self, _index_at, "replica_change_members", self._handle, (_abi.MemberChange * len(given))(*given),
                     len(given), as_number(expected, "expected"), call_options(timeout))

    def _change_user(self, name: str, role: UserRole | None, password: str | None, is_enabled: bool | None,
                     remove: bool, force: bool, timeout: float | None) -> "Future[int]":
        change = _abi.UserChange(name=as_text(name, "name"), password=as_text(password, "password"),
                                 role=0 if role is None else as_choice(role, UserRole, "role") + 1,
                                 enabled=0 if is_enabled is None else 1 if is_enabled else -1, remove=bool(remove),
                                 force=bool(force))
        return begin(self, _index_at, "replica_change_user", self._handle, change, call_options(timeout))

    def _take_snapshot(self, timeout: float | None) -> "Future[int]":
        return begin(self, _index_at, "replica_take_snapshot", self._handle, call_options(timeout))

    def _backup(self, path: File, local: bool, timeout: float | None) -> "Future[int]":
        return begin(self, _index_at, "replica_backup", self._handle, as_text(path, "path"),
                     call_options(timeout, "local" if local else "linearizable"))


def restore(path: File, *, cluster: str, id: int, members: Mapping[int, str], directory: File,
            above: int | None = None, min_election_voters: int | None = None) -> None:
    """Makes the empty directory of one member of a new cluster from a backup. Open it with the same options.

    Name or members must differ from the old cluster's. `above` is needed only after a wrong clock: it is the highest
    fencing token that an earlier cluster has given out.
    """
    options = _abi.ReplicaOptions(**_required(cluster, id, members, directory),
                                  min_election_voters=as_number(min_election_voters, "min_election_voters"))
    check(_abi.library().keel_restore(options, as_text(path, "path"), as_number(above, "above")))
