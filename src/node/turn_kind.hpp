#pragma once

#include <cstdint>
#include <optional>

#include "keel/base/time.hpp"

namespace keel {

// What has asked for a turn since the last one began.
enum class TurnInput : std::uint8_t {
  replication,  // nothing but Runtime::feed_replication
  other,
};

// How much a turn does. Of the eight turns that a command takes on three steady nodes, only those that apply it need
// any job. A turn grows into a later kind if its own work calls for that, and never shrinks.
enum class TurnKind : std::uint8_t {
  replication,  // carries out Raft's output
  steady,       // also applies, runs the jobs of commands and reads, and answers callers
  full,         // runs every job
};

struct TurnFacts {
  TurnInput input;
  bool is_steady;  // see SteadyState
  Instant now;
  Instant jobs_rest_until;              // no job has work before this time, so it is not after `steady_until`
  std::optional<Instant> steady_until;  // the earliest deadline of the jobs that steady turns skip
};

[[nodiscard]] constexpr TurnKind kind_of_turn(const TurnFacts& facts) {
  if (!facts.is_steady) return TurnKind::full;
  if (facts.input == TurnInput::replication && facts.now < facts.jobs_rest_until) return TurnKind::replication;
  return facts.steady_until && facts.now >= *facts.steady_until ? TurnKind::full : TurnKind::steady;
}

}  // namespace keel
