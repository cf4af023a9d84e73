#include <algorithm>
#include <array>
#include <utility>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "runtime/tls/openssl/x509.hpp"

namespace keel::tls {
namespace {

constexpr int longest_chain = 8;
constexpr long max_chain_bytes = 32 << 10;
constexpr int security_level = 2;  // no RSA below 2048 bits, no SHA-1
constexpr std::string_view usable_certificates =
    "use keys of type P-256, P-384, Ed25519 or RSA from 2048 bits, no SHA-1, and a chain of at most 8 authorities and "
    "32 KiB";

std::unexpected<Error> bad_file(const File& file, std::string_view why) {
  return fail(ErrorCode::invalid, fmt::format("{}: {}", excerpt(file.path), why));
}

int verify_own(int is_good, X509_STORE_CTX* check) {
  return is_good == 1 || is_tolerable(check, *static_cast<const WallTime*>(X509_STORE_CTX_get_app_data(check)));
}

// "EC secp256k1"
std::string key_kind(const EVP_PKEY* key) {
  std::array<char, 64> curve{};
  const char* const type = EVP_PKEY_get0_type_name(key);
  const bool has_curve = EVP_PKEY_get_group_name(key, curve.data(), curve.size(), nullptr) == 1;
  return fmt::format("{} {}", type == nullptr ? "unknown" : type,
                     has_curve ? std::string(curve.data()) : std::to_string(EVP_PKEY_get_bits(key)));
}

Result<void> run_handshake_in_memory(Session& client, Session& server) {
  constexpr int most_flights = 6;  // with a HelloRetryRequest
  std::vector<std::byte> sent;
  for (int flight = 0; flight < most_flights; ++flight) {
    const std::vector<std::byte> received = std::exchange(sent, {});
    ByteView in = received;
    KEEL_TRY((flight % 2 == 0 ? client : server).handshake(in, sent));
    if (client.certificate() && server.certificate()) return {};
  }
  return fail(ErrorCode::io, "it does not end");
}

class OpensslContext final : public Context {
 public:
  explicit OpensslContext(Files files) : files_(std::move(files)) {}

  Result<void> load(bool serves, WallTime now) {
    if (auto done = configure(); !done) return done;
    if (auto done = load_authorities(); !done) return done;
    auto identities = IdentityMap::parse(files_.identities.text);
    if (!identities) return bad_file(files_.identities, identities.error().message);
    identities_ = std::move(*identities);
    if (files_.certificate.path.empty()) return {};
    if (auto done = load_own(); !done) return done;
    if (auto done = verify(X509_PURPOSE_SSL_CLIENT, now); !done) return done;
    if (auto done = serves ? verify(X509_PURPOSE_SSL_SERVER, now) : Result<void>(); !done) return done;
    return try_handshake(serves, now);
  }

  [[nodiscard]] const Files& files() const override { return files_; }
  [[nodiscard]] const std::vector<std::string>& flaws() const override { return flaws_; }
  [[nodiscard]] const std::optional<net::Certificate>& own() const override { return own_; }
  [[nodiscard]] const Verification& verification() const override { return verification_; }
  [[nodiscard]] const std::vector<net::Certificate>& authorities() const override { return authorities_; }
  [[nodiscard]] const IdentityMap& identities() const override { return identities_; }
  [[nodiscard]] std::unique_ptr<Session> begin(const SessionOptions& options) const override {
    return make_session(context_.get(), own_ ? &*own_ : nullptr, options);
  }
  [[nodiscard]] SSL_CTX* handle() const { return context_.get(); }

 private:
  void note_flaw(const File& file, std::string_view what) { flaws_.push_back(bad_file(file, what).error().message); }

  template <class T>
  Result<T> read(const File& file, Result<T> (*parse)(std::string_view, Flaw*)) {
    Flaw skipped;
    Result<T> parsed = parse(file.text, &skipped);
    if (!parsed) return bad_file(file, skipped.value_or(parsed.error()).message);
    if (skipped) note_flaw(file, skipped->message);
    return parsed;
  }

