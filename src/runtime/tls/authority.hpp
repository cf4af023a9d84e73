// Makes certificates, with keys on the curve P-256. All texts are PEM.
#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "runtime/tls/identity.hpp"

namespace keel::tls {

// Certificates are valid from this long before they are made, for clients whose clocks are slow.
inline constexpr std::chrono::hours backdating{1};

struct KeyPair {
  std::string certificate;
  std::string key;
};

struct Validity {
  WallTime now;
  std::chrono::seconds lifetime;
};

[[nodiscard]] Result<KeyPair> make_authority(const std::string& cluster, Validity validity);

// `authority.certificate` may be a bundle: the certificate that matches the key signs. Only a node gets `hosts`, which
// are names or numeric addresses, and only a node's certificate is valid for a server. No certificate outlives its
// authority. Error: `invalid`.
[[nodiscard]] Result<KeyPair> issue(const KeyPair& authority, const Identity& identity,
                                    const std::vector<std::string>& hosts, Validity validity);

// Returns all certificates in the text, in order and unverified. Error: `invalid` if there is none, or one is damaged.
[[nodiscard]] Result<std::vector<net::Certificate>> read_certificates(std::string_view text);
// Extracts from a bundle the certificate that matches the key. Error: `invalid`.
[[nodiscard]] Result<std::string> certificate_for_key(const KeyPair& bundle);

}  // namespace keel::tls
