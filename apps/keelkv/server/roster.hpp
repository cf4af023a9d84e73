#pragma once

#include <chrono>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keelkv/config/settings.hpp"

namespace keelkv {

class KvServer;

// Where clients reach this node; sent to peers as member data. Empty if not known.
[[nodiscard]] std::string advertised_address(const KvSettings& settings);

// Where clients reach the other nodes, as each reported when it last connected to this one.
class Roster {
 public:
  void heard(NodeId node, std::string_view member_data);
  [[nodiscard]] const HostPort* find(NodeId node) const;
  // Sets the function that tells whether a node is connected to this one. Without it, all nodes count as connected.
  void ask_connections(std::function<bool(NodeId)> connected) { connected_ = std::move(connected); }
  [[nodiscard]] bool connected(NodeId node) const { return !connected_ || connected_(node); }

 private:
  std::map<NodeId, HostPort> addresses_;
  std::function<bool(NodeId)> connected_;
};

// A node's id as the 40 hexadecimal digits that cluster-aware clients expect.
[[nodiscard]] std::string node_name(NodeId id);

// One node as shown to cluster-aware clients: the leader has all slots, the others are its replicas.
struct RosterEntry {
  NodeId id;
  std::optional<HostPort> client;  // none if that node has not connected to this one yet
  std::uint16_t peer_port = 0;
  bool is_self = false;
  bool leads = false;
  Index replicated;  // last replicated entry; known for all nodes on the leader, elsewhere only for this node
  // On the leader: the node has answered within an election timeout. Elsewhere: the node is the leader or is connected
  // to this one.
  bool alive = true;
  std::chrono::seconds silent{};  // on the leader: time since the node last answered

  [[nodiscard]] std::string name() const { return node_name(id); }
};
// All nodes, the leader first if there is one.
[[nodiscard]] std::vector<RosterEntry> roster_of(const KvServer& server);

}  // namespace keelkv
