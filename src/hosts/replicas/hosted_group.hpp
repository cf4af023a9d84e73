#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>

#include "client/consumer_core.hpp"
#include "client/service.hpp"
#include "hosts/links/commit_notices.hpp"
#include "hosts/ranges/follow_mark.hpp"
#include "hosts/ranges/split_judge.hpp"
#include "hosts/replicas/acceptance.hpp"
#include "hosts/replicas/bridged_stores.hpp"
#include "hosts/replicas/retired_machines.hpp"
#include "hosts/replicas/split_machine.hpp"
#include "hosts/space/budgeted_log.hpp"
#include "node/shared_node.hpp"
#include "server/group/call_queue.hpp"
#include "server/group/leader_work.hpp"

namespace keel::multi {

// What other threads may know of a replica.
struct ReplicaState {
  NodeId leader = nobody;
  bool leads = false;
  bool is_asleep = false;
  std::optional<Error> problem = {};
  std::string range_end = {};  // of the keys that a range has here
  bool was_merged = false;     // the range has no keys any more
};

// One replica on a host: its machine, its part of the shared log, its node and its callers. It owns no thread,
// descriptor or file. Lives on its loop's executor. Users' handles share it, so it outlives its node.
class HostedGroup final : private Observer {
 public:
  static constexpr std::string_view pause_of_split =
      "is paused until its split is saved and the catalogue has recorded it";

  // What a replica tells its loop.
  class Listener : public SplitMachine::SplitListener {
   public:
    virtual void on_started(HostedGroup& group) = 0;
    // The published state may be out of date, until `publish` returns true.
    virtual void on_state_changed(HostedGroup& group) = 0;
    virtual void on_event(HostedGroup& group, const NodeEvent& event) = 0;
    // Whether the group's machine waits for the host in a split.
    [[nodiscard]] virtual bool is_paused(GroupId group) const = 0;
    // Leads to a call of the parent's `on_split_outcome`, without waiting for the catalogue.
    virtual void look_up_split(GroupId parent, const Origin& child) = 0;
    [[nodiscard]] virtual NodeOptions node_options() = 0;
    [[nodiscard]] virtual std::uint64_t share_of_log() const = 0;
  };
  // What all replicas of a loop use. It must outlive them.
  struct Shared {
    Executor& executor;
    const HostOptions& options;
    ClusterId cluster;
    LoopLinks& transport;
    Listener& listener;
    Admission& admission;
    Bridge& bridge;
    SpaceLedger& ledger;
    PeerSpace& peer_space;
    const EventLog& log;
    TurnQueue& turns;
    RangeLane* ranges;  // null without HostOptions::ranges
    Acceptance acceptance;
  };

  // Any thread may call the functions from here to `machine`.

  // Posted tasks refer to the replica, so it is destroyed on its executor when its last owner releases it.
  static std::shared_ptr<HostedGroup> make(const Shared& shared, Label label, std::shared_ptr<GroupStores> stores);

  [[nodiscard]] GroupId id() const { return label_.origin.group; }
  [[nodiscard]] const Label& label() const { return label_; }
  [[nodiscard]] const GroupInfo& info() const { return info_; }
  [[nodiscard]] bool is_range() const { return label_.origin.range.has_value(); }
  [[nodiscard]] Executor& executor() const { return shared_.executor; }
  // Starts the replica first, if its turn has not come yet. Errors: why it has not started, or has stopped.
  [[nodiscard]] Result<CallQueue*> calls();
  [[nodiscard]] Consumer follow(Index from, FollowOptions options);
  // Use the result on the executor, in tasks that are posted after this call. It is closed with the replica.
  [[nodiscard]] std::shared_ptr<LeaderWork> leader_work();
  // Wraps the completion of a command, so that a range's refusal becomes an error.
  [[nodiscard]] Completion<Applied> decoding_reply(Completion<Applied> done) const;
  // As CallQueue::query, with the application's machine or the range. `calls` are this replica's.
  void query(CallQueue& calls, const ReadOptions& options, std::move_only_function<void(const StateMachine&)> query,
             Completion<void> done);
  // The replica's state as of the last `publish`.
  [[nodiscard]] ReplicaState published() const;
  // Whether the replica was the leader at its last event.
  [[nodiscard]] bool seems_to_lead() const { return seems_to_lead_; }
  // The replica that has taken the place of `group` after rebuilds, or else `group`, which keeps the result alive.
  [[nodiscard]] static const std::shared_ptr<HostedGroup>& newest(const std::shared_ptr<HostedGroup>& group);
  // Call this at most once.
  void set_successor(std::shared_ptr<HostedGroup> successor);
  // Use the machine only where a query may run.
  [[nodiscard]] SplitMachine& machine() const { return *machine_; }

