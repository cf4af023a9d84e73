#include "sim/operator/journal.hpp"

#include <fmt/format.h>

#include "sim/digest.hpp"

namespace keel::sim {

// The digest leaves out what is made only for a reader: texts and states.
void Journal::trace(TraceEvent event) {
  event.at = timeline_.now();
  if (event.kind != TraceKind::state) {
    digest_ = mix(mix(digest_, static_cast<std::uint64_t>(event.at.time_since_epoch().count())),
                  event.node.value() + event.number);
  }
  if (sink_ != nullptr) sink_->on_trace(event);
  if (has_tail_ && event.kind != TraceKind::state) tail_.on_trace(event);
}

void Journal::violate(std::string_view check, std::string text) {
  if (violation_) return;
  const std::chrono::duration<double> now = timeline_.now().time_since_epoch();
  violation_ = Violation{std::string(check), fmt::format("at {:.6f} s, {}", now.count(), text)};
}

void Journal::throw_if_violated() const {
  if (!violation_) return;
  std::string text = violation_->text + describe_();
  for (const std::string& line : tail_.lines())
    text.append("\n").append(line);
  throw Failed(violation_->check, text);
}

void Journal::fail(std::string_view check, std::string text) {
  violate(check, std::move(text));
  throw_if_violated();
  std::unreachable();
}

void Journal::report(RunReport& report) const {
  report.digest = digest_;
  report.steps = timeline_.steps();
  report.simulated = timeline_.now().time_since_epoch();
  report.counters = counters_;
}

}  // namespace keel::sim
