// The hub's part of TLS.
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "runtime/transport/tcp/tcp_inbound.hpp"
#include "runtime/transport/tcp/tcp_peer.hpp"

namespace keel {

Result<void> TcpHub::check_proof(const net::Proof& proof, NodeId claimed) const {
  return guard_ == nullptr ? Result<void>() : guard_->admit(proof, claimed);
}

void TcpHub::recheck() {
  for (const auto& connection : std::vector(inbound_))
    connection->recheck();
  for (const auto& [id, peer] : peers_)
    peer->recheck();
}

std::optional<WallTime> TcpHub::certificate_issued(NodeId peer) const {
  for (const auto& connection : inbound_) {
    if (peer == nobody || connection->peer() != peer || connection->is_closed()) continue;
    if (const auto certificate = connection->proof().certificate) return certificate->issued;
  }
  return std::nullopt;
}

}  // namespace keel
