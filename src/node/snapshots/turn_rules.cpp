#include "node/snapshots/turn_rules.hpp"

#include <algorithm>

namespace keel {
namespace {

constexpr std::uint64_t small_state_bytes = 4u << 20;  // counts as quick until a save shows otherwise
constexpr double predictable_growth = 4;

bool has_majority_without(NodeId absent, TurnTaker::State least, std::span<const TurnTaker> voters,
                          const Cluster& cluster) {
  return cluster.is_quorum([&](NodeId id) {
    const auto voter = std::ranges::find(voters, id, &TurnTaker::id);
    return id != absent && voter != voters.end() && voter->state >= least;
  });
}

}  // namespace

void SaveCost::measured(Duration time, std::uint64_t size) {
  time_ = time;
  size_ = size;
  is_own_ = true;
}

void SaveCost::peer_measured(Duration time, std::uint64_t size, Duration limit) {
  if (is_own_ && length(size, limit) != SaveLength::unknown) return;
  measured(time, size);
  is_own_ = false;
}

// Size alone never makes a save slow, because a machine that saves in pieces does not block at any size.
SaveLength SaveCost::length(std::uint64_t size, Duration limit) const {
  if (time_ >= limit) return SaveLength::slow;
  if (size <= small_state_bytes) return SaveLength::quick;
  const double growth = static_cast<double>(size) / static_cast<double>(std::max<std::uint64_t>(size_, 1));
  return growth > predictable_growth || growth * time_ >= limit ? SaveLength::unknown : SaveLength::quick;
}

// A leader hands over only for a save that is known to be slow. It learns that from the followers, which go first.
SaveStep next_step(const SaveFacts& facts) {
  if (facts.length == SaveLength::quick || facts.cause == SaveCause::urgent || facts.is_overdue) return SaveStep::save;
  const bool is_slow = facts.length == SaveLength::slow;
  if (facts.leads && (!facts.can_hand_over || (!is_slow && facts.cause == SaveCause::caller))) return SaveStep::save;
  if (!facts.has_turn) return SaveStep::wait;
  return facts.leads && is_slow ? SaveStep::hand_over : SaveStep::save;
}

bool can_spare(NodeId id, std::span<const TurnTaker> voters, const Cluster& cluster) {
  return has_majority_without(id, TurnTaker::State::busy, voters, cluster);
}

NodeId whose_turn(std::span<const TurnTaker> voters, const Cluster& cluster, Duration patience_with_lag) {
  const auto first = std::ranges::max_element(voters, {}, &TurnTaker::waited);
  const bool is_taken = std::ranges::count(voters, TurnTaker::State::busy, &TurnTaker::state) > 0;
  if (is_taken || first == voters.end() || first->waited < Duration()) return nobody;
  const bool may_save = first->waited >= patience_with_lag || !can_spare(first->id, voters, cluster) ||
                        has_majority_without(first->id, TurnTaker::State::current, voters, cluster);
  return may_save ? first->id : nobody;
}

}  // namespace keel
