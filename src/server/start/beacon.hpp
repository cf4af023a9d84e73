#pragma once

#include <deque>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/start/port_survey.hpp"

namespace keel {

// How long an empty server waits for a call before it founds a cluster.
[[nodiscard]] Duration listening_time_of(Duration election_timeout);
[[nodiscard]] Duration listening_time_of(Node& node);
// As StartQuestion::name.
[[nodiscard]] std::string name_in_calls(const Node& node);

// The first members, and the servers in `members` and `join_through`, may not know of a later member. Once they are
// empty, they would found a second cluster, or find none to join. So a member keeps telling each of these ports where
// it is. It spares a call only while live members have all addresses of that port. Its own list says nothing about that
// of an empty server. What a port has answered counts only while its name has the same addresses, and no time here
// depends on a shared setting. Only the leader calls for a member that has just gone silent.
class Beacon {
 public:
  // The ports at which this member can be asked in turn, as HOST:PORT.
  struct OwnPorts {
    std::string for_peers;
    std::string admin;  // the numeric address at which it listens; empty if there is none
  };
  // An empty server that can be reached gets a call at least once in each `listening_time_of` the node.
  Beacon(Node& node, net::Network& network, const std::vector<AdminTarget>& ports, OwnPorts own);

 private:
  struct Port {
    AdminTarget target;
    std::set<std::string> hosts;  // the addresses of its name
    std::set<NodeId> servers;     // at these; `nobody` for any that has not answered with this cluster's data
    std::optional<PortSurvey> survey;
  };

  void call_ports();
  void follow_name(Port& port);
  void take_answers(Port& port);
  [[nodiscard]] bool may_call_peers() const;
  [[nodiscard]] StartQuestion call_to(const AdminTarget& port) const;
  [[nodiscard]] bool is_live_member(NodeId id) const;

  Node& node_;
  net::Network& network_;
  const OwnPorts own_;
  const Duration listening_time_ = listening_time_of(node_);
  std::deque<Port> ports_;
  ScopedTimer timer_{network_.executor()};
};

}  // namespace keel
