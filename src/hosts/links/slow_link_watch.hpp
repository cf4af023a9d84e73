#pragma once

#include <map>

#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"

namespace keel::multi {

// Notices that this host's link is too slow for its traffic. Commands that others forward to such a host wait for the
// entries of all busy groups, so it should lead nothing.
//
// A receiver cannot tell whose link is slow, but a sender can compare its peers. So a sender that has no fast link
// blames itself, and says in its heartbeats that it takes no more leaderships. Slow bytes from any other sender are the
// receiver's fault.
class SlowLinkWatch {
 public:
  // Call this about once per election timeout, with the traffic of that period. `waited` must be zero for peers that
  // blame themselves.
  void end_period(const TrafficByPeer& traffic, Duration period);

  [[nodiscard]] bool sends_slowly() const { return sends_slowly_; }
  [[nodiscard]] bool hears_slowly(NodeId peer) const { return periods_to_heal_.contains(peer); }
  [[nodiscard]] bool hears_any_slowly() const { return !periods_to_heal_.empty(); }

 private:
  std::map<NodeId, int> slow_periods_;     // in a row
  std::map<NodeId, int> periods_to_heal_;  // for the peers that are heard slowly
  int periods_until_healed_ = 0;           // grows with each relapse
  int healthy_periods_ = 0;                // in a row
  bool sends_slowly_ = false;
};

}  // namespace keel::multi
