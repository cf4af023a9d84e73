#include "hosts/links/slow_link_watch.hpp"

#include <algorithm>
#include <chrono>
#include <utility>

namespace keel::multi {
namespace {

constexpr double slow_bytes_per_second = 2 << 20;  // at this speed, the largest append takes 125 ms
constexpr int periods_until_slow = 3;              // longer than a sender needs to blame itself
constexpr int periods_until_healed = 30;           // so bursts of load do not move leaderships back and forth

bool is_full_and_slow(const PeerTraffic& traffic, Duration period) {
  const double seconds = std::chrono::duration<double>(traffic.waited).count();
  return 4 * traffic.waited >= 3 * period &&
         static_cast<double>(traffic.awaited_bytes) < seconds * slow_bytes_per_second;
}

}  // namespace

void SlowLinkWatch::end_period(const TrafficByPeer& traffic, Duration period) {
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
    if (slow_periods_[peer] == periods_until_slow) periods_to_heal_[peer] = periods_until_healed;
  }
  std::erase_if(periods_to_heal_, [](const auto& each) { return each.second == 0; });
  sends_slowly_ = most_sent_slowly > 2 * most_sent_quickly;
}

}  // namespace keel::multi
