#pragma once

#include <memory>
#include <string>
#include <vector>

#include "keel/base/payload.hpp"
#include "keel/base/time.hpp"

namespace keel::net {

// What Keel uses of an X.509 certificate. Its texts come from outside.
struct Certificate {
  std::vector<std::string> names;  // each prefixed with its kind: "uri:", "dns:", "ip:", "email:" or "cn:"
  std::string subject;
  std::string issuer;
  std::string key;        // a digest of its public key
  std::string authority;  // the `key` of the trusted certificate that its chain ends in; empty if it was not verified
  WallTime issued;        // as Keel's own authority notes it; otherwise `valid_from`
  WallTime valid_from;
  WallTime expires;  // for a verified certificate, the earliest expiry in its chain
};

// What the other side of a stream has proved.
struct Proof {
  bool is_encrypted = false;
  std::shared_ptr<const Certificate> certificate = {};  // verified; null if the other side presented none
};

// This many leading bytes distinguish TLS from each of Keel's protocols.
inline constexpr std::size_t tls_prefix_bytes = 3;

// Whether a stream that begins like this may carry a TLS handshake: a record of type 22 and version 3.1 or later.
[[nodiscard]] inline bool may_be_tls(ByteView first) {
  return (first.empty() || first[0] == std::byte{22}) && (first.size() < 2 || first[1] == std::byte{3}) &&
         (first.size() < 3 || first[2] != std::byte{0});
}

}  // namespace keel::net