  // Sessions are never resumed, so that every connection shows a certificate that is good now.
  Result<void> configure() {
    context_.reset(SSL_CTX_new(TLS_method()));
    SSL_CTX* const context = context_.get();
    if (context == nullptr || SSL_CTX_set_min_proto_version(context, TLS1_3_VERSION) != 1 ||
        SSL_CTX_set_ciphersuites(context,
                                 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256") != 1)
      return fail(ErrorCode::io, "OpenSSL cannot set up TLS 1.3: " + last_error());
    if (SSL_CTX_get_security_level(context) < security_level) SSL_CTX_set_security_level(context, security_level);
    SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA | SSL_OP_NO_TICKET);
    SSL_CTX_set_num_tickets(context, 0);
    SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
    SSL_CTX_set_max_cert_list(context, max_chain_bytes);
    SSL_CTX_set_verify_depth(context, longest_chain);
    // A company may want to trust only one of its intermediate authorities.
    X509_STORE_set_flags(SSL_CTX_get_cert_store(context), X509_V_FLAG_PARTIAL_CHAIN);
    X509_STORE_set_get_issuer(SSL_CTX_get_cert_store(context), find_best_issuer);
    return {};
  }

  Result<void> load_authorities() {
    constexpr std::size_t most_announced = 16;  // their names let a browser choose its certificate
    KEEL_ASSIGN(const auto all, read(files_.authorities, parse_certificates));
    // A holder's own name would make a browser think that its certificate does not fit.
    const bool announces = all.size() <= most_announced &&
                           std::ranges::all_of(all, [](const auto& each) { return X509_check_ca(each.get()) != 0; });
    for (const auto& each : all) {
      if (X509_STORE_add_cert(SSL_CTX_get_cert_store(context_.get()), each.get()) != 1)
        return bad_file(files_.authorities, last_error());
      if (announces) SSL_CTX_add_client_CA(context_.get(), each.get());
      if (X509_check_trust(each.get(), X509_TRUST_SSL_CLIENT, 0) != X509_TRUST_REJECTED)
        authorities_.push_back(describe(each.get()));
    }
    return {};
  }

  Result<void> load_own() {
    KEEL_ASSIGN(const auto chain, read(files_.certificate, parse_certificates));
    KEEL_ASSIGN(const auto key, read(files_.key, parse_key));
    if (X509_check_private_key(chain.front().get(), key.get()) != 1)
      return bad_file(files_.key, "this is not the key of " + excerpt(files_.certificate.path));
    // RFC 8446, section 4.4.2.2. OpenSSL does not insist, but other clients do.
    if ((X509_get_key_usage(chain.front().get()) & KU_DIGITAL_SIGNATURE) == 0)
      note_flaw(files_.certificate, "TLS 1.3 needs the key usage digitalSignature: issue a certificate with it");
    bool is_good = SSL_CTX_use_certificate(context_.get(), chain.front().get()) == 1 &&
                   SSL_CTX_use_PrivateKey(context_.get(), key.get()) == 1;
    for (const auto& each : std::span(chain).subspan(1))
      is_good = is_good && SSL_CTX_add1_chain_cert(context_.get(), each.get()) == 1;
    if (!is_good)
      return bad_file(files_.certificate,
                      fmt::format("OpenSSL refuses it ({}): {}", last_error(), usable_certificates));
    return {};
  }

  Result<void> verify(int purpose, WallTime now) {
    STACK_OF(X509)* intermediates = nullptr;
    SSL_CTX_get0_chain_certs(context_.get(), static_cast<void*>(&intermediates));
    const Owned<X509_STORE_CTX> check(X509_STORE_CTX_new());
    if (X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context_.get()),
                            SSL_CTX_get0_certificate(context_.get()), intermediates) != 1)
      return bad_file(files_.certificate, last_error());
    X509_STORE_CTX_set_purpose(check.get(), purpose);
    X509_STORE_CTX_set_time(check.get(), 0, std::chrono::floor<std::chrono::seconds>(now).time_since_epoch().count());
    X509_VERIFY_PARAM_set_auth_level(X509_STORE_CTX_get0_param(check.get()), security_level);
    X509_STORE_CTX_set_app_data(check.get(), &now);
    X509_STORE_CTX_set_verify_cb(check.get(), verify_own);
    if (X509_verify_cert(check.get()) != 1)
      return bad_file(files_.certificate, "the certificate " + why_refused(check.get(), now));
    own_ = describe(check.get());
    verification_ = {.anchor = describe(anchor_of(check.get())), .valid_from = own_->valid_from, .made_at = now};
    STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check.get());
    for (int i = 1; i < sk_X509_num(chain); ++i)
      verification_.valid_from = std::max(verification_.valid_from, describe(sk_X509_value(chain, i)).valid_from);
    return {};
  }

  // Both sides show the certificate and sign with its key, so one handshake tries both directions.
  [[nodiscard]] Result<void> try_handshake(bool serves, WallTime now) const {
    const auto tried = run_handshake_in_memory(*begin({.now = now, .expects_client = !serves}),
                                               *begin({.is_server = true, .needs_certificate = true, .now = now}));
    if (tried) return {};
    return bad_file(
        files_.certificate,
        fmt::format("a TLS 1.3 handshake fails with this certificate and its {} key ({}): {}",
                    key_kind(SSL_CTX_get0_privatekey(context_.get())), tried.error().message, usable_certificates));
  }

  const Files files_;
  std::vector<std::string> flaws_;
  Owned<SSL_CTX> context_;
  std::optional<net::Certificate> own_;
  Verification verification_;
  std::vector<net::Certificate> authorities_;
  IdentityMap identities_;
};

}  // namespace

SSL_CTX* native_handle(const Context& context) { return dynamic_cast<const OpensslContext&>(context).handle(); }

Result<void> check_available() { return {}; }

Result<std::shared_ptr<const Context>> Context::make(Files files, bool serves, WallTime now) {
  use_openssl();
  auto context = std::make_shared<OpensslContext>(std::move(files));
  const auto loaded = context->load(serves, now);
  use_openssl();  // the program may use OpenSSL too, and must not find errors of ours
  if (loaded) return context;
  if (context->flaws().empty()) return std::unexpected(loaded.error());
  return fail(loaded.error().code, context->flaws().front() + "; " + loaded.error().message);  // the likely cause
}

}  // namespace keel::tls
