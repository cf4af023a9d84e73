#pragma once

#include <atomic>
#include <memory>
#include <mutex>
#include <span>

#include "hosts/ranges/range_access.hpp"
#include "hosts/ranges/range_snapshot.hpp"

namespace keel::multi {

// One replica's state in the database: the blocking half of a RangeMachine. Lives on the thread for its loop's commands.
// After `close`, its calls fail with `stopping`, and use none of their arguments.
class RangeReplica {
 public:
  // `options` must outlive the thread.
  RangeReplica(std::shared_ptr<RangeTable> table, const RangeOptions& options, GroupId group, RangeRecord record,
               RangeProgress progress);

  // These three are for any thread. `close` waits until the application's code has returned. `try_close` closes without
  // waiting, and says whether that code has returned.
  void close();
  [[nodiscard]] bool try_close();
  [[nodiscard]] std::uint64_t commands_begun() const { return commands_begun_; }

  [[nodiscard]] const RangeRecord& record() const { return record_; }
  [[nodiscard]] const RangeProgress& progress() const { return progress_; }
  // Whether the last batch has used RangeBatch::erase_range.
  [[nodiscard]] bool has_erased_span() const { return has_erased_span_; }

  // As DurableMachine::apply_with.
  [[nodiscard]] Result<Replies> apply(std::span<Command> commands, Index up_to, DurableMachine::Finish& finish);
  [[nodiscard]] ReadPoint point() const { return {progress_.applied, time_}; }

  // Offers the keys from `cut` on to a child, before the entry `split`. `values` are the changes since the last batch.
  [[nodiscard]] Result<void> open_split(const std::string& cut, Index split, DurableMachine::Values values);
  // The next batch stores the decision.
  void end_split(bool is_made);
  // After a merge. Likewise.
  void give_up_keys() { set_record({record_.since, record_.space, no_keys()}); }

  // Error: `conflict` while a split waits for its decision, if the child may have changed its keys.
  [[nodiscard]] Result<std::unique_ptr<RangeWalk>> walk();
  [[nodiscard]] Result<void> install(const RangeLoad& loaded, Index index, DurableMachine::Values values);
  // Corrects RangeProgress::bytes, which was `estimated` when the range really had `measured`.
  void correct_size(std::uint64_t estimated, std::uint64_t measured);

 private:
  [[nodiscard]] Result<Reply> execute(RangeAccess& batch, const Command& command);
  [[nodiscard]] Result<void> store(RangeDatabase::Changes changes, DurableMachine::Values values);
  [[nodiscard]] Result<bool> has_untouched_child(const RangeDatabase::View& view) const;
  void set_record(RangeRecord record);

  const std::shared_ptr<RangeTable> table_;
  const RangeOptions& options_;
  const GroupId group_;
  RangeRecord record_;
  KeyRange usable_ = record_.usable();
  RangeProgress progress_;
  WallTime time_{};  // of the last command
  bool has_unstored_record_ = false;
  bool has_erased_span_ = false;
  std::atomic<std::uint64_t> commands_begun_ = 0;

  std::mutex mutex_;  // held while the arguments of a call are in use
  std::atomic<bool> is_closed_ = false;
};

}  // namespace keel::multi
