// The options and results of a keel::Host. They need no Boost; keel/host.hpp includes them.
#pragma once

#include <chrono>
#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/event_log.hpp"
#include "keel/port/session_machine.hpp"
#include "keel/port/start.hpp"
#include "keel/port/state_machine.hpp"
#include "keel/replica/access.hpp"
#include "keel/replica/admin.hpp"
#include "keel/replica/client_port.hpp"
#include "keel/replica/ranges.hpp"
#include "keel/transport/tls_options.hpp"

namespace keel {

// What a group was created with. The first three members are the same on every host, and never change.
struct GroupInfo {
  std::uint64_t id = 0;
  std::string data = {};     // yours: a range of keys, for example
  std::uint64_t parent = 0;  // the group that it was split from; 0: none
  // Only for `make_machine`: this machine is for a backup with BackupOptions::whole_log. It runs for a moment beside
  // the replica's, and may get commands that were never committed, so let it have no effects outside itself.
  bool is_copy = false;
};

// A second base class for a state machine whose group can be split. The machine must keep its state in memory
// (StateMachine::state_is_in_memory).
class Splittable {
 public:
  virtual ~Splittable() = default;

  // Removes the child's part from the state, and returns it as a snapshot, from which the child's machine is restored.
  // Called between two batches, at the same index on every replica and again in each replay, so it must depend on the
  // state and `child` alone. The source must own its bytes. An error refuses the split, and must leave the state as it
  // was; the caller gets it. If the machines disagree, the result of the majority counts. A machine that has split in
  // vain is restored from a snapshot that was taken just before, and one that has refused in vain fails until it is
  // rebuilt. An exception is a refusal too.
  // It runs on the group's thread, also if the machine wraps a ThreadedMachine. Queries and snapshots on that machine's
  // thread have then ended. Tasks that the machine has posted there itself may still run, such as the steps of the
  // `compute_digest` that follows each start.
  virtual Result<std::unique_ptr<SnapshotSource>> split(const GroupInfo& child) = 0;
};

// A second base class for a group's state machine that keeps its state on disk. Keel then takes no regular snapshots of
// the machine, only those that a peer, a backup or a consumer asks for. It drops the log once the machine has flushed.
//
// The machine also gets batches without commands, so that it can store their `up_to`.
class Flushable {
 public:
  virtual ~Flushable() = default;

  // Makes the state after the last finished batch or restore survive a power cut. `done` gets the index of that state:
  // StateMachine::applied must never return less from then on, unless a `restore` was interrupted. Called on the
  // group's thread, also during a batch, one call at a time. Must not block; any thread may call `done`. After an error
  // the log stays, and the call is repeated later.
  virtual void flush(Completion<Index> done) = 0;
};

// Lets the hosts decide where replicas are: docs/guide/groups.md. The values that a majority of the hosts was started
// with apply to all, apart from `zone`.
struct PlacementOptions {
  // Hosts that can fail together have the same zone: up to 64 ASCII characters, without spaces and commas. Empty: this
  // host is a zone of its own.
  std::string zone = {};
  // The number of replicas of a group that is created without a list of voters: 1 to 64.
  std::uint64_t replicas = 3;
  // A replica that is down or unfit for this long is rebuilt on another host. At least 1 s.
  Duration dead_after = std::chrono::minutes(10);
  // How many replicas may move at the same time in the whole cluster: 1 to 1,024.
  std::uint64_t max_moves = 4;

