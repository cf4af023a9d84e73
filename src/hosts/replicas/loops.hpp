#pragma once

#include <deque>
#include <span>

#include "hosts/replicas/group_loop.hpp"
#include "hosts/replicas/incoming_messages.hpp"

namespace keel::multi {

// A host's interface to the loops that run its groups. It delivers their messages and ticks, and detects a stalled
// loop. Lives on the host's executor. If that executor is the only loop, every call runs at once.
//
// The loops encode messages, check entries and fill chunks. The host's executor checks only a message's head, and
// frames the chunks, whose checksums depend on their index.
class Loops {
 public:
  // `executors` must outlive this object.
  Loops(const GroupLoop::Common& common, Executor& host, std::span<Executor* const> executors, std::uint64_t seed);

  [[nodiscard]] bool are_bridged() const { return !lanes_.front().bridge.to_loop.is_direct(); }
  // Creates a replica on its loop, without starting it. Any thread may use the result.
  [[nodiscard]] std::shared_ptr<HostedGroup> add(Label label, std::shared_ptr<GroupStores> stores);

  // Runs `call(GroupLoop&)` on the loop of this group, or on each loop.
  template <class Call>
  void tell(GroupId group, Call call) {
    tell(lane_of(group), std::move(call));
  }
  template <class Call>
  void tell_all(const Call& call) {
    for (Lane& lane : lanes_)
      tell(lane, call);
  }
  // Runs `then` here, perhaps at once, when the group's loop has done all that it was told, and the machines of the
  // group's stopped replicas have come as far as `until` says.
  void after(GroupId group, Task then,
             void (RetiredMachines::*until)(GroupId, Task) = &RetiredMachines::when_replaceable) {
    Lane& lane = lane_of(group);
    Task answer = [&lane, then = std::move(then)]() mutable { lane.bridge.to_host.send(std::move(then)); };
    tell(lane, [group, until, answer = std::move(answer)](GroupLoop& loop) mutable {
      (loop.retired().*until)(group, std::move(answer));
    });
  }
  // Runs `call(HostedGroup&, Completion<T>)` on the replica's loop, where it has a node, and then `done` here, perhaps
  // at once. Errors: `not_found`; `no_leader` if the loop is stalled; why the replica has stopped.
  template <class T, class Call>
  void ask(GroupId group, Call call, Completion<T> done);

  // Bridged loops take only undecoded messages, and the host's own executor only decoded ones.
  void deliver(PeerMessage&& message);
  void deliver(const UndecodedMessage& message);
  void deliver_notes(NodeId host, const HostHeartbeat& heartbeat);
  // Whether restarted replicas may campaign before their election timeout, from the next tick on.
  void set_early_elections(bool are_allowed) { allows_early_elections_ = are_allowed; }
  // Call once per heartbeat interval.
  void tick(bool is_draining, bool is_disk_stalled);
  // Brings `totals` up to date, and with `publishes` the replicas' states too. Then runs `then`, perhaps at once. It
  // does not wait for a stalled loop.
  void survey(bool publishes, Task then);
  [[nodiscard]] GroupLoop::Totals totals() const;
  // Brings `recipes` up to date by the end of the next survey. They leave out the groups of a stalled loop.
  void collect_recipes();
  [[nodiscard]] GroupRecipeMetrics recipes() const;
  [[nodiscard]] std::uint64_t leads() const;
  // What the loops have found at their last tick: of a replica here, and of the followers of the leaders here.
  [[nodiscard]] bool is_unfit(GroupId group) const;
  [[nodiscard]] std::vector<UnfitPeer> unfit_peers() const;

  // A loop is stalled while it has not answered a tick for an election timeout.
  [[nodiscard]] std::size_t stalled() const;
  [[nodiscard]] bool is_stalled(GroupId group) const { return is_stalled(lanes_[place_of(group)]); }
  [[nodiscard]] static Error stall_error();
  [[nodiscard]] static Error missing_error(GroupId group);

  // Has the loops save their last snapshots, and runs `then` when all have. Returns false, and does neither, if there
  // is nothing to wait for.
  [[nodiscard]] bool save_for_closing(Instant deadline, const std::function<void()>& then);
  // `stop` and `release` follow the rules of HostedGroup::stop and HostedGroup::retire. `report` hears what
  // remains on all loops together, and last of all that nothing does.
  void stop();
  [[nodiscard]] bool is_stopped() const { return is_stopped_; }
  void release(const std::function<void(Remains)>& report);

 private:
  struct Lane {
    Lane(const GroupLoop::Common& common, Executor& host, Executor& own, std::uint64_t seed)
        : bridge(host, own), loop(common, own, bridge, seed) {}

    Bridge bridge;
    GroupLoop loop;  // apart from what any thread may call, only for tasks on the bridge
    MessageCopier copier = {};
    GroupLoop::Totals totals = {};
    GroupLoop::Unfit unfit = {};
    GroupRecipeMetrics recipes = {};
    std::uint64_t surveyed = 0;     // the number of the last survey that the loop has answered
    std::int64_t open_ticks = 0;    // ticks since the loop's unanswered tick, including that tick
    std::size_t waiting_bytes = 0;  // of the messages sent after the unanswered tick
  };

  template <class Call>
  static void tell(Lane& lane, Call call) {
    lane.bridge.to_loop.send([&loop = lane.loop, call = std::move(call)]() mutable { call(loop); });
  }
  [[nodiscard]] std::size_t place_of(GroupId group) const;
  [[nodiscard]] Lane& lane_of(GroupId group) { return lanes_[place_of(group)]; }
  [[nodiscard]] bool is_stalled(const Lane& lane) const { return lane.open_ticks > patience_; }
  void end_surveys();

  HostLinks& links_;
  GroupLoop::Owner& owner_;
  const std::int64_t patience_;  // in ticks, so that a pause of the whole process does not count
  const std::size_t max_waiting_bytes_;
  std::deque<Lane> lanes_;
  std::size_t ticks_ = 0;
  std::uint64_t last_survey_ = 0;
  std::deque<std::pair<std::uint64_t, Task>> surveys_;
  bool allows_early_elections_ = false;
  bool is_stopped_ = false;
};

template <class T, class Call>
void Loops::ask(GroupId group, Call call, Completion<T> done) {
  Lane& lane = lane_of(group);
  if (is_stalled(lane)) return done(std::unexpected(stall_error()));
  Completion<T> answer = [&to_host = lane.bridge.to_host, done = std::move(done)](Result<T> result) mutable {
    to_host.send([done = std::move(done), result = std::move(result)]() mutable { done(std::move(result)); });
  };
  tell(lane, [group, call = std::move(call), answer = std::move(answer)](GroupLoop& loop) mutable {
    HostedGroup* const replica = loop.find_started(group);
    if (replica == nullptr) return answer(std::unexpected(missing_error(group)));
    if (replica->node() == nullptr) return answer(std::unexpected(replica->calls().error()));
    call(*replica, std::move(answer));
  });
}

}  // namespace keel::multi
