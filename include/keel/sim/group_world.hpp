// Whole hosts with your state machines, in virtual time. It needs a Keel built with KEEL_WITH_ASIO.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <type_traits>

#include "keel/port/call_options.hpp"
#include "keel/replica/groups.hpp"
#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"

namespace keel::sim {

// A cluster of hosts, and its first groups.
struct GroupWorldOptions {
  std::size_t hosts = 3;     // with ids from 1 on; at most 64
  std::uint64_t groups = 0;  // likewise; each on three hosts in turn, or on all if there are fewer
  std::size_t loops = 1;     // HostOptions::threads. They are simulated too: all runs on the caller's thread
  std::uint64_t seed = 1;
  // A machine must start no thread, so leave out a ThreadedMachine.
  std::function<std::unique_ptr<StateMachine>(const GroupInfo&)> make_machine = {};  // as in HostOptions
  // Changes the options of each host, such as `ranges`. Leave its id, addresses, TLS and `log` alone. `log_bytes` and
  // `segment_bytes` are as small as can be, so that short runs have snapshots. `ranges` needs no `database`: each host
  // gets a simulated one, which loses some of its unflushed writes whenever the host ends.
  std::function<void(HostOptions&)> tune = {};
};

// Runs the code of keel::Host on simulated disks and connections. The same seed gives the same run.
//
//   sim::GroupWorld world({.hosts = 5, .groups = 50, .loops = 2, .make_machine = make_shard});
//   world.crash(world.group(7).leader());
//   Result<Applied> applied = world.group(7).submit("buy 3");
//
// Time advances only in calls that return a result, in `restart` and in the two that run. Calls mean what they do on a
// Host and a Group, with the same errors, and wait ten minutes at most. An id that is no host throws Failed. Unlike a
// World, it checks nothing by itself: use `verify`, and your own rules. Not thread-safe.
class GroupWorld {
  class Impl;

 public:
  // Calls one group. Cheap to copy; must not outlive its world.
  class Group {
   public:
    // The host that leads in the highest term; 0: none.
    [[nodiscard]] std::uint64_t leader() const;
    // Calls through this host's replica. Otherwise each call goes to the leader, or else to the first host with a
    // replica.
    [[nodiscard]] Group on(std::uint64_t host) const;

    [[nodiscard]] Result<Applied> submit(std::string_view command, CallOptions options = {}) const;
    // Does not wait. `done` runs while time advances, and what it throws leaves that call. It may submit in this way,
    // but must call nothing else that changes the world. The world's destructor ends the pending calls, and ignores new
    // ones.
    void submit(std::string_view command, CallOptions options, Completion<Applied> done) const;
    // With a context, as in Replica::submit.
    template <class Object>
    [[nodiscard]] Result<Applied> submit(std::string_view command, std::shared_ptr<Object> context,
                                         CallOptions options = {}) const {
      return submit_and_wait(command, std::move(context), options);
    }
    void submit(std::string_view command, Context context, CallOptions options, Completion<Applied> done) const;
    // `query` returns a value. What it throws is thrown here.
    template <class Machine, class Query>
    [[nodiscard]] auto read(Query query, const ReadOptions& options = {}) const {
      using T = std::decay_t<std::invoke_result_t<Query&, const Machine&>>;
      Result<T> answer = fail(ErrorCode::invalid, "the group's state machine has another type than the query");
      const Result<void> ran = visit(options, [&](const StateMachine& any) {
        if (const auto* machine = dynamic_cast<const Machine*>(&any)) answer = query(*machine);
      });
      return ran ? std::move(answer) : Result<T>(std::unexpected(ran.error()));
    }
    [[nodiscard]] Result<StateCheck> verify(CallOptions options = {}) const;
    [[nodiscard]] Result<void> move(GroupMove move, CallOptions options = {}) const;
    [[nodiscard]] Result<void> split(GroupSplit split, CallOptions options = {}) const;

   private:
    friend class GroupWorld;
    Group(Impl& world, std::uint64_t id) : world_(&world), id_(id) {}
    [[nodiscard]] Result<Applied> submit_and_wait(std::string_view command, Context context, CallOptions options) const;
    Result<void> visit(const ReadOptions& options, const std::function<void(const StateMachine&)>& query) const;

    Impl* world_;
    std::uint64_t id_;
    std::uint64_t host_ = 0;
  };

  // Returns when each group has a leader. Throws Failed if the options are invalid, or that does not happen.
  explicit GroupWorld(const GroupWorldOptions& options);
  ~GroupWorld();
  GroupWorld(const GroupWorld&) = delete;
  GroupWorld& operator=(const GroupWorld&) = delete;

  // The group need not exist yet.
  [[nodiscard]] Group group(std::uint64_t id) { return {*impl_, id}; }
  // These go through the host that leads the catalogue, or else the first that is up.
  [[nodiscard]] Result<void> create_group(NewGroup group, CallOptions options = {});
  [[nodiscard]] Result<void> remove_group(std::uint64_t id, CallOptions options = {});
  [[nodiscard]] Result<GroupList> groups(std::uint64_t host, const GroupQuery& query = {});

  // Cuts the power, which loses what was not synced. The host's pending calls end. Does nothing if it is down.
  void crash(std::uint64_t host);
  // Ends its process first, if there is one. Errors: those of Host::open.
  [[nodiscard]] Result<void> restart(std::uint64_t host);
  // False also if it has stopped by itself, as after a failed write, or if its disk has cut the power.
  [[nodiscard]] bool is_up(std::uint64_t host) const;
  [[nodiscard]] SimMedia& disk(std::uint64_t host);
  // In one direction.
  void cut(std::uint64_t from, std::uint64_t to);
  void isolate(std::uint64_t host);
  // Restores all links.
  void heal();

  [[nodiscard]] SimTime now() const;
  void run_for(Duration time);
  // Runs until the condition holds, and says whether it does. It is tested every 20 ms, and may call this world.
  [[nodiscard]] bool holds_within(const std::function<bool()>& condition, Duration budget);
  // The lines that the hosts have logged, with their times: at least the last 512 KiB.
  [[nodiscard]] const std::string& log() const;

 private:
  const std::unique_ptr<Impl> impl_;
};

}  // namespace keel::sim
