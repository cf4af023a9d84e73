// A limit on the rate of the log's time could not allow for a cluster that was switched off, so the voters' clocks
// bound it instead. It goes back only on request, because all clocks may be wrong after a power cut, and expired keys
// would return.
#include "node/state/log_clock.hpp"

#include <algorithm>
#include <array>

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

void LogClock::set_member_clock(NodeId member, WallTime clock) {
  constexpr WallTime last_possible(std::chrono::milliseconds(std::int64_t{1} << 52));  // so that no sum overflows
  if (clock > WallTime{} && clock < last_possible) clock_at_start_[member] = clock - uptime();
  find_extremes();
}

void LogClock::forget_member(NodeId member) {
  clock_at_start_.erase(member);
  find_extremes();
}

void LogClock::find_extremes() {
  earliest_at_start_ = WallTime::max();
  latest_at_start_ = WallTime::min();
  for (const auto& [member, started] : clock_at_start_) {
    earliest_at_start_ = std::min(earliest_at_start_, started);
    latest_at_start_ = std::max(latest_at_start_, started);
  }
}

bool LogClock::is_near_all_clocks(WallTime own) const {
  if (clock_at_start_.empty()) return true;
  const WallTime own_at_start = own - uptime();
  return earliest_at_start_ >= own_at_start - tolerance && latest_at_start_ <= own_at_start + tolerance;
}

WallTime::duration LogClock::uptime() const {
  return std::chrono::duration_cast<WallTime::duration>(executor_.now().time_since_epoch());
}

// `own` is this node's clock.
WallTime LogClock::median_clock(const Cluster& cluster, WallTime own) const {
  std::array<WallTime, max_members + 1> clocks;
  auto* end = clocks.begin();
  *end++ = own;
  const WallTime::duration passed = clock_at_start_.empty() ? WallTime::duration() : uptime();
  for (const auto& [member, started] : clock_at_start_) {
    if (member != self_ && cluster.is_voter(member)) *end++ = started + passed;
  }
  auto* const median = clocks.begin() + (end - clocks.begin() - 1) / 2;
  std::ranges::nth_element(clocks.begin(), median, end);
  return *median;
}

WallTime LogClock::stamp(const Cluster& cluster) {
  if (now_) return *now_;
  const WallTime own = executor_.wall_now();
  // The usual case needs no median: it could not move the stamp.
  const WallTime median = !may_go_back_ && is_near_all_clocks(own) ? own : median_clock(cluster, own);
  const WallTime clock = std::clamp(own, median - tolerance, median + tolerance);
  const bool goes_back = may_go_back_ && last_ > median + tolerance;
  now_ = last_ = goes_back ? clock : std::max(last_, clock);
  return *now_;
}

std::vector<ClockDiffers> LogClock::take_changes(const Cluster& cluster) {
  std::vector<ClockDiffers> changes;
  const WallTime median = median_clock(cluster, executor_.wall_now());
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
  check(self_, executor_.wall_now() - median);
  for (const auto& [member, started] : clock_at_start_)
    check(member, started + uptime() - median);
  for (const NodeId whose : std::set(differing_)) {
    const bool has_left = whose != self_ && whose != nobody && !clock_at_start_.contains(whose);
    if (has_left) check(whose, {});
  }
  check(nobody, std::max(last_ - median, WallTime::duration{}));
  return changes;
}

}  // namespace keel
