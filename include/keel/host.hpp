// Many Raft groups in one process, which share threads, a log and their connections.
#pragma once

#include <cstdint>
#include <exception>
#include <filesystem>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "keel/follow.hpp"
#include "keel/node/node.hpp"
#include "keel/port/call_options.hpp"
#include "keel/port/future.hpp"
#include "keel/replica/backup.hpp"
#include "keel/replica/fencing.hpp"
#include "keel/replica/groups.hpp"
#include "keel/replica/leader_task.hpp"

namespace keel {

class HostThread;
namespace multi {
class HostedGroup;
}

// The default for calls that create, move, split or remove a group.
inline constexpr CallOptions management_call{.timeout = std::chrono::minutes(1)};

// One host's replica of a group: see Host::group. Calls that a Replica has too mean the same, and have the same rules
// for threads. Copies refer to the same replica. Once that was removed or moved away, its calls fail with `not_found`;
// once the host is closed, with `stopping`. Calls that are open at either moment end as those of a Replica that closes.
// A group may outlive its host. If its state machine fails, commands get `not_leader` and reads `failed`, and briefly
// `not_found` while the host rebuilds the replica. The Group then works again, but its sessions and consumers have
// ended.
class Group {
  struct OpenSession;

 public:
  // What the group was created with.
  [[nodiscard]] const GroupInfo& info() const;

  // Replicates a command in this group, as Replica::submit does.
  [[nodiscard]] std::future<Result<Applied>> submit(std::string_view command, CallOptions options = {}) const;
  void submit(std::string_view command, CallOptions options, Completion<Applied> done) const;
  // With a context, as in Replica::submit.
  template <class Object>
  [[nodiscard]] std::future<Result<Applied>> submit(std::string_view command, std::shared_ptr<Object> context,
                                                    CallOptions options = {}) const {
    auto [done, future] = make_future<Applied>();
    submit(command, std::move(context), options, std::move(done));
    return std::move(future);
  }
  void submit(std::string_view command, Context context, CallOptions options, Completion<Applied> done) const;

  // Calls `query` with the group's state machine, and returns its result. Error, besides those of Replica::read:
  // `invalid` if HostOptions::make_machine has not returned a `Machine`. For a range, `Machine` is RangeReader, and the
  // errors of RangeReader::status replace the result.
  //
  //   Result<int> price = group.read<Shard>([](const Shard& shard) { return shard.price(); }).get();
  template <class Machine, class Query>
  [[nodiscard]] auto read(Query query, ReadOptions options = {}) const {
    auto [done, future] = make_future<Answer<Machine, Query>>();
    read<Machine>(std::move(query), options, std::move(done));
    return std::move(future);
  }
  template <class Machine, class Query, class Done>
  void read(Query query, ReadOptions options, Done done) const {
    using T = Answer<Machine, Query>;
    const auto result = std::make_shared<std::optional<Result<T>>>();
    begin_read(
        options,
        [result, query = std::move(query)](const StateMachine& machine) mutable {
          result->emplace(answer<T>(query, dynamic_cast<const Machine*>(&machine)));
        },
        [result, done = std::move(done)](Result<void> ran) mutable {
          if (!ran) result->reset();
          done(std::move(*result).value_or(std::unexpected(ran ? Error{ErrorCode::failed, {}} : ran.error())));
        });
  }

  // Commands that are applied exactly once, as with Replica::Session.
  class Session {
   public:
    // Replicates a command exactly once, as Replica::Session::submit does.
    [[nodiscard]] std::future<Result<Applied>> submit(std::string_view command, CallOptions options = {}) const;
    void submit(std::string_view command, CallOptions options, Completion<Applied> done) const;
    // With a context, as in Replica::submit.
    template <class Object>
    [[nodiscard]] std::future<Result<Applied>> submit(std::string_view command, std::shared_ptr<Object> context,
                                                      CallOptions options = {}) const {
      auto [done, future] = make_future<Applied>();
      submit(command, std::move(context), options, std::move(done));
      return std::move(future);
    }
    void submit(std::string_view command, Context context, CallOptions options, Completion<Applied> done) const;

   private:
    friend class Group;
    explicit Session(std::shared_ptr<OpenSession> session) : session_(std::move(session)) {}
    std::shared_ptr<OpenSession> session_;
  };
  // As Replica::open_session.
  [[nodiscard]] std::future<Result<Session>> open_session(CallOptions options = {}) const;

