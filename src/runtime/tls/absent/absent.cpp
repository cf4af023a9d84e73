// A build without OpenSSL.
#include "runtime/tls/authority.hpp"
#include "runtime/tls/context.hpp"
#include "runtime/tls/password.hpp"

namespace keel::tls {
namespace {

std::unexpected<Error> no_openssl() {
  return fail(
      ErrorCode::unsupported,
      "this build of Keel has neither TLS nor passwords for users: build it with OpenSSL 3 (Debian: libssl-dev) "
      "and -DKEEL_WITH_TLS=ON");
}

}  // namespace

Result<void> check_available() { return no_openssl(); }
Result<std::shared_ptr<const Context>> Context::make(Files, bool, WallTime) { return no_openssl(); }
Result<KeyPair> make_authority(const std::string&, Validity) { return no_openssl(); }
Result<KeyPair> issue(const KeyPair&, const Identity&, const std::vector<std::string>&, Validity) {
  return no_openssl();
}
Result<std::vector<net::Certificate>> read_certificates(std::string_view) { return no_openssl(); }
Result<std::string> certificate_for_key(const KeyPair&) { return no_openssl(); }
std::string digest_of(std::string_view) { return {}; }
Result<std::string> hash_password(std::string_view) { return no_openssl(); }
bool matches_hash(std::string_view, std::string_view) { return false; }

}  // namespace keel::tls
