// A limit on the rate of the log's time could not allow for a cluster that was switched off, so the voters' clocks
// bound it instead. It goes back only on request, because all clocks may be wrong after a power cut, and expired keys
// would return.
#include "node/state/log_clock.hpp"

#include <algorithm>
#include <utility>

#include "core/raft/sole_voter.hpp"
#include "keel/wire/envelope.hpp"
#include "node/state/once.hpp"

namespace keel {

// The log's last entry has the time, unless it is the genesis entry, or a term start whose leader was deposed at once
// or had not read the end of its log yet.
constexpr int entries_without_time = 16;

void LogClock::start(LogStore& log, IndexRange entries, WallTime base, const std::weak_ptr<const void>& alive) {
  base_ = base;
  find_last_time(log, entries, entries_without_time, alive);
}

void LogClock::find_last_time(LogStore& log, IndexRange entries, int tries, const std::weak_ptr<const void>& alive) {
  if (entries.empty() || tries == 0) {
    known_ = true;
    observe(base_);
    return;
  }
  const auto done = [this, &log, entries, tries, alive](Result<std::vector<Entry>> found) {
    if (alive.expired()) return;
    if (found && last_ == WallTime{}) {  // otherwise a newer entry has provided the time meanwhile
      for (const Entry& entry : *found)
        observe(entry);
    }
    // An entry that cannot be read is reported when it is to be applied.
    if (!found || last_ != WallTime{}) {
      known_ = true;
    } else {
      find_last_time(log, {entries.first, entries.last.previous()}, tries - 1, alive);
    }
  };
  log.read({entries.last, entries.last}, 1, once(done));
}

void LogClock::observe(const Entry& entry) {
  const WallTime time = wire::envelope_of(entry.payload).wall_time;
  if (time != WallTime{}) last_ = time;
}

void LogClock::ask(Term term, std::uint64_t round) {
  if (std::exchange(polled_term_, term) != term || !poll_)
    poll_.emplace(self_, offset_of(executor_.wall_now(), executor_.now()), round + 1);
  if (poll_->was_own_far_ahead()) poll_->read_own(offset_of(executor_.wall_now(), executor_.now()));
  poll_->ask(round + 1);
}

void LogClock::hear(const Raft& raft, NodeId member, WallTime clock, std::uint64_t round) {
  if (!poll_ || raft.term() != polled_term_) return;
  const Instant now = executor_.now();
  if (!poll_->hear(member, clock, round + 1, now)) return;
  poll_->read_own(offset_of(executor_.wall_now(), now));
  poll_->count(raft.cluster(), now - raft.options().election_timeout, offset_of(last_, now));
}

bool LogClock::seems_behind(const Cluster& cluster) const {
  return poll_ && !poll_->is_settled() && cluster.is_quorum([this](NodeId id) {
    const auto found = poll_->answers().find(id);
    return found != poll_->answers().end() && found->second.offset > poll_->agreed() + std::chrono::seconds(1);
  });
}

void LogClock::forget_member(NodeId member) {
  if (poll_) poll_->forget(member);
}

// `own` is this node's clock.
WallTime LogClock::agreed_time(const Cluster& cluster, WallTime own) {
  const std::optional<ClockOffset> of_hosts = hosts_ == nullptr ? std::nullopt : hosts_->get();
  if (!of_hosts && (!poll_ || (cluster.incoming().size() == 1 && is_sole_voter(cluster, self_)))) return own;
  const ClockOffset offset = offset_of(own, executor_.now());
  if (poll_) poll_->read_own(offset);
  return own - offset + (of_hosts ? *of_hosts : poll_->agreed());
}

WallTime LogClock::stamp(const Cluster& cluster) {
  if (now_) return *now_;
  const WallTime own = executor_.wall_now();
  const WallTime agreed = agreed_time(cluster, own);
  // A clock that is 10 s, 15 s or 20 s off shifts the stamp by 10 s, 5 s or nothing, so drift causes no jump.
  const ClockOffset leeway = std::max((2 * tolerance) - std::chrono::abs(own - agreed), ClockOffset());
  const WallTime clock = std::clamp(own, agreed - leeway, agreed + leeway);
  const bool goes_back = may_go_back_ && last_ > agreed + tolerance;
  now_ = last_ = goes_back ? clock : std::max(last_, clock);
  return *now_;
}

WallTime LogClock::median_clock() const {
  const WallTime own = executor_.wall_now();
  std::vector<WallTime> clocks{own};
  if (poll_) {
    for (const auto& [member, answer] : poll_->answers())
      clocks.push_back(own - offset_of(own, executor_.now()) + answer.offset);
  }
  std::ranges::sort(clocks);
  return clocks[clocks.size() / 2];
}

std::vector<ClockDiffers> LogClock::take_changes(const Cluster& cluster) {
  std::vector<ClockDiffers> changes;
  const WallTime own = executor_.wall_now();
  const WallTime agreed = agreed_time(cluster, own);
  const auto check = [&](NodeId whose, WallTime::duration ahead) {
    const bool differs = ahead > tolerance || ahead < -tolerance;
    if (differs == differing_.contains(whose)) return;
    changes.push_back({whose, differs ? ahead : WallTime::duration{}});
    if (differs) {
      differing_.insert(whose);
    } else {
      differing_.erase(whose);
    }
  };
  check(self_, own - agreed);
  if (poll_) {
    const Instant now = executor_.now();
    for (const auto& [member, answer] : poll_->answers()) {
      if (now <= answer.received + tolerance) check(member, answer.offset - offset_of(agreed, now));
    }
  }
  for (const NodeId whose : SmallSet<NodeId>(differing_)) {
    const bool has_left = whose != self_ && whose != nobody && (!poll_ || !poll_->answers().contains(whose));
    if (has_left) check(whose, {});
  }
  check(nobody, std::max(last_ - agreed, WallTime::duration{}));
  return changes;
}

}  // namespace keel
