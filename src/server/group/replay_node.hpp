// The parts of a node that only applies its log, as the sole voter, so that a snapshot can be taken of the result.
#pragma once

#include "keel/node/node.hpp"
#include "keel/port/transport.hpp"

namespace keel {

// Turns off all that the node would do by itself.
[[nodiscard]] inline NodeOptions options_for_replay(NodeOptions options) {
  options.snapshot_policy = [](const SnapshotSituation&) { return false; };
  options.hold_differing_release = false;
  options.check_interval = Duration();
  options.max_machine_stall = Duration();  // no other node could do this work
  return options;
}

class NoPeers final : public Transport {
 public:
  void attach(GroupId /*group*/, TransportReceiver& /*receiver*/) override {}
  void detach(GroupId /*group*/) override {}
  void send(PeerMessage /*message*/) override {}
  void flush() override {}
  void members(GroupId /*group*/, std::span<const Member> /*members*/) override {}
};

}  // namespace keel
