// Looks up an event's row. `describe_what` and `is_error` (keel/port/observer.hpp) read the same rows.
#pragma once

#include <span>
#include <string>

#include "core/raft/event_row.hpp"
#include "keel/port/observer.hpp"

namespace keel {

[[nodiscard]] EventKind kind_of(const NodeEvent& what);
// The line in a log, without time, subject and level.
[[nodiscard]] std::string sentence_of(const NodeEvent& what);
// In the order of RaftEvent, and so of the bits of an EventMask.
[[nodiscard]] std::span<const EventKind> protocol_event_kinds();

}  // namespace keel
