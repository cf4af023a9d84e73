#include "runtime/tls/openssl/x509.hpp"

#include <openssl/err.h>
#include <openssl/pem.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <ctime>
#include <tuple>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "core/base/text.hpp"
#include "core/base/try.hpp"
#include "runtime/tls/file_text.hpp"

namespace keel::tls {
namespace {

constexpr std::size_t max_names = 64;
constexpr std::size_t longest_name = 1024;

std::span<const unsigned char> bytes_in(const ASN1_STRING* text) {
  return {ASN1_STRING_get0_data(text), static_cast<std::size_t>(ASN1_STRING_length(text))};
}

std::string text_in(const ASN1_STRING* text) {
  const auto bytes = bytes_in(text);
  return {bytes.begin(), bytes.end()};
}

Owned<BIO> reader_of(const std::string& text) {
  return Owned<BIO>(BIO_new_mem_buf(text.data(), static_cast<int>(text.size())));
}

// Without this callback, OpenSSL would ask for a passphrase on the terminal.
int no_passphrase(char*, int, int, void*) { return -1; }

WallTime time_in(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? WallTime(std::chrono::seconds(::timegm(&parts))) : WallTime();
}

std::string name_text(const X509_NAME* name) {
  const Owned<BIO> memory(BIO_new(BIO_s_mem()));
  X509_NAME_print_ex(memory.get(), name, 0, XN_FLAG_RFC2253 & ~ASN1_STRFLGS_ESC_MSB);
  return excerpt(tls::text_in(memory.get()));
}

std::string address_text(std::span<const unsigned char> bytes) {
  if (bytes.size() == 4) return fmt::format("{}", fmt::join(bytes, "."));
  std::string text;
  for (std::size_t i = 0; i + 1 < bytes.size(); i += 2)
    text += fmt::format("{}{:x}", i == 0 ? "" : ":", bytes[i] << 8 | bytes[i + 1]);
  return text;
}

// Returns the most specific common name, which is the last: "DC=com, DC=example, CN=Users, CN=Alice". Some tools write
// the subject backwards, with the organization after the names. Null if there is none, or if two share that place.
const X509_NAME_ENTRY* common_name_in(const X509_NAME* subject) {
  std::vector<const X509_NAME_ENTRY*> names;
  std::optional<bool> is_backwards;
  for (int i = 0; i < X509_NAME_entry_count(subject); ++i) {
    const X509_NAME_ENTRY* const entry = X509_NAME_get_entry(subject, i);
    const int kind = OBJ_obj2nid(X509_NAME_ENTRY_get_object(entry));
    if (kind == NID_commonName) names.push_back(entry);
    const bool is_organization = kind == NID_domainComponent || kind == NID_countryName ||
                                 kind == NID_organizationName || kind == NID_organizationalUnitName;
    if (is_organization && !is_backwards.has_value()) is_backwards = !names.empty();
  }
  if (!is_backwards.value_or(false)) std::ranges::reverse(names);
  const bool is_ambiguous = names.size() > 1 && X509_NAME_ENTRY_set(names[0]) == X509_NAME_ENTRY_set(names[1]);
  return names.empty() || is_ambiguous ? nullptr : names.front();
}

std::vector<std::string> names_in(X509* certificate) {
  std::vector<std::string> names;
  const auto add = [&](std::string_view kind, const std::string& name) {
    if (names.size() < max_names && name.size() <= longest_name) names.push_back(std::string(kind) + name);
  };
  const Owned<GENERAL_NAMES> all(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  // URIs come first, so that no number of hosts hides one.
  for (const int kind : {GEN_URI, GEN_EMAIL, GEN_DNS, GEN_IPADD}) {
    for (int i = 0; i < sk_GENERAL_NAME_num(all.get()); ++i) {
      int type = 0;
      const auto* value =
          static_cast<const ASN1_STRING*>(GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(all.get(), i), &type));
      if (type != kind) continue;
      if (type == GEN_IPADD) add("ip:", address_text(bytes_in(value)));
      if (type != GEN_IPADD) add(type == GEN_URI ? "uri:" : type == GEN_DNS ? "dns:" : "email:", text_in(value));
    }
  }
  const X509_NAME_ENTRY* const common_name = common_name_in(X509_get_subject_name(certificate));
  unsigned char* utf8 = nullptr;
  const int size = common_name == nullptr ? -1 : ASN1_STRING_to_UTF8(&utf8, X509_NAME_ENTRY_get_data(common_name));
  if (size > 0) add("cn:", std::string(utf8, utf8 + size));
  OPENSSL_free(utf8);
  return names;
}

std::optional<WallTime> noted_time_of_issue(X509* certificate) {
  auto* comment = static_cast<ASN1_IA5STRING*>(X509_get_ext_d2i(certificate, NID_netscape_comment, nullptr, nullptr));
  const std::string text = comment == nullptr ? "" : text_in(comment);
  ASN1_IA5STRING_free(comment);
  if (!text.starts_with(issued_comment)) return std::nullopt;
  WallTime::rep count = 0;
  if (std::from_chars(text.data() + issued_comment.size(), text.data() + text.size(), count).ec != std::errc())
    return std::nullopt;
  return WallTime(WallTime::duration(count));
}

std::string key_digest(X509* certificate) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned size = 0;
  X509_pubkey_digest(certificate, EVP_sha256(), digest.data(), &size);
  return hex_text(std::span(digest).first(size));
}

std::string hosts_text(const net::Certificate& certificate) {
  std::vector<std::string_view> hosts;
  for (const std::string_view name : certificate.names) {
    if (name.starts_with("dns:") || name.starts_with("ip:")) hosts.push_back(name.substr(name.find(':') + 1));
  }
  return hosts.empty() ? "no host" : excerpt(fmt::format("{}", fmt::join(hosts, ", ")));
}

// Tools put keys, parameters and requests beside a certificate. Such blocks say nothing about whom to trust.
bool accompanies_certificate(const PemBlock& block) {
  return block.is_private_key() || block.label.ends_with("PARAMETERS") || block.label.ends_with("REQUEST");
}

Result<Owned<X509>> certificate_in(const PemBlock& block) {
  if (!block.is_certificate()) {
    const std::string_view advice = block.label == "X509 CRL" ? "remove it, and use 'keelctl cert revoke'"
                                    : block.label == "PKCS7"  ? "convert it with 'openssl pkcs7 -print_certs'"
                                                              : "remove it";
    return fail(ErrorCode::invalid, fmt::format("line {}: expected a certificate, not a block of type {}: {}",
                                                block.line, block.label, advice));
  }
  const std::string text = block.text();
  Owned<X509> certificate(PEM_read_bio_X509_AUX(reader_of(text).get(), nullptr, no_passphrase, nullptr));
  if (certificate != nullptr) return certificate;
  return fail(ErrorCode::invalid, fmt::format("line {}: this certificate is damaged or cut off ({}): copy it again",
                                              block.line, last_error()));
}

}  // namespace

