#include "keel/port/event_log.hpp"

#include "core/base/text.hpp"
#include "runtime/events/event_table.hpp"

namespace keel {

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
    const std::string text = escape_controls(line.text);  // it may have a name or a reason from a peer
    sink_({line.subject, line.level, text, line.event});
  } catch (...) {
    return;  // there is nowhere left to report it
  }
}

}  // namespace keel
