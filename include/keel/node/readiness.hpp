#pragma once

#include <cstdint>
#include <string_view>

namespace keel {

// Whether a node can serve, and otherwise the main reason why not. Later releases may add values.
enum class Readiness : std::uint8_t {
  ready,
  not_running,  // see NodeStatus::state
  // The node applies nothing.
  state_differs,
  machine_failed,
  skip_needs_majority,  // see NodeOptions::skip_entry
  skip_needs_format,
  disk_stalled,
  log_full,
  machine_hung,  // see NodeOptions::max_machine_stall
  // Any node waits.
  state_lost,
  restoring,
  no_leader,  // see NodeStatus::why_no_leader
  waiting_for_disk,
  // A leader waits.
  taking_over,
  cut_off,
  no_gate,
  // A follower waits.
  joining,
  not_member,
  receiving_snapshot,
  catching_up,
  unknown_to_leader,
  // See MachineTraits::records_results.
  results_changed,
  comparing_state,
};

// One phrase for people, without advice or addresses. The text is a null-terminated literal.
[[nodiscard]] std::string_view describe(Readiness readiness);

}  // namespace keel