// OpenSSL's handler at exit would free what a global Replica still uses.
void use_openssl() {
  OPENSSL_init_ssl(OPENSSL_INIT_NO_ATEXIT, nullptr);
  ERR_clear_error();
}

std::string last_error() {
  const char* const reason = ERR_reason_error_string(ERR_peek_last_error());
  ERR_clear_error();
  return reason == nullptr ? "unknown error" : reason;
}

std::string hex_text(std::span<const unsigned char> bytes) { return fmt::format("{:02x}", fmt::join(bytes, "")); }

std::string text_in(BIO* memory) {
  char* data = nullptr;
  const long size = BIO_get_mem_data(memory, &data);
  return size > 0 ? std::string(data, static_cast<std::size_t>(size)) : std::string();
}

Result<std::vector<Owned<X509>>> parse_certificates(std::string_view pem, Flaw* skipped) {
  use_openssl();
  KEEL_ASSIGN(const auto blocks, pem_blocks(pem, skipped));
  std::vector<Owned<X509>> all;
  for (const PemBlock& block : blocks) {
    if (accompanies_certificate(block)) continue;
    if (skipped != nullptr && !block.is_certificate() && !may_restrict_trust(block.label)) {
      if (!*skipped) *skipped = certificate_in(block).error();
      continue;
    }
    KEEL_ASSIGN(auto next, certificate_in(block));
    all.push_back(std::move(next));
  }
  if (all.empty()) return fail(ErrorCode::invalid, "no certificate: expected PEM, with -----BEGIN CERTIFICATE-----");
  return all;
}

Result<Owned<EVP_PKEY>> parse_key(std::string_view pem, Flaw* skipped) {
  use_openssl();
  KEEL_ASSIGN(const auto blocks, pem_blocks(pem, skipped));
  const auto block = std::ranges::find_if(blocks, &PemBlock::is_private_key);
  if (block == blocks.end())
    return fail(ErrorCode::invalid, "no private key: expected PEM, with -----BEGIN PRIVATE KEY-----");
  const std::string text = block->text();
  Owned<EVP_PKEY> key(PEM_read_bio_PrivateKey(reader_of(text).get(), nullptr, no_passphrase, nullptr));
  ERR_clear_error();
  if (key != nullptr) return key;
  return fail(ErrorCode::invalid,
              text.contains("ENCRYPTED")
                  ? "the key has a passphrase: remove it with 'openssl pkey'"
                  : "the key is damaged, or in a form that OpenSSL cannot read: check it with 'openssl pkey'");
}

net::Certificate describe(X509* certificate) {
  const WallTime from = time_in(X509_get0_notBefore(certificate));
  return {.names = names_in(certificate),
          .subject = name_text(X509_get_subject_name(certificate)),
          .issuer = name_text(X509_get_issuer_name(certificate)),
          .key = key_digest(certificate),
          .authority = {},
          .issued = noted_time_of_issue(certificate).value_or(from),
          .valid_from = from,
          .expires = time_in(X509_get0_notAfter(certificate))};
}

