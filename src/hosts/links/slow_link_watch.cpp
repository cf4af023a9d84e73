#include "hosts/links/slow_link_watch.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace keel::multi {
namespace {

constexpr double slow_bytes_per_second = 2 << 20;  // at this speed, the largest append takes 125 ms
constexpr int periods_until_slow = 3;              // longer than a sender needs to blame itself
constexpr int least_periods_until_healed = 30;     // so bursts of load do not move leaderships back and forth
constexpr int most_periods_until_healed = 128 * least_periods_until_healed;

bool is_full_and_slow(const PeerTraffic& traffic, Duration period) {
  const double seconds = std::chrono::duration<double>(traffic.waited).count();
  return 4 * traffic.waited >= 3 * period &&
         static_cast<double>(traffic.awaited_bytes) < seconds * slow_bytes_per_second;
}

}  // namespace

// Handing over may end the traffic that has shown the slow link. So the time to heal doubles if the link is slow again
// soon after the leaderships have come back.
void SlowLinkWatch::end_period(const TrafficByPeer& traffic, Duration period) {
  healthy_periods_ = periods_to_heal_.empty() ? std::min(healthy_periods_ + 1, most_periods_until_healed) : 0;
  for (auto& [peer, periods] : periods_to_heal_)
    --periods;
  std::map<NodeId, int> before = std::exchange(slow_periods_, {});
  std::size_t most_sent_slowly = 0;
  std::size_t most_sent_quickly = 0;
  for (const auto& [peer, each] : traffic) {
    std::size_t& most = each.was_send_slow ? most_sent_slowly : most_sent_quickly;
    most = std::max(most, each.sent_bytes);
    if (!is_full_and_slow(each, period)) continue;
    slow_periods_[peer] = std::min(before[peer] + 1, periods_until_slow);
    if (slow_periods_[peer] < periods_until_slow) continue;
    if (periods_to_heal_.empty()) {
      const int doubled = healthy_periods_ < periods_until_healed_ ? 2 * periods_until_healed_ : 0;
      periods_until_healed_ = std::clamp(doubled, least_periods_until_healed, most_periods_until_healed);
    }
    periods_to_heal_[peer] = periods_until_healed_;
  }
  std::erase_if(periods_to_heal_, [](const auto& each) { return each.second == 0; });
  sends_slowly_ = most_sent_slowly > 2 * most_sent_quickly;
}

}  // namespace keel::multi
