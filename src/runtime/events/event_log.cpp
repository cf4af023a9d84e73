#include "keel/port/event_log.hpp"

#include <array>
#include <chrono>
#include <span>
#include <string>
#include <type_traits>
#include <variant>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/raft/event_row.hpp"
#include "keel/port/observer.hpp"
#include "runtime/events/node_rows.hpp"

namespace keel {
namespace {

// Calls `use` with the event itself, whether it is the node's or the protocol's.
auto visit_event(const NodeEvent& what, auto use) {
  return std::visit(
      [&]<class E>(const E& event) {
        if constexpr (std::is_same_v<E, RaftEvent>) {
          return std::visit(use, event);
        } else {
          return use(event);
        }
      },
      what);
}

template <class... E>
constexpr std::array<EventKind, sizeof...(E)> kinds_in(std::type_identity<std::variant<E...>>) {
  return {event_rows::row<E>.kind...};
}

EventKind kind_of(const NodeEvent& what) {
  return visit_event(what, []<class E>(const E&) { return event_rows::row<E>.kind; });
}

// The line in a log, without time, subject and level.
std::string sentence_of(const NodeEvent& what) {
  return visit_event(what, []<class E>(const E& event) {
    const EventRow<E> row = event_rows::row<E>;
    return row.sentence == nullptr ? event_rows::name_and_fields(event) : row.sentence(event);
  });
}

// In the order of RaftEvent, and so of the bits of an EventMask.
std::span<const EventKind> protocol_event_kinds() {
  static constexpr auto kinds = kinds_in(std::type_identity<RaftEvent>());
  static_assert(kinds.size() <= 8 * sizeof(EventMask));
  return kinds;
}

}  // namespace

std::string describe(const Event& event) {
  const double seconds = std::chrono::duration<double>(event.at.time_since_epoch()).count();
  return fmt::format("#{} {:.6f} {}", event.number, seconds, describe_what(event.what));
}

std::string describe_what(const NodeEvent& what) {
  return visit_event(what, [](const auto& event) { return event_rows::name_and_fields(event); });
}

bool is_error(const NodeEvent& what) {
  return visit_event(what, []<class E>(const E& event) { return event_rows::row<E>.is_error(event); });
}

EventMask EventLog::wants() const {
  if (!sink_) return 0;
  EventMask wanted = 0;
  const auto kinds = protocol_event_kinds();
  for (std::size_t i = 0; i < kinds.size(); ++i) {
    if (levels_.include(kinds[i].subject, kinds[i].level)) wanted |= EventMask{1} << i;
  }
  return wanted;
}

void EventLog::on_event(const Event& event) {
  const EventKind kind = kind_of(event.what);
  if (levels_.include(kind.subject, kind.level)) write({kind.subject, kind.level, sentence_of(event.what), &event});
}

void EventLog::write(const LogLine& line) const {
  if (!sink_ || !levels_.include(line.subject, line.level)) return;
  try {
    const std::string text = escape_controls(line.text);  // the text may contain a name or a reason from a peer
    sink_({line.subject, line.level, text, line.event});
  } catch (...) {
    return;  // there is nowhere to report that the sink has failed
  }
}

}  // namespace keel
