#include "runtime/events/event_table.hpp"

#include <array>
#include <chrono>
#include <type_traits>
#include <variant>

#include <fmt/format.h>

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

}  // namespace

EventKind kind_of(const NodeEvent& what) {
  return visit_event(what, []<class E>(const E&) { return event_rows::row<E>.kind; });
}

std::string sentence_of(const NodeEvent& what) {
  return visit_event(what, []<class E>(const E& event) {
    const EventRow<E> row = event_rows::row<E>;
    return row.sentence == nullptr ? event_rows::name_and_fields(event) : row.sentence(event);
  });
}

std::span<const EventKind> protocol_event_kinds() {
  static constexpr auto kinds = kinds_in(std::type_identity<RaftEvent>());
  static_assert(kinds.size() <= 8 * sizeof(EventMask));
  return kinds;
}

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

}  // namespace keel