  // Call the remaining functions only on the executor.

  // Only the first call counts.
  void start();
  // Refuses further calls of this program, and ends the tasks of `while_leading`.
  void begin_closing();
  // Answers all calls but a query that is running. May be called from any callback, because it destroys nothing.
  void stop(Error why);
  // Has the node and the machine destroyed. Call after `stop`, and not from a callback of this replica.
  static void retire(const std::shared_ptr<HostedGroup>& group, RetiredMachines& retired);
  [[nodiscard]] bool is_waiting() const { return state_ == State::waiting; }
  // Null unless the replica has started, and has not been stopped.
  [[nodiscard]] Node* node() const { return state_ == State::running ? node_.get() : nullptr; }
  // Likewise.
  [[nodiscard]] SharedNode* shared_node() { return state_ == State::running ? &*shared_node_ : nullptr; }
  [[nodiscard]] const SharedNode* shared_node() const { return state_ == State::running ? &*shared_node_ : nullptr; }
  [[nodiscard]] CommitNotices::History& notice_history() { return notice_history_; }
  // Null if the replica is not running, or its node has failed.
  [[nodiscard]] const Raft* raft() const { return state_ != State::running || has_failed_ ? nullptr : raft_; }
  [[nodiscard]] bool leads() const { return raft() != nullptr && raft()->role() == RoleName::leader; }
  [[nodiscard]] std::optional<Error> problem() const;
  // False until `start` has made the state machine.
  [[nodiscard]] bool records_results() const { return records_results_; }
  // Whether the replica runs, and its state is the one that callers were told of: see release_rules.hpp.
  [[nodiscard]] bool is_trusted() const { return raft() != nullptr && shared_node()->is_trusted(); }
  // Whether the node has stopped because its peers contradict what it knows to be committed.
  [[nodiscard]] bool may_be_last_copy() const { return may_be_last_copy_; }
  // Whether a second machine for this group cannot get at the state of the first.
  [[nodiscard]] bool may_be_copied() const {
    return machine_ == nullptr || is_range() || machine_->own().state_is_in_memory();
  }
  // Requires that `node()` is not null.
  [[nodiscard]] std::uint64_t log_bytes() const { return log_->stats().bytes; }
  // As BudgetedLog::set_machine_behind.
  void set_machine_behind(bool is_behind) {
    if (log_) log_->set_machine_behind(is_behind);
  }
  // As BudgetedLog::pace_learner. Requires that this replica leads.
  void pace_learner(Instant now) {
    if (log_) log_->pace_learner(now);
  }
  // Returns whether the state will stay as it is until the next Listener::on_state_changed.
  bool publish();
  // Call this when the replica has woken.
  void unpublish();
  // These two pass the tasks of `while_leading` from a replica that is about to stop to its successor, which has just
  // started. Null if there are none. Tasks that the successor has got already take the place of the old ones.
  [[nodiscard]] std::shared_ptr<LeaderWork> take_leader_work();
  void adopt_leader_work(const std::shared_ptr<LeaderWork>& work);
  // Shortens the first election of a new group. Call it now and then while the replica is awake.
  void expedite_first_election();
  // Lets the node find this damage, so that it gets a copy from a peer or saves its state again.
  void repair(const shared::SharedLog::Loss& loss);
  // A leader appends the entry for this split, unless it has done so. Errors: as NodeStatus::not_ready; `overloaded`
  // only for lack of disk space; `conflict` only for the merge of a range that is followed.
  [[nodiscard]] Result<void> propose_split(const Origin& child);
  void on_split_outcome(Index created, const SplitFacts& facts) { judge_.on_outcome(created, facts); }
  // As FollowMark::is_in_force. Requires that this replica leads.
  [[nodiscard]] bool is_followed() { return follow_mark_.is_in_force(*node_, *shared_node()); }
  // For the founder of a range that was split off or merged, the entry with which its log began; otherwise 0.
  [[nodiscard]] Index first_entry_of_child() const;
  // Whether such a replica keeps its log for a consumer: see NameKeeper. It does so from each start on, until it is told
  // otherwise.
  [[nodiscard]] bool is_awaited() const { return is_awaited_; }
  void set_awaited(bool is_awaited);
  // Answers a client. Requires that `node()` is not null.
  void handle(client::Request request, Completion<client::Answer> done);

