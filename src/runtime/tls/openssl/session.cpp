#include <openssl/err.h>

#include <algorithm>
#include <cstring>
#include <utility>

#include <fmt/format.h>

#include "runtime/net/stream.hpp"
#include "runtime/tls/openssl/x509.hpp"

namespace keel::tls {
namespace {

// What OpenSSL reads and writes during one call. Unlike its memory BIOs, this keeps nothing while a connection is idle.
struct Pipes {
  ByteView* in = nullptr;
  std::vector<std::byte>* out = nullptr;
};

int read_pipe(BIO* bio, char* into, std::size_t size, std::size_t* done) {
  ByteView* const in = static_cast<Pipes*>(BIO_get_data(bio))->in;
  BIO_clear_retry_flags(bio);
  *done = in == nullptr ? 0 : std::min(size, in->size());
  if (*done == 0) {
    BIO_set_retry_read(bio);
    return 0;
  }
  std::memcpy(into, in->data(), *done);
  *in = in->subspan(*done);
  return 1;
}

int write_pipe(BIO* bio, const char* data, std::size_t size, std::size_t* done) {
  std::vector<std::byte>& out = *static_cast<Pipes*>(BIO_get_data(bio))->out;
  const ByteView bytes = std::as_bytes(std::span(data, size));
  out.insert(out.end(), bytes.begin(), bytes.end());
  *done = size;
  return 1;
}

const BIO_METHOD* pipe_method() {
  static const BIO_METHOD* const method = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "keel");
    BIO_meth_set_read_ex(made, read_pipe);
    BIO_meth_set_write_ex(made, write_pipe);
    BIO_meth_set_ctrl(made, [](BIO*, int command, long, void*) -> long { return command == BIO_CTRL_FLUSH ? 1 : 0; });
    return made;
  }();
  return method;
}

// The server name by which a peer asks for an older certificate. No host has it (RFC 6761, section 6.4).
std::string name_of_older(std::size_t number) { return fmt::format("older-{}.keel.invalid", number); }

class OpensslSession final : public Session {
 public:
  OpensslSession(SSL_CTX* context, const net::Certificate* own, const SessionOptions& options)
      : ssl_(SSL_new(context)), now_(options.now), is_server_(options.is_server), older_(options.older) {
    if (own != nullptr) own_ = Own{own->valid_from, own->expires};
    if (ssl_ != nullptr && !configure(options)) ssl_.reset();
  }

  Result<bool> handshake(ByteView& in, std::vector<std::byte>& out) override {
    use_openssl();
    if (ssl_ == nullptr) return fail(ErrorCode::io, "OpenSSL cannot begin a session: no memory, or an invalid host");
    pipes_ = {&in, &out};
    const int result = SSL_do_handshake(ssl_.get());
    if (result != 1) return needs_input(result) ? Result<bool>(false) : failure();
    ERR_clear_error();
    is_established_ = true;
    return true;
  }

  Result<std::size_t> decrypt(ByteView& in, std::span<std::byte> into, std::vector<std::byte>& out) override {
    pipes_ = {&in, &out};
    forget_errors();
    std::size_t size = 0;
    const int result = SSL_read_ex(ssl_.get(), into.data(), into.size(), &size);
    if (result == 1 || needs_input(result)) return size;
    return SSL_get_error(ssl_.get(), result) == SSL_ERROR_ZERO_RETURN ? net::end_of_stream() : failure();
  }

  [[nodiscard]] bool has_decrypted() const override { return SSL_pending(ssl_.get()) > 0; }