// The chain may continue after the anchor: OpenSSL keeps the intermediate authorities of a certificate that is itself
// trusted.
X509* anchor_of(X509_STORE_CTX* check) {
  STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check);
  return sk_X509_value(chain, std::min(X509_STORE_CTX_get_num_untrusted(check), sk_X509_num(chain) - 1));
}

net::Certificate describe(X509_STORE_CTX* check) {
  STACK_OF(X509)* const chain = X509_STORE_CTX_get0_chain(check);
  net::Certificate first = describe(sk_X509_value(chain, 0));
  for (int i = 1; i < sk_X509_num(chain); ++i)
    first.expires = std::min(first.expires, time_in(X509_get0_notAfter(sk_X509_value(chain, i))));
  first.authority = key_digest(anchor_of(check));
  return first;
}

int find_best_issuer(X509** issuer, X509_STORE_CTX* check, CallbackCertificate* certificate) {
  const int found = X509_STORE_CTX_get1_issuer(issuer, check, certificate);
  if (found != 1) return found;
  const WallTime now{std::chrono::seconds(X509_VERIFY_PARAM_get_time(X509_STORE_CTX_get0_param(check)))};
  const auto rank = [&](X509* candidate) {
    // A self-signed certificate is vouched for only by itself.
    const bool is_itself = X509_cmp(candidate, certificate) == 0;
    const bool has_signed = X509_verify(certificate, X509_get0_pubkey(candidate)) == 1;
    const WallTime expires = time_in(X509_get0_notAfter(candidate));
    return std::tuple(is_itself, has_signed, time_in(X509_get0_notBefore(candidate)) <= now && now < expires, expires);
  };
  ERR_set_mark();
  STACK_OF(X509)* const namesakes = X509_STORE_CTX_get1_certs(check, X509_get_issuer_name(certificate));
  for (int i = 0; i < sk_X509_num(namesakes); ++i) {
    X509* const other = sk_X509_value(namesakes, i);
    if (other == *issuer || X509_STORE_CTX_get_check_issued(check)(check, certificate, other) != 1) continue;
    if (rank(other) > rank(*issuer) && X509_up_ref(other) == 1) X509_free(std::exchange(*issuer, other));
  }
  sk_X509_pop_free(namesakes, X509_free);
  ERR_pop_to_mark();
  return 1;
}

bool is_tolerable(X509_STORE_CTX* check, WallTime now) {
  return X509_STORE_CTX_get_error(check) == X509_V_ERR_CERT_NOT_YET_VALID &&
         time_in(X509_get0_notBefore(X509_STORE_CTX_get_current_cert(check))) <= now + clock_tolerance;
}

std::string why_refused(X509_STORE_CTX* check, WallTime now) {
  const int error = X509_STORE_CTX_get_error(check);
  const net::Certificate first = describe(X509_STORE_CTX_get0_cert(check));
  X509* const current = X509_STORE_CTX_get_current_cert(check);
  const net::Certificate faulty = current == nullptr ? first : describe(current);
  const std::string who =
      fmt::format("'{}' {}", first.subject, faulty.key == first.key ? "" : "has an authority that ");
  switch (error) {
    case X509_V_ERR_CERT_HAS_EXPIRED:
      return fmt::format("{}expired at {}: issue a new one", who, time_text(faulty.expires));
    case X509_V_ERR_CERT_NOT_YET_VALID:
      return fmt::format("{}is not yet valid: only from {}, and this clock says {}", who, time_text(faulty.valid_from),
                         time_text(now));
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT:
    case X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY:
    case X509_V_ERR_UNABLE_TO_VERIFY_LEAF_SIGNATURE:
    case X509_V_ERR_DEPTH_ZERO_SELF_SIGNED_CERT:
    case X509_V_ERR_SELF_SIGNED_CERT_IN_CHAIN:
    case X509_V_ERR_CERT_SIGNATURE_FAILURE:
      return fmt::format("'{}' is from the wrong authority: '{}' is not in ca.crt", first.subject, faulty.issuer);
    case X509_V_ERR_HOSTNAME_MISMATCH:
    case X509_V_ERR_IP_ADDRESS_MISMATCH:
      return fmt::format("{}is for {}, not for this host: use one of these, or issue it with this host", who,
                         hosts_text(first));
    case X509_V_ERR_INVALID_PURPOSE:
      return who +
             "is not meant for this use: a node needs the key usages serverAuth and clientAuth, a user clientAuth";
    case X509_V_ERR_CERT_REJECTED: return who + "is excluded from this use by its trust settings in ca.crt";
    default: return fmt::format("{}is not acceptable: {}", who, X509_verify_cert_error_string(error));
  }
}

}  // namespace keel::tls
