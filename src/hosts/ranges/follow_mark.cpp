#include "hosts/ranges/follow_mark.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "core/base/timeout.hpp"
#include "node/state/hold_table.hpp"

namespace keel::multi {
namespace {

constexpr int merge_waits_per_grace = 120;
constexpr Duration least_grace = std::chrono::minutes(1);  // a few times ConsumerCore::announce_interval
constexpr int renewals_per_grace = 4;
constexpr int attempts_per_renewal = 15;
constexpr Duration time_per_attempt = std::chrono::seconds(1);
constexpr Index held_by_mark{std::uint64_t{1} << 62};

Duration grace_for(Duration merge_after) {
  if (merge_after == Duration()) return {};
  return std::max(least_grace, merge_waits_per_grace * bounded_timeout(merge_after));
}

}  // namespace

FollowMark::FollowMark(Executor& loop, Duration merge_after) : loop_(loop), grace_(grace_for(merge_after)) {}

void FollowMark::renew(Node& node) {
  if (grace_ == Duration() || loop_.now() < renew_at_) return;
  renew_at_ = loop_.now() + (grace_ / renewals_per_grace);
  record(node, attempts_per_renewal);
}

// A range that was just split off has no leader yet, and its consumer may not show itself again for a while.
void FollowMark::record(Node& node, int attempts_left) {
  node.hold_log(std::string(follow_mark_name), held_by_mark, time_per_attempt,
                [this, &node, attempts_left](const Result<void>& held) {
                  if (held || is_stopped_) return;
                  if (attempts_left > 1)
                    return retry_.after(time_per_attempt, [=, this, &node] { record(node, attempts_left - 1); });
                  renew_at_ = Instant::min();
                });
}

// The table does not say which names are those of KeyConsumers, so each name prolongs the mark.
bool FollowMark::is_in_force(const Node& node, const SharedNode& shared) {
  const LogPosition latest{node.raft().term(), shared.follow_mark()};
  if (latest.index == Index()) return false;
  if (std::exchange(seen_, latest) != latest) seen_at_ = loop_.now();
  return loop_.now() - seen_at_ < grace_ + (grace_ / renewals_per_grace) || !node.status().consumers.empty();
}

}  // namespace keel::multi