  Result<void> encrypt(ByteView plain, std::vector<std::byte>& out) override {
    pipes_ = {nullptr, &out};
    std::size_t size = 0;
    if (SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &size) != 1) return failure();
    return {};
  }

  void end_writing(std::vector<std::byte>& out) override {
    pipes_ = {nullptr, &out};
    if (!has_failed_) SSL_shutdown(ssl_.get());
    forget_errors();
  }

  [[nodiscard]] std::shared_ptr<const net::Certificate> certificate() const override {
    return is_established_ ? certificate_ : nullptr;
  }

 private:
  struct Own {
    WallTime valid_from;
    WallTime expires;
  };

  bool configure(const SessionOptions& options) {
    SSL* const ssl = ssl_.get();
    BIO* const bio = BIO_new(pipe_method());
    if (bio == nullptr) return false;
    BIO_set_data(bio, &pipes_);
    BIO_set_init(bio, 1);
    SSL_set_bio(ssl, bio, bio);
    SSL_set_app_data(ssl, this);
    if (!choose_certificates(options)) return false;
    if (!options.is_busy) SSL_set_mode(ssl, SSL_MODE_RELEASE_BUFFERS);
    SSL_set_verify(ssl, SSL_VERIFY_PEER | (options.needs_certificate ? SSL_VERIFY_FAIL_IF_NO_PEER_CERT : 0), verify);
    if (options.expects_client) {
      SSL_set_purpose(ssl, X509_PURPOSE_SSL_CLIENT);
      SSL_set_trust(ssl, X509_TRUST_SSL_CLIENT);
    }
    X509_VERIFY_PARAM* const checks = SSL_get0_param(ssl);
    X509_VERIFY_PARAM_set_time(checks, std::chrono::floor<std::chrono::seconds>(now_).time_since_epoch().count());
    options.is_server ? SSL_set_accept_state(ssl) : SSL_set_connect_state(ssl);
    if (options.host.empty()) return true;
    if (net::Address{options.host}.is_numeric())
      return X509_VERIFY_PARAM_set1_ip_asc(checks, options.host.substr(0, options.host.find('%')).c_str()) == 1;
    std::string name = options.host;
    if (name.ends_with('.')) name.pop_back();
    X509_VERIFY_PARAM_set_hostflags(checks, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS | X509_CHECK_FLAG_NEVER_CHECK_SUBJECT);
    return !name.empty() && X509_VERIFY_PARAM_set1_host(checks, name.data(), name.size()) == 1 &&
           SSL_set_tlsext_host_name(ssl, name.c_str()) == 1;
  }

  bool choose_certificates(const SessionOptions& options) {
    if (is_server_ && !older_.empty()) SSL_set_cert_cb(ssl_.get(), show_as_asked, this);
    if (options.asks_for_older > 0) {
      const std::string name = name_of_older(options.asks_for_older);
      if (SSL_set_tlsext_host_name(ssl_.get(), name.c_str()) != 1) return false;
    }
    return options.shows_older == 0 || options.shows_older > older_.size() || show(*older_[options.shows_older - 1]);
  }

  static int show_as_asked(SSL* ssl, void* self) {
    auto& session = *static_cast<OpensslSession*>(self);
    const char* const asked = SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    for (std::size_t i = 0; asked != nullptr && i < session.older_.size(); ++i) {
      if (asked == name_of_older(i + 1)) return session.show(*session.older_[i]) ? 1 : 0;
    }
    return 1;
  }

  bool show(const Context& keys) {
    SSL_CTX* const from = native_handle(keys);
    STACK_OF(X509)* chain = nullptr;
    SSL_CTX_get0_chain_certs(from, static_cast<void*>(&chain));
    own_ = Own{keys.own()->valid_from, keys.own()->expires};
    SSL_certs_clear(ssl_.get());  // OpenSSL keeps one certificate for each type of key
    return SSL_use_cert_and_key(ssl_.get(), SSL_CTX_get0_certificate(from), SSL_CTX_get0_privatekey(from), chain, 1) ==
           1;
  }

  static int verify(int is_good, X509_STORE_CTX* check) {
    const auto* ssl = static_cast<SSL*>(X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx()));
    auto& session = *static_cast<OpensslSession*>(SSL_get_app_data(ssl));
    if (is_good == 1 && X509_STORE_CTX_get_error_depth(check) == 0)
      session.certificate_ = std::make_shared<const net::Certificate>(describe(check));
    if (is_good == 1) return 1;
    if (is_tolerable(check, session.now_)) {
      X509_STORE_CTX_set_error(check, X509_V_OK);
      return 1;
    }
    session.refusal_ = "its certificate " + why_refused(check, session.now_);
    return 0;
  }

  // SSL_get_error would take an error that the program has left on this thread for ours. Looking is cheaper than
  // clearing.
  static void forget_errors() {
    if (ERR_peek_error() != 0) ERR_clear_error();
  }

  [[nodiscard]] bool needs_input(int result) const { return SSL_get_error(ssl_.get(), result) == SSL_ERROR_WANT_READ; }

  std::unexpected<Error> failure() {
    has_failed_ = true;
    const int reason = ERR_GET_REASON(ERR_peek_last_error());
    const std::string text = last_error();
    std::string why = refusal_.empty() ? explain(reason) : refusal_;
    if (why.empty()) return fail(ErrorCode::io, "TLS failed: " + text);
    return fail(ErrorCode::denied, std::move(why));
  }

  // An alert carries only a number.
  [[nodiscard]] std::string explain(int reason) const {
    const std::string refuses = fmt::format("it refuses this {}'s certificate", is_server_ ? "node" : "side");
    const Own own = own_.value_or(Own());
    switch (reason) {
      case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED:
        return fmt::format("{} as expired: it is valid until {}", refuses, time_text(own.expires));
      case SSL_R_TLSV1_ALERT_DECRYPT_ERROR:  // a bad signature: the other side knows another authority of the same name
      case SSL_R_TLSV1_ALERT_UNKNOWN_CA: return refuses + ": wrong authority; both sides need the same ca.crt";
      case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
      case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
        return fmt::format("{}: it is not yet valid there (only from {}){}", refuses, time_text(own.valid_from),
                           is_server_ ? ", or lacks the host that was dialled, or is not trusted" : ", or is too weak");
      case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE: return refuses + ": it is not meant for this use";
      case SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED: return "it requires a node's certificate: this is a port for peers";
      case SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE: return "it has shown no certificate";
      case SSL_R_UNSUPPORTED_PROTOCOL:
      case SSL_R_TLSV1_ALERT_PROTOCOL_VERSION: return "it does not speak TLS 1.3";
      default: return {};
    }
  }

  Pipes pipes_;
  Owned<SSL> ssl_;  // null if it could not be set up
  const WallTime now_;
  const bool is_server_;
  const std::vector<std::shared_ptr<const Context>> older_;
  std::optional<Own> own_;
  std::string refusal_;  // why the other side's certificate was refused
  bool has_failed_ = false;
  bool is_established_ = false;  // the other side has proved that it has the key of `certificate_`
  std::shared_ptr<const net::Certificate> certificate_;
};

}  // namespace

std::unique_ptr<Session> make_session(SSL_CTX* context, const net::Certificate* own, const SessionOptions& options) {
  return std::make_unique<OpensslSession>(context, own, options);
}

}  // namespace keel::tls