  // The consumer ends with `stopping` when this replica is removed or moved away. One from Client::group follows the
  // group instead.
  [[nodiscard]] Consumer follow(Index from, FollowOptions options = {}) const;
  // Lets the group's replicas compare their states now, as Replica::verify does.
  [[nodiscard]] std::future<Result<StateCheck>> verify(CallOptions options = management_call) const;
  // What this replica knows about itself and its group.
  [[nodiscard]] std::future<Result<NodeStatus>> status() const;
  // Each run has a thread of its own, so register tasks for few groups. A task ends for good when this replica is
  // removed or moved away.
  LeaderTask while_leading(LeaderFunction task) const;
  // For Host::import_group. The file does not have GroupInfo::data. A host makes eight backups at a time.
  [[nodiscard]] std::future<Result<BackupInfo>> backup(std::filesystem::path path, BackupOptions options = {}) const;

  // As Host::move_group.
  [[nodiscard]] std::future<Result<void>> move(GroupMove move, CallOptions options = management_call) const;
  // Gives part of the state to a new group with the same voters: see Splittable. Timers stay with this group. Done when
  // a majority has the child. Errors, besides those of Host::create_group: `unsupported` (the machine is not
  // Splittable), `conflict` (a move or another split is in progress), `overloaded` (the child does not fit on the
  // disks), `no_quorum` (hosts failed in the middle), and that of Splittable::split. After the last three, this group
  // has all its state again. A range copies no data, and takes the timers of the child's keys along. Its own error is
  // `invalid`: GroupSplit::key is not inside the range.
  [[nodiscard]] std::future<Result<void>> split(GroupSplit split, CallOptions options = management_call) const;

 private:
  friend class Host;
  Group(std::shared_ptr<HostThread> host, std::shared_ptr<multi::HostedGroup> group)
      : host_(std::move(host)), group_(std::move(group)) {}

  [[nodiscard]] const std::shared_ptr<multi::HostedGroup>& replica() const;
  void begin_read(const ReadOptions& options, std::move_only_function<void(const StateMachine&)> query,
                  Completion<void> done) const;

  template <class Machine, class Query>
  using Answer = std::decay_t<std::invoke_result_t<Query&, const Machine&>>;

  template <class T, class Query, class Machine>
  static Result<T> answer(Query& query, const Machine* machine) {
    if (machine == nullptr)
      return fail(ErrorCode::invalid, "the group's state machine has another type than the query");
    try {
      if constexpr (std::is_void_v<T>) {
        query(*machine);
        return {};
      } else {
        return query(*machine);
      }
    } catch (const std::exception& thrown) {
      return fail(ErrorCode::failed, std::string("the query threw an exception: ") + thrown.what());
    } catch (...) {
      return fail(ErrorCode::failed, "the query threw something other than a std::exception");
    }
  }

  std::shared_ptr<HostThread> host_;  // before the group, which refers to it
  std::shared_ptr<multi::HostedGroup> group_;
};

// One server of a cluster that runs many groups. Each group has its own leader, log and state machine, on a few of the
// hosts. The hosts keep a catalogue of the groups, which is replicated on all of them. Groups serve and elect leaders
// without it.
//
//   auto host = keel::Host::open({.cluster = "shop", .id = 1, .hosts = addresses, .directory = "data",
//                                 .make_machine = [](const keel::GroupInfo&) { return std::make_unique<Shard>(); }});
//   host->create_group({.id = 7, .voters = {1, 2, 3}}).get();
//   host->group(7)->submit("buy 3").get();
//
// Every call is safe from any thread. A group's state machine and callbacks run on one of the host's threads, so they
// must not block; never wait for a future there.
//
// Calls that change the catalogue work on any host, and need a majority of its voters. They are done when the hosts
// that are up have followed. After `timed_out` or `stopping` the change may still be completed: repeat the call, which
// does no harm. Any other error means that nothing has changed. A host whose disk is full creates its replica later,
// and `groups` shows that as a problem.
class Host {
 public:
  // Starts a host on threads of its own, and reads its log. Errors: as for Replica::open.
  static Result<Host> open(HostOptions options);

  Host(Host&&) noexcept = default;
  Host& operator=(Host&& other) noexcept;
  // Calls `close`.
  ~Host();

