#include "keel/port/event_log.hpp"

#include <algorithm>
#include <array>
#include <chrono>
#include <string>
#include <type_traits>
#include <variant>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "core/base/words.hpp"
#include "core/raft/event_rows.hpp"
#include "keel/port/observer.hpp"
#include "runtime/events/event_text.hpp"
#include "runtime/events/node_rows.hpp"

namespace keel {
namespace {

constexpr std::array<std::string_view, log_subjects> subject_names = {
    "election", "replication", "membership", "snapshot", "log", "transport", "client", "audit"};
constexpr std::array<std::string_view, 6> level_names = {"trace", "debug", "info", "warn", "error", "off"};

Result<LogLevel> parse_level(std::string_view name) {
  if (typed::same_name(name, "warning")) return LogLevel::warn;
  const auto found = typed::find_name(name, level_names);
  if (!found) {
    return fail(ErrorCode::invalid,
                fmt::format("unknown level '{}': expected trace, debug, info, warn, error or off", excerpt(name)));
  }
  return static_cast<LogLevel>(*found);
}

}  // namespace

std::string_view to_string(LogSubject subject) { return subject_names[static_cast<std::size_t>(subject)]; }
std::string_view to_string(LogLevel level) { return level_names[static_cast<std::size_t>(level)]; }

Result<LogLevels> LogLevels::parse(std::string_view list) {
  LogLevels levels;
  for (const std::string_view item : typed::items_of(list)) {
    const std::size_t equals = item.find('=');
    KEEL_ASSIGN(const auto level, parse_level(equals == std::string_view::npos ? item : item.substr(equals + 1)));
    if (equals == std::string_view::npos) {
      levels.levels_.fill(level);
      continue;
    }
    const auto subject = typed::find_name(item.substr(0, equals), subject_names);
    if (!subject) {
      return fail(ErrorCode::invalid, fmt::format("unknown subject '{}': expected one of {}",
                                                  excerpt(item.substr(0, equals)), fmt::join(subject_names, ", ")));
    }
    levels.set(static_cast<LogSubject>(*subject), level);
  }
  return levels;
}

// The most frequent level first, then the subjects that differ from it.
std::string LogLevels::text() const {
  const auto usual =
      *std::ranges::max_element(levels_, {}, [&](auto level) { return std::ranges::count(levels_, level); });
  std::string text(to_string(usual));
  for (std::size_t i = 0; i < levels_.size(); ++i) {
    if (levels_[i] != usual) text += fmt::format(",{}={}", subject_names[i], to_string(levels_[i]));
  }
  return text;
}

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
std::string log_line_of(const NodeEvent& what) {
  return visit_event(what, []<class E>(const E& event) {
    const EventRow<E> row = event_rows::row<E>;
    std::string line = row.log_line == nullptr ? row.sentence(event) : row.log_line(event);
    if (row.is_named_in_log) line += " (" + event_rows::name_and_fields(event) + ")";
    return line;
  });
}

}  // namespace

std::string describe(const Event& event) {
  const double seconds = std::chrono::duration<double>(event.at.time_since_epoch()).count();
  return fmt::format("#{} {:.6f} {}", event.number, seconds, describe_what(event.what));
}

std::string describe_what(const NodeEvent& what) {
  return visit_event(what, [](const auto& event) { return event_rows::name_and_fields(event); });
}

std::string_view event_name(const NodeEvent& what) { return kind_of(what).name; }

std::string event_sentence(const NodeEvent& what) {
  return visit_event(what, []<class E>(const E& event) { return event_rows::row<E>.sentence(event); });
}

bool is_error(const NodeEvent& what) {
  return visit_event(what, []<class E>(const E& event) { return event_rows::row<E>.is_error(event); });
}

EventMask EventLog::wants() const {
  if (!sink_) return 0;
  EventMask wanted = 0;
  // In the order of RaftEvent, and so of the bits of an EventMask.
  static constexpr auto kinds = kinds_in(std::type_identity<RaftEvent>());
  static_assert(kinds.size() <= 8 * sizeof(EventMask));
  for (std::size_t i = 0; i < kinds.size(); ++i) {
    if (levels_.include(kinds[i].subject, kinds[i].level)) wanted |= EventMask{1} << i;
  }
  return wanted;
}

void EventLog::on_event(const Event& event) {
  const EventKind kind = kind_of(event.what);
  if (levels_.include(kind.subject, kind.level)) write({kind.subject, kind.level, log_line_of(event.what), &event});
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
