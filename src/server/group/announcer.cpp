#include "server/group/announcer.hpp"

namespace keel {

EventMask Announcer::wants() const {
  EventMask wanted = log_.wants();
  for (const Observer* next : next_)
    wanted |= next->wants();
  return wanted;
}

void Announcer::on_event(const Event& event) {
  log_.on_event(event);
  for (Observer* next : next_)
    next->on_event(event);
}

}  // namespace keel