  // Errors: `exists` (another group has or had this id), `invalid` (id, voters or data), `overloaded`
  // (HostOptions::max_groups). With placement also `invalid` (two voters share a zone, or there are too few zones) and
  // `no_quorum` (too few hosts are up). For a range also `exists` (another range has some of its keys) and `invalid` (no
  // HostOptions::ranges).
  [[nodiscard]] std::future<Result<void>> create_group(NewGroup group, CallOptions options = management_call);
  // Creates a group with the state in a backup of a group or of a Replica: the machine's, and its timers and sessions.
  // This host must be among the voters. The group continues at a higher position. Done when all voters have it;
  // commands wait until a majority has. To repeat the call, use the same host. Errors, besides those of `create_group`
  // and FencingOptions: `not_found`, `corrupt`, `wrong_version` and `io` (the file); `unsupported` (it has sessions,
  // and the host has none); `invalid` (the machine cannot load it); `overloaded` (no space).
  [[nodiscard]] std::future<Result<void>> import_group(NewGroup group, std::filesystem::path backup,
                                                       FencingOptions fencing = {},
                                                       CallOptions options = management_call);
  // Replaces the replica on one host, which may be down, by one on another. The group serves meanwhile. A move that
  // does not finish, because `to` is down, is cancelled by the opposite one. Errors: `not_found`, `invalid` (`from` has
  // no replica, or `to` has one or is no host), `conflict` (a split or another move is in progress).
  [[nodiscard]] std::future<Result<void>> move_group(std::uint64_t id, GroupMove move,
                                                     CallOptions options = management_call);
  // Deletes the group and its data on all hosts; on those that are down, when they return. Errors: `not_found` (there
  // never was such a group), `conflict` (it is the child of a split in progress).
  // Removing the parent of such a split removes the child too. Like a move away from this host, the call also waits
  // until this host's machine is destroyed, unless HostOptions::max_machine_hang has a limit.
  [[nodiscard]] std::future<Result<void>> remove_group(std::uint64_t id, CallOptions options = management_call);

  // Stops or resumes the moves of placement and the automatic splits of ranges in the whole cluster, also across
  // restarts. Those in progress go on. Error: `invalid` if this host has neither placement nor ranges.
  [[nodiscard]] std::future<Result<void>> pause_placement(bool is_paused, CallOptions options = management_call);

  // This host's replica. Errors: `not_found` if it has none, and `groups` tells which hosts do; `stopping`.
  [[nodiscard]] Result<Group> group(std::uint64_t id) const;
  // The range that has this key. It may be split at any time, so call this again after `wrong_range`. Errors:
  // `not_found`; `no_leader` if this host knows no such range, and the catalogue has no majority.
  [[nodiscard]] std::future<Result<GroupStatus>> find_range(std::string_view key, CallOptions options = {}) const;
  // From this host's copy of the catalogue, which may lag. Wakes no group.
  [[nodiscard]] std::future<Result<GroupList>> groups(GroupQuery query = {}) const;

  // Hands over all leaderships, and keeps doing so until this host is opened again. Done when it leads no group that
  // has another voter. Error: `timed_out`.
  [[nodiscard]] std::future<Result<void>> drain(CallOptions options = management_call);
  // Drains for two election timeouts at most, saves snapshots within HostOptions::closing_snapshot_time, and stops: all
  // pending calls are answered, the state machines are destroyed, and the tasks of `while_leading` have returned. On
  // one of the host's own threads it neither drains, saves nor waits, and inside a ThreadedMachine or a range's command
  // or query it only begins to close.
  // Only if HostOptions::max_machine_hang has a limit, the hung state machine of a replica that was removed, moved away
  // or rebuilt is left behind, and destroyed if it returns. So is one that hung before this call, and makes no progress
  // for that long.
  void close();

  // As Replica::change_user. Users and their roles count for all groups.
  [[nodiscard]] std::future<Result<void>> change_user(UserChange change, CallOptions options = {});

  // The numeric address of the admin port; empty if there is none.
  [[nodiscard]] std::string admin_address() const;
  // The numeric address of the port for clients; empty if there is none.
  [[nodiscard]] std::string client_address() const;

 private:
  explicit Host(std::shared_ptr<HostThread> thread) : thread_(std::move(thread)) {}

  std::shared_ptr<HostThread> thread_;
};

}  // namespace keel
