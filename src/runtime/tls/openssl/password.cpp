#include "runtime/tls/password.hpp"

#include <openssl/rand.h>

#include <array>
#include <charconv>
#include <cstdint>

#include <fmt/format.h>

#include "core/base/secret.hpp"
#include "core/base/words.hpp"
#include "runtime/tls/openssl/x509.hpp"

namespace keel::tls {
namespace {

// RFC 7914. A hash takes 128 * r * 2^ln bytes, and time in proportion to that and to p.
struct Cost {
  std::uint64_t ln = 14;
  std::uint64_t r = 8;
  std::uint64_t p = 2;
};
constexpr Cost highest_cost{.ln = 17, .r = 8, .p = 16};  // leaves room for later releases
constexpr std::uint64_t max_scrypt_bytes = 256u << 20;

// Empty after an error.
std::string hash_with(Cost cost, std::string_view salt, std::string_view digest) {
  use_openssl();
  std::array<unsigned char, 32> key{};
  if (EVP_PBE_scrypt(digest.data(), digest.size(), reinterpret_cast<const unsigned char*>(salt.data()), salt.size(),
                     std::uint64_t{1} << cost.ln, cost.r, cost.p, max_scrypt_bytes, key.data(), key.size()) != 1)
    return {};
  return fmt::format("$scrypt$ln={},r={},p={}${}${}", cost.ln, cost.r, cost.p, salt, hex_text(key));
}

// Parses the number in an item such as "ln=14"; 0 if it is malformed or above `most`.
std::uint64_t cost_in(std::string_view item, std::uint64_t most) {
  take_item(item, '=');
  std::uint64_t value = 0;
  std::from_chars(item.data(), item.data() + item.size(), value);
  return value <= most ? value : 0;
}

}  // namespace

std::string digest_of(std::string_view text) {
  use_openssl();
  std::array<unsigned char, 32> digest{};
  if (EVP_Digest(text.data(), text.size(), digest.data(), nullptr, EVP_sha256(), nullptr) != 1) return {};
  return hex_text(digest);
}

Result<std::string> hash_password(std::string_view digest) {
  use_openssl();
  std::array<unsigned char, 16> salt{};
  std::string hash;
  if (!digest.empty() && RAND_bytes(salt.data(), salt.size()) == 1) hash = hash_with(Cost(), hex_text(salt), digest);
  if (hash.empty()) return fail(ErrorCode::io, "OpenSSL cannot hash the password: " + last_error());
  return hash;
}

bool matches_hash(std::string_view hash, std::string_view digest) {
  constexpr std::string_view prefix = "$scrypt$";
  if (!hash.starts_with(prefix) || digest.empty()) return false;
  std::string_view rest = hash.substr(prefix.size());
  std::string_view costs = take_item(rest, '$');
  const Cost cost{cost_in(take_item(costs), highest_cost.ln), cost_in(take_item(costs), highest_cost.r),
                  cost_in(costs, highest_cost.p)};
  return cost.ln > 0 && cost.r > 0 && cost.p > 0 && is_secret(hash, hash_with(cost, take_item(rest, '$'), digest));
}

}  // namespace keel::tls
