#pragma once

#include <map>

#include "keel/port/completion.hpp"
#include "keel/raft/configuration.hpp"
#include "server/start/start_ports.hpp"

namespace keel {

// A server elsewhere may have a member's options. So before a directory takes a member's place at that member's
// recorded address, this object asks who runs there. Lives on the network's executor.
class AddressCheck {
 public:
  AddressCheck(net::Network& network, StartPorts ports, NodeId self)
      : network_(network), ports_(std::move(ports)), self_(self) {}

  // Succeeds if `directory` answers at the member's address. `done` may run at once, and never runs after `stop`.
  // Errors: `denied`; `overloaded` while another check of this member is in progress.
  void confirm(const Member& member, Incarnation directory, Completion<void> done);
  void stop() { calls_.clear(); }

 private:
  net::Network& network_;
  const StartPorts ports_;
  const NodeId self_;
  std::map<NodeId, AdminCall> calls_;
};

}  // namespace keel
