// Reads the input as PEM, as a file of identities, as names in a certificate, as an access list, and as the start of a handshake.
#include <cstdint>
#include <string_view>

#include "client/credentials.hpp"
#include "core/base/assert.hpp"
#include "core/base/words.hpp"
#include "core/raft/access_list.hpp"
#include "replay/accepted.hpp"
#include "runtime/tls/authority.hpp"
#include "runtime/tls/file_text.hpp"

namespace {

using namespace keel;

void check_identities(std::string_view text) {
  net::Certificate certificate;
  for (const std::string_view name : typed::items_of(text, "\n "))
    certificate.names.emplace_back(name);
  const auto map = tls::IdentityMap::parse(text);
  const tls::Identity identity = map.value_or(tls::IdentityMap()).of(certificate);
  KEEL_ASSERT(identity.node == nobody || identity.user.empty(), "nobody is both a node and a user");
  KEEL_ASSERT(identity.user.empty() || validate_user_name(identity.user), "a user has a valid name");
  fuzz::was_accepted = !identity.is_nobody();
  if (identity.cluster.empty()) return;
  certificate.names.clear();
  for (const std::string& uri : tls::uris_of(identity))
    certificate.names.push_back("uri:" + uri);
  KEEL_ASSERT(tls::identity_in_uris(certificate) == identity, "an identity survives its URIs");
}

void check_pem(std::string_view text) {
  const auto blocks = tls::pem_blocks(text);
  if (!blocks) return;
  const auto certificates = tls::read_certificates(text);
  if (!certificates) return;
  KEEL_ASSERT(std::ssize(*certificates) == std::ranges::count_if(*blocks, &tls::PemBlock::is_certificate),
              "no certificate is skipped");
  fuzz::was_accepted = true;
}

void check_access_list(ByteView bytes) {
  ByteReader in(bytes);
  const AccessList access = read_access(in);
  if (!in.ok() || in.left() > 0 || !validate(access)) return;
  std::vector<std::byte> again;
  ByteWriter out(again);
  write(out, access);
  KEEL_ASSERT(std::ranges::equal(again, bytes), "an access list has one encoding");
  fuzz::was_accepted = true;
}

void check_handshake(ByteView bytes) {
  constexpr tls::Validity validity{WallTime(std::chrono::days(20'000)), std::chrono::days(1)};
  static const auto context = [&] {
    const tls::KeyPair authority = tls::make_authority("shop", validity).value();
    const tls::KeyPair own = tls::issue(authority, {.cluster = "shop", .node = NodeId(1)}, {}, validity).value();
    return tls::Context::make({{"ca", authority.certificate}, {"crt", own.certificate}, {"key", own.key}, {}}, true,
                              validity.now)
        .value();
  }();
  std::vector<std::byte> out;
  const auto session = context->begin({.is_server = true, .now = validity.now});
  KEEL_ASSERT(session->handshake(bytes, out) != true, "no handshake is complete without an answer");
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  const std::string_view text(reinterpret_cast<const char*>(data), size);
  check_identities(text);
  check_pem(text);
  check_access_list(std::as_bytes(std::span(text)));
  if (net::may_be_tls(std::as_bytes(std::span(text)))) check_handshake(std::as_bytes(std::span(text)));
  if (const auto login = client::user_password_in(text))
    KEEL_ASSERT(client::token_of(*login).starts_with(text), "a user and a password are all that the token has");
  return 0;
}
