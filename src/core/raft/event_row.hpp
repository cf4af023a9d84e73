// All that Keel says about one type of event. The protocol's rows are in raft/event_rows.hpp, the node's in
// events/node_rows.hpp.
#pragma once

#include <string>
#include <string_view>

#include "keel/base/log_level.hpp"

namespace keel {

struct EventKind {
  std::string_view name;
  LogSubject subject;
  LogLevel level;
};

template <class E>
struct EventRow {
  EventKind kind;
  // What follows the name in traces and at the admin port, also in their JSON. Null: the event has no fields.
  std::string (*fields)(const E&) = nullptr;
  // The line in a log. Null: the name and the fields.
  std::string (*sentence)(const E&) = nullptr;
  // See keel::is_error.
  bool (*is_error)(const E&) = [](const E&) { return false; };
};

namespace event_rows {

// Specialized for each event. Code that prints an event without a row does not compile.
template <class E>
inline constexpr EventRow<E> row = E::has_no_row;

inline constexpr auto always = [](const auto&) { return true; };

template <class E>
std::string name_and_fields(const E& event) {
  const EventRow<E> found = row<E>;
  std::string line(found.kind.name);
  return found.fields == nullptr ? line : line + " " + found.fields(event);
}

}  // namespace event_rows
}  // namespace keel