  bool operator==(const PlacementOptions&) const = default;
};

// What `Host::open` needs. `cluster`, `id`, `hosts` and `directory` are required, and `make_machine` or `ranges`.
// Members that ReplicaOptions has too mean the same, with a host in place of a member.
struct HostOptions {
  // The cluster's name. Hosts of clusters with different names refuse each other.
  std::string cluster = {};
  // This host's id: one of `hosts`, unless the host joins with `join_through`.
  std::uint64_t id = 0;
  // The first hosts, at most 64: each id with the address "host:port" at which the others reach that host.
  std::map<std::uint64_t, std::string> hosts = {};
  // Where this host keeps the log and the snapshots of all its groups. No other process may use it.
  std::filesystem::path directory = {};
  // Encrypts all ports, and makes peers and callers prove who they are: `{.directory = "certs"}`. Off by default.
  TlsOptions tls = {};
  // Makes an empty state machine for a replica on this host: when a group is created, split off, moved or rebuilt here,
  // and after each restart. See also GroupInfo::is_copy. Called on the group's thread. If it throws, or returns null, a
  // SqliteStore or a RocksdbStore, that replica fails. A machine on disk opens the files that it has for this group:
  // see Flushable and `delete_state`.
  std::function<std::unique_ptr<StateMachine>(const GroupInfo&)> make_machine = {};
  // Other limits than the usual ones for each group's table of sessions. Below format level 5, it also says whether the
  // groups have sessions, and must be set on all hosts or on none: a host that differs stops, or fails with `invalid`.
  std::optional<SessionLimits> sessions = {};
  // Joins an existing cluster: the admin ports ("host:port") of some of its hosts. See ReplicaOptions::join_through.
  std::vector<std::string> join_through = {};
  // Where to listen for the other hosts, if not at this host's own address: "0.0.0.0:7101".
  std::string listen = {};
  // A group's followers start an election after one to two of these without a sign of life from its leader.
  Duration election_timeout = std::chrono::seconds(1);
  // How often a leader shows that it is alive: at most a third of the election timeout.
  Duration heartbeat_interval = std::chrono::milliseconds(100);
  // What this host may do while its directory is empty. The default suits every start.
  Start start = Start::join_or_found;
  // The HTTP port for joining, keelctl, health checks and metrics. Off by default.
  AdminOptions admin = {};
  // Receives the host's log, line by line, and must not block. Without it, warnings and errors go to standard error.
  LogSink log = {};
  // The lowest level that is logged, for each subject.
  LogLevels log_levels = LogLevel::info;
  // The maximum number of groups in the whole cluster. This host refuses to create or split a group beyond it.
  std::uint64_t max_groups = 100'000;
  // A group takes a snapshot when its log has grown by its share of this, but by 16 KiB and the size of its state at
  // least. Ranges and Flushable machines together keep between half of this and all of it, for replicas that lag.
  std::uint64_t log_bytes = 256u << 20;
  // The size of each file of the log that all groups share: 64 KiB to 1 GiB, a multiple of 4 KiB. The host accepts
  // commands only while its disk has room for five such files, and for a share of the stored data. That share is 2 % by
  // default, and grows to an eighth with files of 4 MiB or less.
  std::uint64_t segment_bytes = 32u << 20;
  // How many threads run the groups: 1 to 256. A group's id decides which thread runs it, and the number may change
  // with a restart. With more than one, a further thread serves the log, the connections and the ports, and
  // `make_machine` and `answer` run on several threads at once.
  std::size_t threads = 1;
  // For what waits or is cached, in all groups together: half for the commands of this program's calls, a quarter for
  // applied entries, an eighth each for messages to and from other hosts. At least 128 MiB. State machines and each
  // group's fixed cost come on top, and so does up to a quarter for entries that are read ahead while groups replay or
  // catch up.
  std::uint64_t memory_bytes = 1u << 30;
  // The port for Client::group. Leave its `answer` empty, and set HostOptions::answer.
  ClientPortOptions clients = {};
  // As ClientPortOptions::answer. `machine` is the one that `make_machine` has returned for this group.
  std::function<std::string(const GroupInfo& group, const StateMachine& machine, std::string_view query)> answer = {};
  // Can refuse a request, as ReplicaOptions::authorize does. AccessRequest::group names the group.
  std::function<bool(const AccessRequest&)> authorize = {};
  // How long a group's state machine may make no progress before it counts as hung: see NodeOptions::max_machine_stall.
  Duration max_machine_stall = std::chrono::seconds(10);
  // Lets Keel choose the hosts of each group's replicas, and replace lost ones. Set it on every host, or on none.
  std::optional<PlacementOptions> placement = {};
  // Enables groups that each store a range of keys. Set it on every host, or on none.
  std::optional<RangeOptions> ranges = {};
  // Deletes the files of a machine from `make_machine`, once its replica was removed or moved away and the machine
  // destroyed. Called on a thread of its own, so it may block, and again after a crash or an exception. The group gets
  // no new replica on this host until it has returned.
  std::function<void(const GroupInfo&)> delete_state = {};
  // No machine from `make_machine` has a lower StateMachine::machine_version than this. While this host is down, new
  // groups rise that far. 0: only the machines that it had count, and if it had none, new groups do not wait for it.
  std::uint32_t machine_version = 0;
  // A state machine that counts as hung may only be slow. After this much more time without progress, the host gives it
  // up: it rebuilds the replica if the state is in memory, and closes without waiting. Keep it above your longest call.
  //
  // With a limit, each machine and the functions of `ranges` must own all that they use. The host then does not wait
  // for the machine of a replica that has left: that machine may run beside its successor, and outlive Host::close. If
  // it has threads, it is destroyed on a thread of its own. Without a limit, the host waits for every call to return,
  // and destroys each machine on its group's thread.
  Duration max_machine_hang = Duration::max();
  // How long closing may wait for the last snapshots of all in-memory groups together.
  std::optional<Duration> closing_snapshot_time = {};
  // Lets this release change the past results of all groups on this host. The message "this release changes the past"
  // names the number, which holds only for the host's next start. The environment variable KEEL_ACCEPT_RESULTS sets it.
  std::uint64_t accept_results = 0;
  // Names this build of your program. See ReplicaOptions::release.
  std::string release = {};
  // The address "host:port" at which the others reach this host, if it is not in `hosts`.
  std::string own_address = {};
  // As ReplicaOptions::hold_differing_release, for the groups that record their results.
  bool hold_differing_release = false;
  // As ReplicaOptions::exactly_once, for the commands that this host submits to each group. A replica whose machine
  // needs false fails with `invalid`.
  bool exactly_once = true;
};

// For Host::create_group and Host::import_group.
struct NewGroup {
  std::uint64_t id = 0;  // 1 to 2^63 - 1. An id is never used again, even after its group was removed
  std::vector<std::uint64_t> voters =
      {};                 // the hosts that get a replica. With placement, `create_group` can choose them
  std::string data = {};  // GroupInfo::data; at most 1 KiB
  // Makes the group a range with these keys, which no other range may have. An import takes the range from its backup,
  // or else only these of its keys, with their timers.
  std::optional<KeyRange> range = {};
  // As ReplicaOptions::min_election_voters; the children of splits inherit it. If it equals the number of voters, a
  // lost replica must be moved to another host, and hosts with placement refuse that value.
  std::uint32_t min_election_voters = 0;
};

// For Group::move: ids of hosts.
struct GroupMove {
  std::uint64_t from = 0;
  std::uint64_t to = 0;
};

// For Group::split: as NewGroup::id and NewGroup::data.
struct GroupSplit {
  std::uint64_t child = 0;
  std::string data = {};
  std::string key = {};  // only for a range, which needs it: the child's first key
};

// A group as the catalogue lists it, and this host's replica if there is one.
struct GroupStatus {
  GroupInfo info;
  std::vector<std::uint64_t> voters;  // after the move, if one is in progress
  bool is_changing = false;           // a move, a split, an import or the replacement of a lost replica is in progress
  bool is_here = false;               // otherwise `leader`, `is_asleep` and `last` are not set
  std::uint64_t leader = 0;           // 0: not known
  bool is_asleep = false;
  std::optional<Error> problem = {};   // this replica cannot serve, replicas differ, or voters' hosts are down
  LogPosition last = {};               // of this replica's log; the highest among the survivors has the most
  std::optional<KeyRange> range = {};  // the keys that the group owns, if it is a range
  // The disk space of the largest replica, as estimated a moment ago. For a group that is no range, the size of its last
  // snapshot. Empty until a host with ranges or placement has reported it.
  std::optional<std::uint64_t> bytes = {};
};

// Which groups Host::groups lists.
enum class GroupFilter : std::uint8_t { all, here, led_here, unhealthy };

// One page of the groups, by ascending id.
struct GroupQuery {
  GroupFilter only = GroupFilter::all;
  std::size_t limit = 100;  // at most 10,000 are returned
  std::uint64_t after = 0;  // the last id of the page before
};

// Why placement moves a replica, the most urgent first, but `disk_is_full` comes before `uneven`.
enum class MoveReason : std::uint8_t { host_has_failed, host_is_leaving, same_zone, uneven, disk_is_full };
// Words that can follow "because".
[[nodiscard]] constexpr std::string_view to_string(MoveReason reason) {
  switch (reason) {
    case MoveReason::host_has_failed: return "its host has failed";
    case MoveReason::host_is_leaving: return "its host is being removed";
    case MoveReason::same_zone: return "two of its replicas are in one zone";
    case MoveReason::disk_is_full: return "its host's disk is nearly full";
    case MoveReason::uneven: break;
  }
  return "its host has more than its share";
}

// A move that placement has not begun yet.
struct PlannedMove {
  std::uint64_t group = 0;
  GroupMove move = {};
  MoveReason reason = MoveReason::uneven;
};

// What placement is doing, as one host sees it. It is at rest when `moving` is 0 and `next` is empty.
struct PlacementStatus {
  bool is_on = false;
  bool is_paused = false;
  std::uint64_t moving = 0;                 // moves in progress
  std::vector<PlannedMove> next = {};       // at most PlacementOptions::max_moves
  std::vector<std::uint64_t> dead = {};     // hosts that have been down for PlacementOptions::dead_after
  std::vector<std::uint64_t> leaving = {};  // hosts that are being emptied
  // `no_quorum`: too many hosts are down. `overloaded`: no host can take a replica. `timed_out`: a move takes very
  // long. `conflict`: the hosts' options differ.
  std::optional<Error> problem = {};
  std::string warning = {};  // set if the catalogue would lose its majority with one zone
};

// The result of Host::groups.
struct GroupList {
  std::vector<GroupStatus> groups;
  std::uint64_t in_cluster = 0;
  // The rest counts this host's replicas.
  std::uint64_t here = 0;
  std::uint64_t led_here = 0;
  std::uint64_t awake = 0;
  std::uint64_t log_bytes = 0;  // of the log that they share, with their snapshots
  std::uint64_t syncs = 0;      // of that log, since the start
  // Why this host's copy of the catalogue may be old: after a start without a majority it may be empty. Replicas that
  // it lacks are listed all the same, with the voters in their own logs.
  std::optional<Error> catalogue_problem = {};
  PlacementStatus placement = {};
};

}  // namespace keel
