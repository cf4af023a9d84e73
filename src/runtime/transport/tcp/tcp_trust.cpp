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

void TcpHub::refused_by(NodeId peer, const net::Proof& proof, ErrorCode why) {
  const bool is_for_proof = why == (proof.is_encrypted ? ErrorCode::denied : ErrorCode::unsupported);
  if (!tell_shut_out_ || !is_for_proof || !check_proof(proof, peer)) return;
  executor_.post([weak = weak_from_this(), peer] {
    if (const auto self = weak.lock(); self != nullptr && !self->stopped_) self->tell_shut_out_(peer);
  });
}

std::optional<WallTime> TcpHub::certificate_issued(NodeId peer) const {
  for (const auto& connection : inbound_) {
    if (peer == nobody || connection->peer() != peer || connection->is_closed()) continue;
    if (const auto certificate = connection->proof().certificate) return certificate->issued;
  }
  return std::nullopt;
}

}  // namespace keel
