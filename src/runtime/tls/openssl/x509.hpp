// OpenSSL's objects with owners, and certificates in Keel's terms.
#pragma once

#include <openssl/ssl.h>
#include <openssl/x509v3.h>

#include <memory>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

#include "runtime/tls/context.hpp"
#include "runtime/tls/file_text.hpp"

namespace keel::tls {

struct Free {
  void operator()(BIO* object) const { BIO_free(object); }
  void operator()(EVP_PKEY* object) const { EVP_PKEY_free(object); }
  void operator()(GENERAL_NAMES* object) const { GENERAL_NAMES_free(object); }
  void operator()(SSL* object) const { SSL_free(object); }
  void operator()(SSL_CTX* object) const { SSL_CTX_free(object); }
  void operator()(X509* object) const { X509_free(object); }
  void operator()(X509_EXTENSION* object) const { X509_EXTENSION_free(object); }
  void operator()(X509_STORE_CTX* object) const { X509_STORE_CTX_free(object); }
};
template <class T>
using Owned = std::unique_ptr<T, Free>;

// The comment of a certificate from Keel's authority is this text, followed by milliseconds since 1970.
inline constexpr std::string_view issued_comment = "Keel, issued at ";

// Call this before any other use of OpenSSL. Also clears this thread's errors.
void use_openssl();
// The reason of this thread's last error. Clears them all.
[[nodiscard]] std::string last_error();

[[nodiscard]] std::string hex_text(std::span<const unsigned char> bytes);
[[nodiscard]] std::string text_in(BIO* memory);

// Errors: `invalid`, without the file's name. With `skipped`, stray text and blocks of other types are no error.
[[nodiscard]] Result<std::vector<Owned<X509>>> parse_certificates(std::string_view pem, Flaw* skipped = nullptr);
[[nodiscard]] Result<Owned<EVP_PKEY>> parse_key(std::string_view pem, Flaw* skipped = nullptr);

[[nodiscard]] net::Certificate describe(X509* certificate);
// The certificate that has passed this check.
[[nodiscard]] net::Certificate describe(X509_STORE_CTX* check);
// The trust anchor: the certificate in ca.crt that has made the check pass.
[[nodiscard]] X509* anchor_of(X509_STORE_CTX* check);
// OpenSSL 4 passes constant certificates to callbacks, and OpenSSL 3 does not accept them.
using CallbackCertificate = std::conditional_t<OPENSSL_VERSION_MAJOR >= 4, const X509, X509>;
// For X509_STORE_set_get_issuer. Among authorities of one name, OpenSSL takes the first that is valid, even if it has
// another key or its renewal follows. This takes the one that has signed and stays valid longest.
int find_best_issuer(X509** issuer, X509_STORE_CTX* check, CallbackCertificate* certificate);

// For OpenSSL's verify callback, after a failed check: whether only the clocks differ a little.
[[nodiscard]] bool is_tolerable(X509_STORE_CTX* check, WallTime now);
// Why the check has failed, worded to follow "the certificate ".
[[nodiscard]] std::string why_refused(X509_STORE_CTX* check, WallTime now);

// `own` may be null.
[[nodiscard]] std::unique_ptr<Session> make_session(SSL_CTX* context, const net::Certificate* own,
                                                    const SessionOptions& options);

[[nodiscard]] SSL_CTX* native_handle(const Context& context);

}  // namespace keel::tls
