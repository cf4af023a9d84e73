#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "keel/port/forwarding_machine.hpp"

namespace keel::sim {

// A World prefixes every command with a mark that holds a number, to track its outcome. The inner state machine does
// not see the mark.
inline constexpr std::size_t command_mark_size = 16;
[[nodiscard]] std::string mark(std::uint64_t number, std::string_view command);
// The number in the command's mark, or 0 if the command has no mark.
[[nodiscard]] std::uint64_t mark_of(ByteView command);
[[nodiscard]] inline ByteView unmarked(ByteView command) {
  return command.subspan(mark_of(command) == 0 ? 0 : command_mark_size);
}

// Reports each command of a state machine and its reply to a watcher, and when the machine has reached a new state:
// after a batch, or from a snapshot.
class WatchedMachine final : public ForwardingMachine {
 public:
  struct Watcher {
    std::function<void(const Command&, std::string_view reply)> applied;
    std::function<void(Index up_to, StateMachine& inner)> reached;
  };
  WatchedMachine(std::unique_ptr<StateMachine> inner, Watcher watcher);

  using ForwardingMachine::inner;
  // The last applied command, or the last entry in the snapshot that the machine was restored from. There is no other
  // command in between.
  [[nodiscard]] Index reached() const { return reached_; }

  // Restores an earlier state by applying its commands, without reporting them again. False if the machine does not
  // reply immediately.
  [[nodiscard]] bool load(std::span<Command> commands, Index up_to);

  Index applied() override;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override;
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override;
  void appended(std::span<Command> commands, IndexRange range) override;
  [[nodiscard]] bool takes_timer_batches() const override { return inner_->takes_timer_batches(); }
  [[nodiscard]] bool frees_space(ByteView command) const override { return inner_->frees_space(unmarked(command)); }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override {
    return inner_->version_needed_for(unmarked(command));
  }

 private:
  static std::vector<Command> without_marks(std::span<const Command> commands);

  std::unique_ptr<StateMachine> inner_;
  Watcher watcher_;
  std::vector<Command> bare_;  // the batch that is being applied
  Index reached_;
};

}  // namespace keel::sim
