#pragma once

#include <cstdint>
#include <vector>

#include "keel/raft/entry.hpp"
#include "runtime/machine/passed_over.hpp"

namespace keel {

// Tells which applied entries the state machine has executed. The log alone does not show that.
class Executed {
 public:
  // `commands` and `timers` may be null. `skipped`: Configuration::skipped. All three must outlive this object.
  Executed(const PassedOver* commands, const PassedOver* timers, const std::vector<Index>& skipped)
      : commands_(commands), timers_(timers), skipped_(skipped) {}

  enum class Verdict : std::uint8_t { yes, no, forgotten };
  [[nodiscard]] Verdict judge(const Entry& entry) const;
  // The first entry from which on `judge` never returns `forgotten`.
  [[nodiscard]] Index first_certain() const;

 private:
  [[nodiscard]] Index first_with_known_skips() const;

  const PassedOver* commands_;
  const PassedOver* timers_;
  const std::vector<Index>& skipped_;
};

}  // namespace keel
