// A password is stored as scrypt of its SHA-256 digest, so that Redis's rule `#digest` can set one too.
#pragma once

#include <string>
#include <string_view>

#include "keel/base/error.hpp"

namespace keel::tls {

// SHA-256, as 64 hexadecimal digits in lower case. Fast. Empty in a build without OpenSSL.
[[nodiscard]] std::string digest_of(std::string_view text);

// `hash_password` and `matches_hash` each take about a tenth of a second and 16 MiB.

// "$scrypt$ln=14,r=8,p=2$SALT$HASH", both hexadecimal, with a new random salt.
[[nodiscard]] Result<std::string> hash_password(std::string_view digest);
// Also returns false for a hash that is malformed, or whose cost parameters are too high.
[[nodiscard]] bool matches_hash(std::string_view hash, std::string_view digest);

}  // namespace keel::tls
