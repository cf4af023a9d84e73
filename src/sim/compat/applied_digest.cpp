#include "keel/sim/checks.hpp"

namespace keel::sim {

std::optional<std::uint64_t> SafetyChecks::applied_digest(Index index) const {
  if (index == Index() || index.value() > applied_.size()) return std::nullopt;
  const AppliedEntry& entry = applied_[index.value() - 1];
  return entry.first.node == nobody ? std::nullopt : std::optional(entry.digest);
}

}  // namespace keel::sim
