#pragma once

#include <map>
#include <utility>
#include <vector>

#include "hosts/replicas/hosted_group.hpp"

namespace keel::multi {

// A replica that does not work although its host is up, and for how long.
struct UnfitPeer {
  GroupId group;
  NodeId host;
  Duration time;
};

// Finds the unfit replicas of the groups that one loop leads. Only a leader knows that the fault is the replica's own: it
// has a majority, and its own state machine works and has a proven state. A group with an unfit replica stays awake.
class PeerWatch {
 public:
  explicit PeerWatch(const LoopLinks& links) : links_(links) {}

  // On each tick, call `begin_tick`, and then `look` for each leader that is awake.
  void begin_tick();
  void look(HostedGroup& leader, Instant now);
  [[nodiscard]] const std::vector<UnfitPeer>& found() const { return found_; }

 private:
  using Times = std::map<std::pair<GroupId, NodeId>, Instant>;

  const LoopLinks& links_;
  Times unfit_since_;
  Times at_last_tick_;
  std::vector<UnfitPeer> found_;
};

}  // namespace keel::multi
