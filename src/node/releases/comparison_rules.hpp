// What a member concludes from comparing its digest with its leader's.
#pragma once

#include <cstdint>

namespace keel {

struct ComparisonFacts {
  enum class Digests : std::uint8_t { equal, differ, other_methods, missing };
  enum class Leader : std::uint8_t { kept_running, restarted, not_known_yet };  // see Seniority::leader_kept_running

  Digests digests = Digests::equal;
  Leader leader = Leader::kept_running;
  bool is_in_memory = true;
  bool can_compare = true;  // false if this release saves the leader's state as other bytes
  bool is_certain = true;   // the state is proven, or was just loaded from the leader
};

enum class ComparisonVerdict : std::uint8_t {
  accept,
  reload,
  dispute,  // the states differ, and either may be right. A check of all members must decide.
  wait,     // for the leader's age
  repeat,
};

// A state in memory has come from a replay, which proves nothing. But a database may be the last good copy, so only a
// state that has been running all the while replaces it. With other methods, only the leader's snapshot gives certainty.
[[nodiscard]] constexpr ComparisonVerdict judge_comparison(const ComparisonFacts& facts) {
  using enum ComparisonVerdict;
  using Digests = ComparisonFacts::Digests;
  using Leader = ComparisonFacts::Leader;
  if (facts.digests == Digests::missing) return repeat;
  const bool differs = facts.digests == Digests::differ && facts.can_compare;
  const bool is_open = facts.digests == Digests::other_methods && !facts.is_certain;
  if (!differs && !is_open) return accept;
  if (facts.is_in_memory || facts.leader == Leader::kept_running) return reload;
  if (facts.leader == Leader::not_known_yet) return wait;
  return differs ? dispute : accept;
}

}  // namespace keel
