#include "runtime/tls/authority.hpp"

#include <openssl/pem.h>
#include <openssl/rand.h>

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "runtime/net/address.hpp"
#include "runtime/tls/openssl/x509.hpp"

namespace keel::tls {
namespace {

struct Signer {
  Owned<X509> certificate;
  Owned<EVP_PKEY> key;
};

Result<Signer> signer_in(const KeyPair& bundle) {
  auto all = parse_certificates(bundle.certificate);
  if (!all) return fail(ErrorCode::invalid, "the authority's certificate: " + all.error().message);
  auto key = parse_key(bundle.key);
  if (!key) return fail(ErrorCode::invalid, "the authority's key: " + key.error().message);
  // An authority may have been renewed with the same key.
  std::ranges::sort(*all, std::greater(), [](const auto& each) { return describe(each.get()).expires; });
  for (Owned<X509>& each : *all) {
    if (X509_check_private_key(each.get(), key->get()) == 1) return Signer{std::move(each), std::move(*key)};
  }
  return fail(ErrorCode::invalid, "the authority's key fits none of its certificates");
}

std::string pem_of(X509* certificate) {
  const Owned<BIO> memory(BIO_new(BIO_s_mem()));
  PEM_write_bio_X509(memory.get(), certificate);
  return text_in(memory.get());
}

std::time_t seconds_of(WallTime time) {
  return std::chrono::floor<std::chrono::seconds>(time).time_since_epoch().count();
}

// Builds a certificate and its key step by step. If any step has failed, `sign` returns an error.
class Draft {
 public:
  // Without a signer the certificate is self-signed.
  Draft(const Signer* signer, WallTime now, WallTime expires) : signer_(signer) {
    std::array<unsigned char, 16> serial{};
    need(key_ != nullptr && certificate_ != nullptr && RAND_bytes(serial.data(), serial.size()) == 1);
    if (!is_good_) return;
    serial[0] = static_cast<unsigned char>((serial[0] & 0x3f) | 0x40);  // positive, and without a leading zero
    tag_ = hex_text(std::span(serial).last(4));
    X509* const made = certificate_.get();
    need(X509_set_version(made, X509_VERSION_3) == 1 && X509_set_pubkey(made, key_.get()) == 1 &&
         ASN1_STRING_set(X509_get_serialNumber(made), serial.data(), serial.size()) == 1 &&
         ASN1_TIME_set(X509_getm_notBefore(made), seconds_of(now - backdating)) != nullptr &&
         ASN1_TIME_set(X509_getm_notAfter(made), seconds_of(expires)) != nullptr);
    extend(NID_subject_key_identifier, "hash");
    if (signer != nullptr) extend(NID_authority_key_identifier, "keyid,issuer");
    extend(NID_netscape_comment, fmt::format("{}{}", issued_comment, now.time_since_epoch().count()));
  }

  // Tells two authorities of one cluster apart.
  [[nodiscard]] const std::string& tag() const { return tag_; }

