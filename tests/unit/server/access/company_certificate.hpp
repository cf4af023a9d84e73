// Certificates that other authorities make, and Keel's own does not.
#pragma once

#include <openssl/pem.h>

#include <map>

#include <gtest/gtest.h>

#include "certificates.hpp"
#include "core/base/words.hpp"
#include "runtime/tls/openssl/x509.hpp"

namespace keel::test {

class CompanyCertificate {
 public:
  struct Order {
    std::string subject = "CN=holder";           // with '/' between its parts; a '+' before a part joins it to the last
    const CompanyCertificate* issuer = nullptr;  // null: it signs itself
    std::string names = {};                      // empty: an authority
    std::chrono::seconds begins = -std::chrono::hours(1);
    std::chrono::seconds ends = Authority::year;
    std::string curve = "P-256";
    const CompanyCertificate* with_key_of = nullptr;
    std::map<int, std::string> extensions = {};
  };

  CompanyCertificate(Order order, WallTime now)
      : key_(order.with_key_of != nullptr ? EVP_PKEY_dup(order.with_key_of->key_.get())
                                          : EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", order.curve.c_str())) {
    X509* const made = certificate_.get();
    const CompanyCertificate& issuer = order.issuer != nullptr ? *order.issuer : *this;
    const auto seconds = std::chrono::floor<std::chrono::seconds>(now).time_since_epoch();
    X509_set_version(made, X509_VERSION_3);
    X509_set_pubkey(made, key_.get());
    ASN1_TIME_set(X509_getm_notBefore(made), (seconds + order.begins).count());
    ASN1_TIME_set(X509_getm_notAfter(made), (seconds + order.ends).count());
    set_subject(order.subject);
    X509_set_issuer_name(made, X509_get_subject_name(issuer.certificate_.get()));
    order.extensions[NID_basic_constraints] = order.names.empty() ? "CA:TRUE" : "CA:FALSE";
    if (!order.names.empty()) order.extensions[NID_subject_alt_name] = order.names;
    for (const auto& [kind, value] : order.extensions) {
      const tls::Owned<X509_EXTENSION> extension(X509V3_EXT_conf_nid(nullptr, nullptr, kind, value.c_str()));
      EXPECT_EQ(X509_add_ext(made, extension.get(), -1), 1);
    }
    EXPECT_GT(X509_sign(made, issuer.key_.get(), EVP_sha256()), 0);
  }

  [[nodiscard]] std::string pem() const {
    return written([&](BIO* out) { PEM_write_bio_X509(out, certificate_.get()); });
  }
  // A TRUSTED CERTIFICATE that allows or forbids clients.
  [[nodiscard]] std::string pem_for_clients(bool is_trusted) const {
    const tls::Owned<X509> copy(X509_dup(certificate_.get()));
    (is_trusted ? X509_add1_trust_object : X509_add1_reject_object)(copy.get(), OBJ_nid2obj(NID_client_auth));
    return written([&](BIO* out) { PEM_write_bio_X509_AUX(out, copy.get()); });
  }
  [[nodiscard]] std::string key() const {
    return written([&](BIO* out) { PEM_write_bio_PrivateKey(out, key_.get(), nullptr, nullptr, 0, nullptr, nullptr); });
  }
  // `stem` is without .crt and .key.
  void put(const std::filesystem::path& stem, const std::string& chain = {}) const {
    replace_file(stem.string() + ".key", key());
    replace_file(stem.string() + ".crt", pem() + chain);
  }

 private:
  template <class Write>
  static std::string written(Write write) {
    const tls::Owned<BIO> memory(BIO_new(BIO_s_mem()));
    write(memory.get());
    return tls::text_in(memory.get());
  }

  void set_subject(std::string_view parts) {
    X509_NAME* const subject = X509_NAME_new();
    for (std::string_view part : typed::items_of(parts, "/")) {
      const bool joins = part.starts_with('+');
      const std::string field(take_item(part, '=').substr(joins ? 1 : 0));
      X509_NAME_add_entry_by_txt(subject, field.c_str(), MBSTRING_UTF8,
                                 reinterpret_cast<const unsigned char*>(part.data()), static_cast<int>(part.size()), -1,
                                 joins ? -1 : 0);
    }
    X509_set_subject_name(certificate_.get(), subject);
    X509_NAME_free(subject);
  }

  tls::Owned<EVP_PKEY> key_;
  tls::Owned<X509> certificate_{X509_new()};
};

}  // namespace keel::test
