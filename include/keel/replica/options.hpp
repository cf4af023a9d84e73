// The options of a keel::Replica. They need no Boost; keel/replica.hpp includes them.
#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/node/node.hpp"
#include "keel/port/event_log.hpp"
#include "keel/port/session_machine.hpp"
#include "keel/replica/access.hpp"
#include "keel/replica/admin.hpp"
#include "keel/replica/client_port.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "keel/storage/write_ahead_log.hpp"
#include "keel/transport/tcp_options.hpp"
#include "keel/transport/tls_options.hpp"

namespace keel {

// The options of a replica's components, filled in from ReplicaOptions.
struct ReplicaSettings {
  NodeOptions node;
  WriteAheadLogOptions log;
  FileSnapshotOptions snapshots = {};
  TcpOptions tcp;
  // Puts your own transport between the node and TCP, to record or delay messages. It must outlive the replica.
  std::function<Transport&(Transport& tcp)> wrap = {};
  // Receives the progress of `ReplicaOptions::join_through`, which otherwise goes to `ReplicaOptions::log`.
  std::function<void(std::string_view line)> join_log = {};
};

// What `Replica::open` needs. The first four members are required, the others have defaults.
struct ReplicaOptions {
  // The cluster's name. Replicas of clusters with different names refuse each other.
  std::string cluster = {};
  // This replica's id, one of `members`. A member is one data directory. An empty one takes the place of a member that
  // no longer answers.
  std::uint64_t id = 0;
  // All members, each with the address "host:port" at which the others reach it. To found a cluster, all of them must
  // run with the same list. After that the log knows the members (`change_members`), and an address here is tried if
  // the member does not answer at the log's. If it is not the one that a first member began with, it replaces that one.
  std::map<std::uint64_t, std::string> members = {};
  // Where log and snapshots are kept; created if it does not exist. It belongs to this replica alone and is locked
  // while it runs.
  std::filesystem::path directory = {};

  // The list that `members` was at the cluster's very first start, if addresses or members have changed since. Needed
  // only when this replica starts with an empty directory while no member answers. If empty, `members` is used.
  std::map<std::uint64_t, std::string> first_members = {};
  // The admin ports ("host:port") of other servers, or of all; a name stands for all its addresses. They are asked with
  // this replica's certificate, or the token in `admin.token_file`. A replica needs them to join under a new id, at a
  // new address, or after its removal. It gets the data, and then a vote; `log` says how far it is. If it replaces a
  // member, it inherits that member's role and priority. If the id turns out to be taken, it fails with `exists`.
  //
  // A replica that has only itself in `members` and only others here never founds a cluster, and may leave `cluster`
  // empty. Its first `open` waits a few seconds for an answer, and fails with `not_found` if there is none.
  std::vector<std::string> join_through = {};
  // Where to listen for the other members, if not at this member's own address (behind NAT, in a container):
  // "0.0.0.0:7101".
  std::string listen = {};
  // Followers start an election after one to two of these without a heartbeat. At least several network round trips.
  Duration election_timeout = std::chrono::seconds(1);
  // How often a leader shows that it is alive: at most a third of the election timeout.
  Duration heartbeat_interval = std::chrono::milliseconds(100);

