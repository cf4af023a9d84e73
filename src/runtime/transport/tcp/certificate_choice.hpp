#pragma once

#include <cstddef>
#include <cstdint>

#include "keel/base/error.hpp"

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

}  // namespace keel
