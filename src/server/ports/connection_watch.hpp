#pragma once

#include <map>

#include "keel/raft/configuration.hpp"
#include "keel/transport/tcp_options.hpp"
#include "server/ports/event_record.hpp"

namespace keel {

// Adds to the admin port's events when this node loses the connection to a member, and when it has one again. The node
// has no such event, because Raft does not know of connections.
class ConnectionWatch {
 public:
  static constexpr Duration interval = std::chrono::milliseconds(500);

  // Call this once per `interval`. A member that was never connected is not reported, because nodes start in turn.
  void look(const Configuration& members, const TcpStats& connections, EventRecord& events);

 private:
  std::map<NodeId, bool> is_connected_;  // of the members that have been connected
};

}  // namespace keel
