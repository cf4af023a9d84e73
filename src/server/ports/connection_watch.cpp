#include "server/ports/connection_watch.hpp"

#include <utility>

#include <fmt/format.h>

namespace keel {

void ConnectionWatch::look(const Configuration& members, const TcpStats& connections, EventRecord& events) {
  std::erase_if(is_connected_, [&](const auto& known) { return members.find(known.first) == nullptr; });
  for (const TcpPeerStats& peer : connections.peers) {
    const Member* const member = members.find(peer.peer);
    if (member == nullptr || (!peer.connected && !is_connected_.contains(peer.peer))) continue;
    bool& was_connected = is_connected_.try_emplace(peer.peer, true).first->second;
    if (std::exchange(was_connected, peer.connected) == peer.connected) continue;
    const std::string node = fmt::format("node {}", peer.peer.value());
    if (peer.connected) {
      events.add("ConnectionRestored", node, node + " is connected again", false);
    } else {
      events.add("ConnectionLost", node, fmt::format("the connection to {} at {} is lost", node, member->address),
                 true);
    }
  }
}

}  // namespace keel
