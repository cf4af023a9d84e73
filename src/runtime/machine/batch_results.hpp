#pragma once

#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "keel/port/state_machine.hpp"

namespace keel {

// The hashes of what a state machine has passed to Command::record_result during one batch. The machine's thread writes
// them, and the node reads them when the batch is done.
class BatchResults {
 public:
  // The result of a command that has raised an undeclared exception in Python. In C++ that stops the machine.
  static constexpr std::string_view crash = "keel: the command has crashed";
  [[nodiscard]] static bool is_crash(std::uint32_t hash);

  // Without this call nothing is recorded.
  void begin(std::span<const Command> commands);
  void record(Index index, std::string_view result);
  // 0 if the entry has no result.
  [[nodiscard]] std::uint32_t hash_at(Index index) const { return has(index) ? hashes_[index - first_] : 0; }

  // See `detail::report_unreadable_timer`. The node allows that before the first batch.
  void allow_unreadable() { allows_unreadable_ = true; }
  [[nodiscard]] bool record_unreadable(Index index);
  [[nodiscard]] bool is_unreadable(Index index) const;

 private:
  [[nodiscard]] bool has(Index index) const { return index >= first_ && index - first_ < hashes_.size(); }

  Index first_;
  std::vector<std::uint32_t> hashes_;
  bool allows_unreadable_ = false;
  std::vector<Index> unreadable_;
};

}  // namespace keel
