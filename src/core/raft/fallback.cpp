#include "keel/raft/fallback.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

constexpr int timeouts_until_fallback = 8;  // an ordinary election takes one or two
// In the node's own election timeouts:
constexpr int pause_that_ends_a_series = 10;
constexpr int fallback_time = 600;
// Apart from this minimum, heartbeats stay as frequent as the settings say: peers that have not fallen back need them.
constexpr Duration shortest_heartbeat_in_fallback = std::chrono::milliseconds(3);

RaftOptions with_longer_timeouts(RaftOptions shared, const RaftOptions& own) {
  shared.election_timeout = std::max(shared.election_timeout, own.election_timeout);
  shared.heartbeat_interval =
      std::max(shared.heartbeat_interval, std::min(own.heartbeat_interval, shortest_heartbeat_in_fallback));
  const bool is_off = shared.write_stall_timeout == Duration() || own.write_stall_timeout == Duration();
  shared.write_stall_timeout = is_off ? Duration() : std::max(shared.write_stall_timeout, own.write_stall_timeout);
  return shared;
}

}  // namespace

RaftOptions Fallback::options(const RaftOptions& own, const ClusterSettings& settings) {
  if (settings != settings_) {
    *this = Fallback();
    settings_ = settings;
  }
  const RaftOptions shared = with_settings(own, settings);
  return is_on() ? with_longer_timeouts(shared, own) : shared;
}

// A node that is cut off gets no answers, and longer timeouts would not help it.
bool Fallback::on_timeout(const RaftOptions& own, Instant now) {
  if (is_on()) return false;
  const RaftOptions shared = with_settings(own, settings_);
  const RaftOptions longer = with_longer_timeouts(shared, own);
  if (longer.election_timeout == shared.election_timeout && longer.write_stall_timeout == shared.write_stall_timeout &&
      longer.heartbeat_interval == shared.heartbeat_interval) {
    return false;
  }
  if (std::exchange(is_unanswered_, true)) return false;
  if (now >= last_timeout_ + pause_that_ends_a_series * own.election_timeout) timeouts_ = 0;
  last_timeout_ = now;
  if (++timeouts_ < timeouts_until_fallback) return false;
  timeouts_ = 0;
  until_ = now + fallback_time * own.election_timeout;
  return true;
}

bool Fallback::ends(Instant now) {
  if (!until_ || now < *until_) return false;
  until_.reset();
  return true;
}

}  // namespace keel
