#pragma once

#include <cstdint>
#include <memory>
#include <string_view>

#include "keel/base/ids.hpp"
#include "runtime/net/stream.hpp"
#include "runtime/transport/tcp/certificate_choice.hpp"

namespace keel {

// What a TcpHub needs of TLS.
class PeerGuard {
 public:
  virtual ~PeerGuard() = default;

  // If false, a peer without TLS is dialled in plain text.
  [[nodiscard]] virtual bool requires_tls() const = 0;
  // A number that changes when this node's certificates change.
  [[nodiscard]] virtual std::uint64_t generation() const = 0;
  [[nodiscard]] virtual net::Accepted accepting(std::size_t max_connections, net::Accepted accepted) = 0;
  [[nodiscard]] virtual std::unique_ptr<net::Stream> dial(std::unique_ptr<net::Stream> stream,
                                                          CertificateChoice choice) = 0;
  // How many earlier certificates this node may still show.
  [[nodiscard]] virtual std::size_t older_certificates() const = 0;
  // A link to this peer is up, with certificates of the current generation.
  virtual void connected(NodeId peer, CertificateChoice choice) = 0;
  // A link keeps its connection, because no better one could be made.
  virtual void not_renewed(NodeId peer) = 0;

  // Whether the other side of a new connection is this member; with `nobody`, any member.
  [[nodiscard]] virtual Result<void> admit(const net::Proof& proof, NodeId claimed) = 0;
  // Whether a connection that was admitted may stay.
  [[nodiscard]] virtual Result<void> keep(const net::Proof& proof, NodeId peer) const = 0;
  // For the audit log.
  virtual void refused(const net::Address& from, std::string_view why) = 0;
};

}  // namespace keel