 private:
  enum class State : std::uint8_t { waiting, running, stopped };

  HostedGroup(const Shared& shared, Label label, std::shared_ptr<GroupStores> stores)
      : shared_(shared), label_(std::move(label)), stores_(std::move(stores)) {
    if (shared_.options.exactly_once) calls_.share_session();  // calls may come before the start
  }
  void release();
  void close_leader_work();
  [[nodiscard]] bool has_trusted_majority() const;
  [[nodiscard]] client::Service& service();
  [[nodiscard]] client::NodeSource::JudgeSplit judge_of_splits();
  [[nodiscard]] Duration merge_after() const;
  Result<void> start_node();
  [[nodiscard]] bool is_worth_a_snapshot(const SnapshotSituation& now);
  [[nodiscard]] client::ConsumerHub& consumers();
  [[nodiscard]] EventMask wants() const override { return bit_of<RoleChanged>() | bit_of<ProtocolViolation>(); }
  void on_event(const Event& event) override;

  // Each message and each tick reads this first block.
  const Shared& shared_;
  std::atomic<State> state_ = State::waiting;
  std::atomic<bool> seems_to_lead_ = false;
  std::atomic<bool> has_successor_ = false;
  bool has_failed_ = false;
  bool records_results_ = false;
  bool may_be_last_copy_ = false;
  bool has_open_batch_ = false;  // set by `stop`
  bool was_hung_ = false;        // likewise
  const Raft* raft_ = nullptr;   // owned by `node_`
  std::optional<SharedNode> shared_node_;
  CommitNotices::History notice_history_;
  bool is_published_ = true;  // what `publish` has returned, unless the state has changed since

  const Label label_;
  const GroupInfo info_ = label_.origin.info();
  bool is_awaited_ = true;
  Index proposed_split_;  // Origin::created of the split whose entry is submitted and not yet applied
  Error why_stopped_{};   // set before `state_` becomes `stopped`

  std::shared_ptr<HostedGroup> successor_;  // set before `has_successor_`

  mutable std::mutex mutex_;  // guards the next three members
  std::optional<ReplicaState> published_;
  std::shared_ptr<LeaderWork> leader_work_;         // null until it is needed
  std::shared_ptr<client::ConsumerHub> consumers_;  // likewise

  CallQueue calls_{shared_.executor, &shared_.admission};  // declared before the node, which holds calls
  std::unique_ptr<SplitMachine> machine_;
  Index saved_split_;  // the last split that has caused a snapshot
  std::shared_ptr<GroupStores> stores_;
  std::unique_ptr<BridgedLog> bridged_log_;  // both bridged stores are null if `stores_` is on this executor
  std::unique_ptr<BridgedSnapshots> bridged_snapshots_;
  std::optional<BudgetedLog> log_;
  SplitJudge judge_{[this](const Origin& child) { shared_.listener.look_up_split(id(), child); }};
  FollowMark follow_mark_{shared_.executor, merge_after()};
  std::unique_ptr<client::Service> service_;  // null until a client comes
  std::unique_ptr<Node> node_;
};

// The machine of a replica, or of its copy for a backup: a range on `lane`, or the application's machine. Errors: those of `make_own_machine`.
[[nodiscard]] Result<std::unique_ptr<StateMachine>> make_machine_for(const Label& label, bool is_copy,
                                                                     const HostOptions& options, RangeLane* lane);

using HostedGroups = std::map<GroupId, std::shared_ptr<HostedGroup>>;

// Null if `groups` has no such group.
[[nodiscard]] inline HostedGroup* find_in(const HostedGroups& groups, GroupId id) {
  const auto found = groups.find(id);
  return found == groups.end() ? nullptr : found->second.get();
}

}  // namespace keel::multi
