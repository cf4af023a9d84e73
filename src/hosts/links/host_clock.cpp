#include "hosts/links/host_clock.hpp"

namespace keel::multi {

// A group can have a majority while the hosts have none. It then goes by its own voters.
void HostClock::tick(const Raft& catalogue, std::uint64_t run) {
  constexpr int patience = 10;  // election timeouts
  constexpr int ticks_before_a_jump = 20;
  const Instant now = executor_.now();
  const ClockOffset own = offset_of(executor_.wall_now(), now);
  if (!poll_) {
    question_ = (run / 2) + 1;  // so that answers to an earlier start do not count
    poll_.emplace(catalogue.options().id, own, question_, ticks_before_a_jump);
  }
  const Cluster& hosts = catalogue.cluster();
  for (const auto& [host, question] : questions_) {
    if (!hosts.is_member(host)) poll_->forget(host);
  }
  std::erase_if(questions_, [&](const auto& each) { return !hosts.is_member(each.first); });
  const Duration timeout = catalogue.options().election_timeout;
  poll_->read_own(own);
  if (hosts.incoming().size() > 1 && poll_->count(hosts, now - timeout)) counted_at_ = now;
  const bool is_known = poll_->is_settled() && now <= counted_at_ + patience * timeout;
  agreed_.set(is_known ? std::optional(poll_->agreed()) : std::nullopt);
  poll_->ask(++question_);
}

std::optional<HostHeartbeat::Clock> HostClock::report_for(NodeId host) const {
  if (!poll_) return std::nullopt;
  const auto asked = questions_.find(host);
  return HostHeartbeat::Clock{executor_.wall_now(), question_, asked == questions_.end() ? 0 : asked->second};
}

void HostClock::hear(NodeId host, const HostHeartbeat::Clock& clock) {
  questions_[host] = clock.question;
  const Instant now = executor_.now();
  if (poll_ && poll_->hear(host, clock.time, clock.answered, now))
    poll_->read_own(offset_of(executor_.wall_now(), now));
}

}  // namespace keel::multi