  void extend(int kind, const std::string& value) {
    if (!is_good_) return;
    X509V3_CTX context{};
    X509V3_set_ctx(&context, issuer(), certificate_.get(), nullptr, nullptr, 0);
    const Owned<X509_EXTENSION> extension(X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
    need(extension != nullptr && X509_add_ext(certificate_.get(), extension.get(), -1) == 1);
  }

  void add_name(int kind, const std::string& value) {
    GENERAL_NAME* const name = a2i_GENERAL_NAME(nullptr, nullptr, nullptr, kind, value.c_str(), 0);
    need(name != nullptr && sk_GENERAL_NAME_push(names_.get(), name) > 0);
  }

  Result<KeyPair> sign(const std::string& common_name) {
    X509* const made = certificate_.get();
    X509_NAME* const subject = X509_NAME_new();
    const Owned<BIO> key(BIO_new(BIO_s_mem()));
    need(is_good_ &&
         X509_NAME_add_entry_by_NID(subject, NID_commonName, MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(common_name.c_str()), -1, -1, 0) == 1 &&
         X509_set_subject_name(made, subject) == 1 &&
         X509_set_issuer_name(made, X509_get_subject_name(issuer())) == 1 &&
         X509_add1_ext_i2d(made, NID_subject_alt_name, names_.get(), 0, X509V3_ADD_DEFAULT) == 1 &&
         X509_sign(made, signing_key(), digest()) > 0 &&
         PEM_write_bio_PrivateKey(key.get(), key_.get(), nullptr, nullptr, 0, nullptr, nullptr) == 1);
    X509_NAME_free(subject);
    if (!is_good_) return fail(ErrorCode::invalid, "OpenSSL cannot make this certificate: " + last_error());
    return KeyPair{pem_of(made), text_in(key.get())};
  }

 private:
  void need(bool holds) { is_good_ = is_good_ && holds; }
  [[nodiscard]] X509* issuer() const { return signer_ == nullptr ? certificate_.get() : signer_->certificate.get(); }
  [[nodiscard]] EVP_PKEY* signing_key() const { return signer_ == nullptr ? key_.get() : signer_->key.get(); }
  // Returns null for Edwards curves, which have a built-in digest.
  [[nodiscard]] const EVP_MD* digest() const {
    return EVP_PKEY_is_a(signing_key(), "ED25519") == 1 || EVP_PKEY_is_a(signing_key(), "ED448") == 1 ? nullptr
                                                                                                      : EVP_sha256();
  }

  const Signer* signer_;
  const Owned<EVP_PKEY> key_{EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256")};
  const Owned<X509> certificate_{X509_new()};
  const Owned<GENERAL_NAMES> names_{GENERAL_NAMES_new()};
  std::string tag_;
  bool is_good_ = true;
};

bool is_host_name(std::string_view host) {
  if (host.starts_with("*.")) host.remove_prefix(2);
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '.' ||
           c == '_';
  };
  return !host.empty() && host.size() <= 253 && std::ranges::all_of(host, is_allowed) && !host.starts_with('.') &&
         !host.contains("..") && host.find_first_not_of("0123456789.") != std::string_view::npos;
}

}  // namespace

Result<KeyPair> make_authority(const std::string& cluster, Validity validity) {
  use_openssl();
  Draft draft(nullptr, validity.now, validity.now + validity.lifetime);
  draft.extend(NID_basic_constraints, "critical,CA:TRUE,pathlen:0");
  draft.extend(NID_key_usage, "critical,keyCertSign,cRLSign");
  draft.add_name(GEN_URI, uris_of({.cluster = cluster}).front());
  return draft.sign("Keel authority " + draft.tag());
}

Result<KeyPair> issue(const KeyPair& authority, const Identity& identity, const std::vector<std::string>& hosts,
                      Validity validity) {
  KEEL_ASSIGN(const auto signer, signer_in(authority));
  use_openssl();
  if (X509_check_ca(signer.certificate.get()) == 0)
    return fail(ErrorCode::invalid, "the authority's certificate is not that of an authority");
  const WallTime last = describe(signer.certificate.get()).expires;
  if (last <= validity.now)
    return fail(ErrorCode::invalid, fmt::format("the authority expired at {}: make a new one", time_text(last)));
  const bool is_node = identity.node != nobody;
  Draft draft(&signer, validity.now, std::min<WallTime>(validity.now + validity.lifetime, last));
  draft.extend(NID_basic_constraints, "critical,CA:FALSE");
  draft.extend(NID_key_usage, "critical,digitalSignature");
  draft.extend(NID_ext_key_usage, is_node ? "serverAuth,clientAuth" : "clientAuth");
  for (const std::string& uri : uris_of(identity))
    draft.add_name(GEN_URI, uri);
  for (const std::string& host : is_node ? hosts : std::vector<std::string>()) {
    const bool is_numeric = net::Address{host}.is_numeric();
    if (!is_numeric && !is_host_name(host))
      return fail(ErrorCode::invalid,
                  fmt::format("invalid host '{}': expected a name or an IP address", excerpt(host)));
    draft.add_name(is_numeric ? GEN_IPADD : GEN_DNS, host);
  }
  return draft.sign(is_node ? identity.text() : identity.user);
}

Result<std::vector<net::Certificate>> read_certificates(std::string_view text) {
  KEEL_ASSIGN(const auto all, parse_certificates(text));
  std::vector<net::Certificate> described;
  described.reserve(all.size());
  for (const auto& each : all)
    described.push_back(describe(each.get()));
  return described;
}

Result<std::string> certificate_for_key(const KeyPair& bundle) {
  KEEL_ASSIGN(const auto signer, signer_in(bundle));
  return pem_of(signer.certificate.get());
}

}  // namespace keel::tls
