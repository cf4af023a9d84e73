#pragma once

#include "keel/port/transport.hpp"

namespace keel {

// For a sole voter that only applies its log.
class NoPeers final : public Transport {
 public:
  void attach(GroupId /*group*/, TransportReceiver& /*receiver*/) override {}
  void detach(GroupId /*group*/) override {}
  void send(PeerMessage /*message*/) override {}
  void flush() override {}
  void members(GroupId /*group*/, std::span<const Member> /*members*/) override {}
};

}  // namespace keel
