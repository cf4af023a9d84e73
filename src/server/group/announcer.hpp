#pragma once

#include <vector>

#include "keel/port/event_log.hpp"

namespace keel {

// A replica's log, and the other observers of its events.
class Announcer final : public Observer {
 public:
  void start(EventLog log, std::vector<Observer*> next) {
    log_ = std::move(log);
    next_ = std::move(next);
  }
  [[nodiscard]] EventLog& log() { return log_; }

  [[nodiscard]] EventMask wants() const override {
    EventMask wanted = log_.wants();
    for (const Observer* next : next_)
      wanted |= next->wants();
    return wanted;
  }
  void on_event(const Event& event) override {
    log_.on_event(event);
    for (Observer* next : next_)
      next->on_event(event);
  }

 private:
  EventLog log_;
  std::vector<Observer*> next_;
};

}  // namespace keel
