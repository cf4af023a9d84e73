#pragma once

#include <memory>
#include <optional>

#include "hosts/ranges/range_queries.hpp"
#include "hosts/ranges/range_replica.hpp"
#include "hosts/ranges/range_store.hpp"
#include "keel/port/durable_machine.hpp"
#include "runtime/machine/machine_workers.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::multi {

// The state machine of a range. It lives on its group's loop, and hands all work to the threads of the RangeStore.
class RangeMachine final : public DurableMachine, public Flushable {
 public:
  // Continues with what the replica has stored. Otherwise it begins empty, with the keys of `range`.
  RangeMachine(RangeLane& lane, GroupId group, Index since, const KeyRange& range);
  ~RangeMachine() override { stop(); }
  RangeMachine(const RangeMachine&) = delete;
  RangeMachine& operator=(const RangeMachine&) = delete;

  // Erases the replica's state, after all that its machine has begun.
  static void erase(RangeLane& lane, GroupId group, Index since);

  Index applied() override { return progress_.applied; }
  Result<Values> values() override { return std::exchange(found_values_, {}); }
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values, Completion<void> done) override;
  void compute_digest(Completion<StateDigest> done) override;
  void run_read_query(ReadPoint point, std::move_only_function<void(ReadPoint)> query, Task then) override {
    queries_.run(point, std::move(query), std::move(then));
  }
  void flush(Completion<Index> done) override;
  void use_node_executor(Executor* executor) override {
    if (executor == nullptr) stop();
  }
  [[nodiscard]] MachineTraits machine_traits() override {
    return {.parts = {.is_range = true, .durable = this, .workers = {worker_}}, .flushable = this};
  }
  [[nodiscard]] bool frees_space(ByteView command) const override;
  [[nodiscard]] std::uint32_t machine_version() const override { return options_.versions.machine_version; }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override;
  [[nodiscard]] bool takes_timer_batches() const override { return true; }
  [[nodiscard]] std::uint64_t steps_finished() const override { return replica_->commands_begun(); }

  // The keys that the replica owns after its last batch.
  [[nodiscard]] const KeyRange& owned() const { return owned_; }
  // Call `open_split` between two batches, in place of the entry `split`. It stores `changed`, the values that have
  // changed since the last batch. The offer lacks the child's values. The batch after `end_split` stores the decision.
  void open_split(const Origin& child, Index split, Values changed, Completion<RangeOffer> done);
  void end_split(bool is_made);

  [[nodiscard]] const RangeProgress& progress() const { return progress_; }
  void find_any_key(Completion<bool> done);
  // Call this between two batches, in place of the entry of a merge that was made. The next batch stores it.
  void give_up_keys();
  [[nodiscard]] bool was_merged() const { return owned_.is_empty(); }

  // Describes the last timer that has used a key outside the range, once. Such a timer has no caller to get the error.
  [[nodiscard]] std::string take_stray_timer() { return std::exchange(stray_timer_, {}); }

  // Whether the range may have outgrown RangeOptions::split_bytes.
  [[nodiscard]] bool may_be_large() const { return !split_key_.empty() || progress_.bytes > measure_above_; }
  // Gives the key at which the range should be split; an empty one if it is not large after all. Error:
  // `unsupported` if no key divides it.
  void find_split_key(Completion<std::string> done);

 private:
  class Source;
  struct Restore;

  RangeMachine(RangeLane& lane, GroupId group, StoredRange stored);
  bool try_halt();
  void stop();
  void own(KeyRange range);
  void note_stray_timers(std::span<const Command> commands, const Replies& replies);
  template <class Pass, class T>
  void run_pass(Completion<T> done, const auto&... arguments);
  template <class Pass, class T>
  void step(std::shared_ptr<Pass> pass, Completion<T> done);
  void read_for_restore();
  void load_piece(Result<std::vector<std::byte>> piece);
  void install();
  void end_restore(Result<void> result);

  RangeLane& lane_;
  const RangeOptions& options_ = lane_.store.options();
  const GroupId group_;
  const std::shared_ptr<RangeReplica> replica_;
  Values found_values_;
  RangeProgress progress_;  // after the last batch
  KeyRange owned_;
  std::string cut_;  // from `open_split` to `end_split`
  std::uint64_t measure_above_ = 0;
  std::string split_key_;  // set once the range is known to be large
  Finish finish_;          // of the batch in progress
  std::string stray_timer_;
  std::shared_ptr<Restore> restore_;
  ScopedTimer wait_for_space_{lane_.loop};
  StoreCalls calls_;
  RangeQueries queries_{lane_.commands, group_, lane_.store.table(), replica_, options_.concurrent_queries};
  const std::shared_ptr<keel::detail::MachineWorker> worker_ =
      std::make_shared<keel::detail::MachineWorker>([this] { return try_halt(); });
};

}  // namespace keel::multi
