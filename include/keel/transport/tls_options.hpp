#pragma once

#include <cstdint>
#include <filesystem>

namespace keel {

// Whether a replica still speaks plain text.
enum class TlsMode : std::uint8_t {
  // With a directory, every port takes only TLS. Without one, all is plain text, and the replica does not start if its
  // cluster requires TLS (AccessList::requires_tls).
  required,
  // To turn TLS on node by node: every port takes both, and a peer is dialled in plain text if it has no TLS. This
  // protects nothing yet. It counts as `required` once the cluster requires TLS.
  optional,
  off,  // plain text, whatever the directory has and the cluster requires: the way out that needs no leader
};

// TLS 1.3 with the system's OpenSSL. A build without it (KEEL_WITH_TLS=OFF) refuses a directory with `unsupported`.
struct TlsOptions {
  // What `keelctl cert` has made: ca.crt, and node-ID.crt and .key, or user-NAME.crt and .key. docs/reference/access.md
  // has the names for other authorities. Files that change are read again; if the new ones are bad, the old ones stay
  // in use. Empty: no TLS.
  std::filesystem::path directory = {};
  TlsMode mode = TlsMode::required;  // a client cannot have `optional`
};

}  // namespace keel
