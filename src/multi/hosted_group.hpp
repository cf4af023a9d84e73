#pragma once

#include <atomic>
#include <map>
#include <memory>

#include "client/consumer_hub.hpp"
#include "group/call_queue.hpp"
#include "multi/split_machine.hpp"
#include "storage/shared/group_log.hpp"
#include "storage/shared/group_snapshots.hpp"

namespace keel::multi {

// One replica on a host: its machine, its part of the shared log, its node and its callers. It owns no thread, descriptor or file.
// Lives on the executor. Users' handles share it, so it outlives its node.
class HostedGroup final : private Observer {
 public:
  // What a replica tells its host.
  class Listener {
   public:
    virtual ~Listener() = default;
    virtual void on_started(HostedGroup& group) = 0;
    virtual void on_event(HostedGroup& group, const NodeEvent& event) = 0;
    [[nodiscard]] virtual NodeOptions node_options() = 0;
    [[nodiscard]] virtual std::uint64_t share_of_log() const = 0;
  };
  // What all replicas of a host use. It must outlive them.
  struct Shared {
    Executor& executor;
    const HostOptions& options;
    Transport& transport;
    SplitMachine::Nursery& nursery;
    Listener& listener;
    Admission& admission;
    std::shared_ptr<shared::SharedLog> log = {};
    ClusterId cluster = {};
  };

  // The log must have the group. Tasks refer to the result, so its last owner destroys it on the executor.
  static std::shared_ptr<HostedGroup> make(const Shared& shared, Label label);
  ~HostedGroup() override = default;
  HostedGroup(const HostedGroup&) = delete;
  HostedGroup& operator=(const HostedGroup&) = delete;

  // From any thread.

  [[nodiscard]] GroupId id() const { return label_.origin.group; }
  [[nodiscard]] const Label& label() const { return label_; }
  [[nodiscard]] const GroupInfo& info() const { return info_; }
  // Starts the replica first, if its turn has not come yet. Errors: why it has not started, or has stopped.
  [[nodiscard]] Result<CallQueue*> calls();
  [[nodiscard]] Consumer follow(Index from, FollowOptions options);
  // Where a query may run.
  [[nodiscard]] const SplitMachine& machine() const { return *machine_; }

  // On the executor.

  // Only the first call counts.
  void start();
  // Answers all calls. May be called from any callback, because it destroys nothing.
  void stop(Error why);
  // Afterwards, and not from a callback of this replica.
  void release();
  [[nodiscard]] bool is_waiting() const { return state_ == State::waiting; }
  // Null unless it has started, and has not been stopped.
  [[nodiscard]] Node* node() const { return state_ == State::running ? node_.get() : nullptr; }
  // Null also if the node has failed.
  [[nodiscard]] const Raft* raft() const { return node() == nullptr || has_failed_ ? nullptr : &node_->raft(); }
  [[nodiscard]] bool leads() const { return raft() != nullptr && raft()->role() == RoleName::leader; }
  [[nodiscard]] std::optional<Error> problem() const;
  // Shortens the first election of a new group. Call it now and then while the replica is awake.
  void hurry_first_election();

 private:
  enum class State : std::uint8_t { waiting, running, stopped };

  HostedGroup(const Shared& shared, Label label) : shared_(shared), label_(std::move(label)) {}
  Result<void> make_machine();
  Result<void> start_node();
  [[nodiscard]] bool is_worth_a_snapshot(const SnapshotSituation& now) const;
  [[nodiscard]] EventMask wants() const override { return bit_of<RoleChanged>(); }
  void on_event(const Event& event) override;

  const Shared& shared_;
  const Label label_;
  const GroupInfo info_ = label_.origin.info();
  std::atomic<State> state_ = State::waiting;
  Error why_stopped_{};  // set before the state says so
  bool has_failed_ = false;
  CallQueue calls_{shared_.executor, &shared_.admission};  // before the node, which holds calls
  const std::shared_ptr<client::ConsumerHub> consumers_ = make_consumers();
  std::unique_ptr<SplitMachine> machine_;
  std::optional<shared::GroupLog> log_;
  std::optional<shared::GroupSnapshots> snapshots_;
  std::unique_ptr<Node> node_;

  [[nodiscard]] std::shared_ptr<client::ConsumerHub> make_consumers();
};

using HostedGroups = std::map<GroupId, std::shared_ptr<HostedGroup>>;

// Null if there is none.
[[nodiscard]] inline HostedGroup* find_in(const HostedGroups& groups, GroupId id) {
  const auto found = groups.find(id);
  return found == groups.end() ? nullptr : found->second.get();
}

}  // namespace keel::multi
