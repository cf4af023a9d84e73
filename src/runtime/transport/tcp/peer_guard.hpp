#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "runtime/net/stream.hpp"

namespace keel {

// A node keeps this many of its earlier certificates, for peers that refuse its newest.
inline constexpr std::size_t max_older_certificates = 3;

enum class RefusedCertificate : std::uint8_t { none, own, theirs };

// For the side that dials. In TLS 1.3 that side can write once it has accepted the other's certificate, and its own is
// judged after that.
[[nodiscard]] inline RefusedCertificate refused_in_handshake(const Error& why, bool has_written) {
  if (why.code != ErrorCode::denied) return RefusedCertificate::none;
  return has_written ? RefusedCertificate::own : RefusedCertificate::theirs;
}

// The certificates of a connection: 0 is a node's newest, 1 the one before. The side that dials chooses both, because
// the other must show its certificate before it knows who is calling.
struct CertificateChoice {
  std::size_t own = 0;
  std::size_t theirs = 0;

  // Replaces the refused certificate with the one before it. False if there is none.
  [[nodiscard]] bool step_back(RefusedCertificate refused, std::size_t own_older) {
    if (refused == RefusedCertificate::own) return ++own <= own_older;
    return refused == RefusedCertificate::theirs && ++theirs <= max_older_certificates;
  }
  bool operator==(const CertificateChoice&) const = default;
};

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
