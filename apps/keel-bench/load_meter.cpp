#include "keel-bench/load_meter.hpp"

#include <algorithm>
#include <utility>

namespace bench::sustained {

std::vector<LoadMeter::Ticket> LoadMeter::take_due(Time now) {
  if (now >= end_) return {};
  std::vector<Ticket> tickets = std::exchange(failed_, {});
  while (in_flight_ + tickets.size() < plan_.in_flight && is_planned(next_)) {
    const Time due = plan_.rate > 0 ? due_at_rate(next_) : now;
    if (due > now) break;
    tickets.push_back({next_++, due});
  }
  in_flight_ += tickets.size();
  return tickets;
}

void LoadMeter::succeed(const Ticket& ticket, Time now) {
  --in_flight_;
  ++result_.answered;
  result_.latency.add(std::chrono::nanoseconds(now - ticket.due).count());
  longest_pause_ = std::max(longest_pause_, now - last_success_);
  last_success_ = now;
}

void LoadMeter::fail(const Ticket& ticket, std::string_view error) {
  --in_flight_;
  if (result_.failures++ == 0) result_.first_failure = error;
  failed_.push_back(ticket);
}

bool LoadMeter::is_over(Time now) const {
  return in_flight_ == 0 && (now >= end_ || (failed_.empty() && !is_planned(next_)));
}

Sample LoadMeter::figures(Time now) const {
  LoadResult all = result_;
  all.seconds = std::chrono::duration<double>(now - began_).count();
  for (const Ticket& ticket : failed_)
    all.latency.add(std::chrono::nanoseconds(now - ticket.due).count());
  for (std::uint64_t unsent = next_; plan_.rate > 0 && is_planned(unsent) && due_at_rate(unsent) < end_; ++unsent)
    all.latency.add(std::chrono::nanoseconds(now - due_at_rate(unsent)).count());
  Sample sample = all.sample();
  sample.longest_pause_ms =
      std::chrono::duration<double, std::milli>(std::max(longest_pause_, now - last_success_)).count();
  return sample;
}

LoadMeter::Time LoadMeter::after(double seconds) const {
  return began_ + std::chrono::round<Time::duration>(std::chrono::duration<double>(seconds));
}

}  // namespace bench::sustained