  // Makes the log store, if it is not a write-ahead log in `directory`: SqliteStore::log returns such a function.
  // Called by `open`, perhaps several times, one store after the other. The last is destroyed with the replica. An
  // existing replica must keep the kind of log that it has; to change it, let it join again with an empty directory.
  std::function<std::unique_ptr<LogStore>(Executor& executor, const LogIdentity& owner)> make_log = {};
  // Keeps data outside the log, to which commands refer: a ContentStore for files, or your own. A replica without the
  // cluster's gate does not start. Must outlive the replica.
  AppendGate* gate = nullptr;
  // Health checks, metrics, status and commands over HTTP: `{.listen = "127.0.0.1:9101"}`. Off by default.
  AdminOptions admin = {};
  // Serves programs outside the cluster, which use a keel::Client: `{.listen = "127.0.0.1:7201"}`. Off by default.
  ClientPortOptions clients = {};
  // Receives the replica's log, line by line: changes of leader, lost connections, a member that lags, a full disk.
  // Called on the replica's thread, so it must not block. A healthy cluster has nothing above `info`. Without this,
  // warnings and errors go to standard error, from another thread and at most 100 per minute.
  //
  //   .log = [](const keel::LogLine& line) { std::clog << to_string(line.subject) << ": " << line.text << "\n"; }
  LogSink log = {};
  // Which lines, for each subject. `LogLevel::off` also silences standard error. If any subject is below `info`, such
  // as with `LogLevel::debug`, standard error gets all lines that these levels ask for.
  LogLevels log_levels = LogLevel::info;
  // Receives every event; must outlive the replica.
  Observer* observer = nullptr;
  // Changes any other option before the components are created.
  std::function<void(ReplicaSettings&)> tune = {};
  // What this replica may do while its directory is empty. The default suits every start.
  Start start = Start::join_or_found;
  // How often the members compare their states: see NodeOptions::check_interval. 0: only on request (Replica::verify).
  Duration check_interval = std::chrono::minutes(5);
  // The index of a command that crashes every replica: see NodeOptions::skip_entry. The environment variable
  // KEEL_SKIP_ENTRY overrides it. With KEEL_SKIP_ENTRY=find, the replica writes each command's index to standard error
  // before it applies it.
  Index skip_entry = {};
  // Encrypts all ports, and makes peers and callers prove who they are: `{.directory = "certs"}`. Off by default.
  TlsOptions tls = {};
  // Can refuse a request to the admin port or the port for clients that the caller's role allows: return false, or
  // throw. Called on the replica's thread before anything is proposed, so it must not block, and members need not
  // agree. Calls of this program's own are not checked.
  std::function<bool(const AccessRequest&)> authorize = {};
  // How long the state machine may make no progress before it counts as hung: see NodeOptions::max_machine_stall.
  Duration max_machine_stall = std::chrono::seconds(10);
  // A floor under the number of voters, running or not: no change of members goes below it, and no node campaigns with
  // fewer. At most the number of first members, and the same on all of them. It is fixed when the cluster is founded,
  // restored or recovered, and a later start or join with another value fails with `invalid`. 0: a majority of the
  // first members, or whatever an existing cluster has.
  std::uint32_t min_election_voters = 0;
  // Other limits than the usual ones for the table of sessions. Replicas may differ: the leader's count. A cluster that
  // release 0.6 has run with this option keeps it on every replica until format level 5. It also adds sessions to a
  // SpeculativeMachine, which then no longer speculates.
  std::optional<SessionLimits> sessions = {};
  // Runs the state machine and its queries on a thread of their own, so that slow ones cause no election. The rules of
  // ThreadedMachine apply. Replicas may differ in this.
  bool machine_thread = false;
  // How long closing may wait for a last snapshot, from which the next release starts without executing old commands.
  // A call of `save` is not interrupted. 0: no snapshot. Empty: 10 s for a machine that records its results, as typed
  // ones do, and otherwise 0.
  std::optional<Duration> closing_snapshot_time = {};
  // Any text that changes whenever the state machine's code does, such as a commit. With
  // MachineTraits::records_results, callers get one release's results until most voters run another. The default covers
  // the executable, and the shared objects that have the machine's functions. Set it if each member has its own build, or
  // if commands depend on another library or on a setting.
  std::string release = {};
  // Where the others reach this replica, if it is not in `members`. It then needs `join_through`, and never founds a
  // cluster. A replica that is in `members` may repeat its address here.
  std::string own_address = {};
  // Keeps this replica unready if its release gives other results or another state than the leader's, so that a rolling
  // update stops at it, until `keelctl accept-release`. Error without MachineTraits::records_results: `invalid`.
  bool hold_differing_release = false;
  // Each command is applied once, and in the order of submission. For that, the replica opens and renews a session, and
  // repeats a command until its timeout. False gives neither order nor repetition. It is needed for a SpeculativeMachine,
  // and for a machine that neither is a DurableMachine nor says `state_is_in_memory`: `open` refuses those with
  // `invalid`. Replicas may differ in this. A cluster that had no sessions in release 0.6 gets them at format level 5.
  bool exactly_once = true;
  // This member's Member::data, at most 255 bytes: for example the address at which it serves your users. All members
  // find their leader's in Replica::leader. After each start, the replica records it in the cluster's configuration as
  // soon as it is ready, if it differs. Empty: what is recorded stays.
  std::string member_data = {};
  // Runs up to this many queries at the same time, each on a thread of its own; at most 256. Implies `machine_thread`.
  // No query runs beside a command, and a command waits only for the queries that came before it. Queries must change
  // nothing, not even a cache. 0: one at a time. Error with a database store, a SpeculativeMachine or a ThreadedMachine
  // of your own: `invalid`.
  std::size_t query_threads = 0;
};

}  // namespace keel
