#pragma once

#include <atomic>
#include <charconv>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "keel/port/durable_machine.hpp"

namespace keel {

// The number of the history that a DurableMachine's state belongs to, as one of its values. So such a machine need not
// implement StateMachine::applied_history itself.
class StoredHistory {
 public:
  // On the node's executor.
  void use(std::uint64_t number) { current_ = number; }
  // Returns and clears the number that `take_value` has found. Only the first node of a process checks the number.
  [[nodiscard]] std::uint64_t take_found() { return std::exchange(found_, 0); }

  // This function and those below are called between the machine's transactions, or in them.
  void take_value(DurableMachine::Values& values) {
    std::erase_if(values, [this](const auto& each) {
      const std::string& text = each.second;
      if (each.first == name) std::from_chars(text.data(), text.data() + text.size(), found_);
      return each.first == name;
    });
  }
  // The value is stored only from `format_with_histories` on, because releases before 0.4 treat an unknown value as
  // damage.
  void add_change(DurableMachine::Values& changed, std::uint32_t format_level) {
    const std::uint64_t current = current_;
    if (format_level >= format_with_histories && std::exchange(stored_, current) != current)
      changed.emplace_back(name, std::to_string(current));
  }
  // A snapshot replaces all values.
  void removed() { stored_ = 0; }

 private:
  static constexpr std::string_view name = "history";

  std::atomic<std::uint64_t> current_ = 0;
  std::uint64_t stored_ = 0;  // the number that this process has stored
  std::uint64_t found_ = 0;
};

}  // namespace keel
