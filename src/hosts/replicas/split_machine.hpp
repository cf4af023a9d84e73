#pragma once

#include <array>
#include <memory>
#include <utility>
#include <variant>

#include "hosts/formats/records.hpp"
#include "hosts/ranges/range_machine.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/forwarding_machine.hpp"
#include "runtime/machine/machine_executor.hpp"
#include "runtime/machine/stack.hpp"

namespace keel::multi {

// The first state of a child or of an imported group: a snapshot, or keys that are in the host's database already.
using InitialState = std::variant<std::unique_ptr<SnapshotSource>, RangeOffer>;

// Calls HostOptions::make_machine. Errors: `failed`, `invalid`, `unsupported`.
[[nodiscard]] Result<std::unique_ptr<StateMachine>> make_own_machine(const HostOptions& options, const GroupInfo& info);

// All that a host puts around a user's machine: the sessions, and the entries that split the group.
//
// A split entry may be in the log twice, so the last one that was applied is part of the state.
//
// The catalogue decides each split from the results of the founders' machines. Until then the parent applies nothing
// more, and so saves no snapshot, and the child does not start. No caller has therefore seen a split that is still
// open, and it can always be given up.
//
//   the split was  and this machine    so the replica
//   -------------  ------------------  ----------------------------------------
//   refused        has not come to it  skips the entry
//   refused        has split           rolls back to a checkpoint
//   made           has refused         fails, and tries again after a restart
//
// A range needs no checkpoint, because it changes nothing before the decision. It knows a repeated entry by its keys.
// The same kind of entry ends a range that is merged: see RangeMerger.
class SplitMachine final : public ForwardingMachine {
 public:
  // What a split needs of the host.
  class SplitListener {
   public:
    virtual ~SplitListener() = default;
    // Whether an exception from the machine is only one vote against the split. Otherwise the machine has failed.
    [[nodiscard]] virtual bool counts_refusals() const = 0;
    // Asks what is known of the split, before the machine is called. `done` may run at once.
    virtual void ask_to_split(GroupId parent, const Origin& child, Completion<SplitOutcome> done) = 0;
    // Gives this host's replica of the child its state, unless it has or had one. An error in place of the state is the
    // machine's refusal. `done` runs when the split is decided, perhaps at once.
    virtual void deliver(GroupId parent, const Origin& child, const Birth& birth, Result<InitialState> state,
                         Completion<SplitOutcome> done) = 0;
  };

  // `own` is a RangeMachine, or from `make_own_machine`.
  static std::unique_ptr<SplitMachine> make(std::unique_ptr<StateMachine> own, const HostOptions& options,
                                            GroupId group, SplitListener& split_listener, Executor& executor,
                                            const EventLog& log);
  ~SplitMachine() override;
  SplitMachine(const SplitMachine&) = delete;
  SplitMachine& operator=(const SplitMachine&) = delete;

  // For HostMemory.
  [[nodiscard]] std::array<const void*, 4> addresses() const;
  [[nodiscard]] const StateMachine& own() const;
  // The same machine, or null if it is of another kind.
  [[nodiscard]] RangeMachine* range() const { return range_; }
  [[nodiscard]] Flushable* flushable() const { return flushable_; }
  [[nodiscard]] bool records_results() const { return facts_.records_results && facts_.is_in_memory; }
  // About how much of the log was applied since the last call.
  [[nodiscard]] std::uint64_t take_applied_bytes() { return std::exchange(applied_bytes_, 0); }
  // How many pieces were asked of the latest snapshot of a Flushable machine.
  [[nodiscard]] std::uint64_t snapshot_reads() const { return snapshot_reads_ == nullptr ? 0 : *snapshot_reads_; }
  // Error: `unsupported`.
  [[nodiscard]] Result<void> check_splittable() const;
  // Origin::created of the last child.
  [[nodiscard]] Index last_split() const { return last_split_; }
  // The last entry since the start that may have changed the state (`changed_at`), that may have made the state smaller
  // (`shrunk_at`), and that was a split, made or refused (`split_at`).
  [[nodiscard]] Index changed_at() const { return changed_at_; }
  [[nodiscard]] Index shrunk_at() const { return shrunk_at_; }
  [[nodiscard]] Index split_at() const { return split_at_; }

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  [[nodiscard]] MachineTraits machine_traits() override {
    MachineTraits traits = ForwardingMachine::machine_traits();
    ++traits.parts.host_wrappers;
    return traits;
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  [[nodiscard]] bool takes_timer_batches() const override { return inner().takes_timer_batches(); }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  [[nodiscard]] bool frees_space(ByteView command) const override;
  void run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) override;
  // Never waits for another thread, so the inner machine may not have heard yet that its node has stopped.
  void use_node_executor(Executor* executor) override;
  // Tells it so, unless it is inside a call on another thread. Until this returns true, neither this object nor the
  // stopped node may be destroyed.
  [[nodiscard]] bool try_detach();
  [[nodiscard]] bool has_threads() const;

 private:
  struct Stack;
  struct Batch;
  // The result of a split on this replica's machine.
  struct Attempt {
    Index index;
    Result<void> result = {};
    bool is_unchanged = false;  // Splittable::split has returned an error
  };
  struct HeldQuery {
    ReadPoint point;
    std::move_only_function<void(ReadPoint)> query;
    Task then;
  };

  SplitMachine(std::unique_ptr<Stack> stack, const MachineTraits& traits, const HostOptions& options, GroupId group,
               SplitListener& split_listener);
  void resume(const std::shared_ptr<Batch>& batch);
  void note_changes(std::span<const Command> commands);
  template <class Call>
  void guarded(const std::shared_ptr<Batch>& batch, Call call);
  void split(const std::shared_ptr<Batch>& batch, const Command& command);
  void after_other_calls(const std::shared_ptr<Batch>& batch, const Birth& birth, Task then);
  void call_split(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth);
  void end_split(const std::shared_ptr<Batch>& batch, const Attempt& own, SplitOutcome outcome);
  void split_range(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth, TimerTable* timers);
  void offer_range(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth, TimerTable* timers);
  void merge_range(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth, bool has_timers);
  void offer_emptiness(const std::shared_ptr<Batch>& batch, const Origin& child, const Birth& birth, bool is_empty);
  void end_range_split(const std::shared_ptr<Batch>& batch, Index split, bool is_made);
  void resume_after(const std::shared_ptr<Batch>& batch, Index split);
  void end_part(const std::shared_ptr<Batch>& batch, Result<Replies> replies);

  std::shared_ptr<MachineExecutor> tasks_;  // outlives the application's machine, whose destructor may use it
  const std::unique_ptr<Stack> stack_;
  RangeMachine* const range_;
  Flushable* const flushable_;
  Splittable* const splittable_;
  const MachineStack facts_;  // of `own`
  const HostOptions& options_;
  const GroupId group_;
  SplitListener& split_listener_;
  Index last_split_;
  Index changed_at_;
  Index shrunk_at_;
  Index split_at_;
  std::uint64_t applied_bytes_ = 0;
  std::shared_ptr<std::uint64_t> snapshot_reads_;
  WallTime split_time_;            // of the entry of the last split that has begun
  std::uint32_t split_level_ = 0;  // the format level at that entry
  bool is_splitting_ = false;      // the state may be rolled back, so no query may see it
  bool is_stopped_ = false;
  bool is_detached_ = false;
  std::vector<HeldQuery> held_queries_;
};

}  // namespace keel::multi
