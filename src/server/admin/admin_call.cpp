#include "server/admin/admin_call.hpp"

#include <utility>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/text.hpp"
#include "core/base/timeout.hpp"
#include "core/base/words.hpp"
#include "runtime/net/connection.hpp"
#include "runtime/transport/tcp/http_preamble.hpp"
#include "server/admin/http_reader.hpp"
#include "server/admin/json_value.hpp"
#include "server/admin/request.hpp"

namespace keel {
namespace {

constexpr std::size_t max_reply_bytes = 16u << 20;
constexpr Duration lookup_pause = std::chrono::milliseconds(5);
constexpr Duration extra_time = std::chrono::seconds(1);

std::string host_and_port(const AdminAddress& admin) {
  return (admin.host.contains(':') ? "[" + admin.host + "]" : admin.host) + ":" + admin.port;
}

std::string request_text(const AdminAddress& admin, std::string_view target, std::optional<std::string_view> change) {
  std::string text =
      fmt::format("{} {} HTTP/1.1\r\nHost: {}\r\n", change ? "POST" : "GET", target, host_and_port(admin));
  const std::string_view token = typed::trimmed(admin.token);
  if (!admin.password.empty()) text += "Authorization: " + basic_authorization(admin.user, admin.password) + "\r\n";
  if (admin.password.empty() && !token.empty()) text += fmt::format("Authorization: Bearer {}\r\n", token);
  const std::string_view type = target.starts_with(restore_part_path) ? "octet-stream" : "json";
  if (change) text += fmt::format("Content-Type: application/{}\r\nKeel-Request: 1\r\n", type);
  text += "Connection: close\r\n";
  return text + (change ? fmt::format("Content-Length: {}\r\n\r\n{}", change->size(), *change) : "\r\n");
}

// A line end in the address, the path or the token would begin another HTTP header.
Result<net::Address> checked_address(const AdminAddress& admin, std::string_view target) {
  const std::string texts = fmt::format("{} {} {}", host_and_port(admin), target, typed::trimmed(admin.token));
  if (texts.find_first_of("\r\n") == std::string::npos) return address_of(admin);
  return fail(ErrorCode::invalid, "the address, the path and the token must not contain a line end");
}

std::string preamble_of(const AdminTarget& port) { return std::string(port.peer == nobody ? "" : http_preamble); }

// What answered instead of an admin port, judged by its first byte.
std::string other_kind_of_port(std::optional<char> first) {
  if (first == '-') return "not an admin port: it answers like a port for Redis clients";
  if (first) return "not an admin port: its reply is not HTTP";
  return "the connection was closed without a reply: is this an admin port, and not a port for peers or clients?";
}

}  // namespace

Result<net::Address> address_of(const AdminAddress& admin) { return net::Address::parse(host_and_port(admin)); }

// Writes the request, and reads the reply.
class AdminCall::Exchange final : public net::Connection {
 public:
  Exchange(AdminCall& call, std::unique_ptr<net::Stream> dialled)
      : Connection(call.network_.executor(), std::move(dialled)), call_(call) {
    parser_.body_limit(max_reply_bytes);
  }

  void start() {
    write_all(as_bytes(call_.missing_tls_ ? call_.probe_ : call_.request_), [this] {
      is_sent_ = true;
      receive();
    });
  }

 private:
  void receive() {
    read_some(input_.writable(), [this](std::size_t bytes) {
      input_.commit(bytes);
      if (!first_byte_) first_byte_ = static_cast<char>(input_.arrived().front());
      if (first_byte_ != 'H') return call_.finish(fail(ErrorCode::corrupt, other_kind_of_port(first_byte_)));
      const auto error = parse_arrived(parser_, input_, max_reply_bytes);
      error || parser_.is_done() ? finish(error) : receive();
    });
  }
  // A reply without a length ends with its stream.
  void on_lost(const Error& why) override {
    if (why.code == ErrorCode::unsupported) return call_.on_missing_tls(why);
    if (why.code == ErrorCode::denied) return call_.finish(std::unexpected(why));
    const bool has_ended = net::is_end_of_stream(why);
    if (is_sent_ && !first_byte_)
      return call_.finish(fail(has_ended ? ErrorCode::corrupt : ErrorCode::io, other_kind_of_port(first_byte_)));
    if (!has_ended) return call_.finish(fail(ErrorCode::io, why.message));
    if (!parser_.got_some()) return finish(boost::beast::http::error::end_of_stream);
    boost::beast::error_code error;
    parser_.put_eof(error);
    finish(error);
  }
  void finish(const boost::beast::error_code& error) {
    if (error) return call_.finish(fail(ErrorCode::corrupt, "not an admin port: " + error.message()));
    call_.on_reply(AdminReply{parser_.get().result_int(), std::move(parser_.get().body())});
  }

  AdminCall& call_;
  bool is_sent_ = false;
  std::optional<char> first_byte_;  // of the reply
  net::Framer input_;
  boost::beast::http::response_parser<boost::beast::http::string_body> parser_;
};

AdminCall::AdminCall(net::Network& network, const AdminTarget& port, std::string_view target,
                     std::optional<std::string_view> change, Duration timeout, Completion<AdminReply> done)
    : network_(network),
      address_(checked_address(port.address, target)),
      protect_(port.protect),
      probe_(port.is_tls_optional
                 ? preamble_of(port) + request_text({port.address.host, port.address.port}, "/health", {})
                 : ""),
      request_(preamble_of(port) + request_text(port.address, target, change)),
      done_(std::move(done)) {
  connect_after(Duration());
  time_out_after(bounded_timeout(timeout), port.waits_for_handshake);
}

void AdminCall::time_out_after(Duration time, bool waits_for_handshake) {
  deadline_.after(time, [this, waits_for_handshake] {
    if (waits_for_handshake && exchange_ && exchange_->needs_more_time()) return time_out_after(extra_time, true);
    finish(fail(ErrorCode::timed_out, "no reply in time"));
  });
}

void AdminCall::connect_after(Duration pause) {
  next_lookup_.after(pause, [this] { connect(); });
}

void AdminCall::connect() {
  auto found = address_ ? network_.resolver().find(*address_) : std::unexpected(address_.error());
  if (!found) return connect_after(lookup_pause);
  if (!*found) return finish(fail(ErrorCode::io, found->error().message));
  auto stream = network_.connect(std::move(**found));
  exchange_ = std::make_shared<Exchange>(*this, protect_ ? protect_(std::move(stream)) : std::move(stream));
  exchange_->start();
}

// A balancer without a backend looks like a port without TLS too, so this is no reason yet to send credentials.
void AdminCall::on_missing_tls(const Error& why) {
  if (probe_.empty() || !protect_) return finish(std::unexpected(why));
  protect_ = nullptr;
  missing_tls_ = why;
  start_over();
}

// A port that requires TLS answers plain text with status 400.
void AdminCall::on_reply(AdminReply reply) {
  if (!missing_tls_) return finish(std::move(reply));
  if (reply.status == 400) return finish(std::unexpected(*missing_tls_));
  missing_tls_.reset();
  start_over();
}

void AdminCall::start_over() {
  exchange_->close();
  connect_after(Duration());
}

void AdminCall::finish(Result<AdminReply> reply) {
  cancel();
  std::exchange(done_, nullptr)(std::move(reply));
}

void AdminCall::cancel() {
  deadline_.cancel();
  next_lookup_.cancel();
  if (exchange_) exchange_->close();
}

namespace {

constexpr std::size_t longest_refusal = 2048;

// Empty unless the body is a JSON object with a string field `name`.
std::string refusal_field(const AdminReply& reply, std::string_view name) {
  const auto object = parse_object(reply.body);
  const std::string* const text = object ? find_text(*object, name) : nullptr;
  return text == nullptr ? "" : *text;
}

}  // namespace

bool is_refused_with(const AdminReply& reply, ErrorCode code) {
  return refusal_field(reply, "code") == to_string(code);
}

bool is_about_token(const AdminReply& reply) { return reply.status == 401 && refusal_field(reply, "needs") == "token"; }

std::string refusal_in(const AdminReply& reply) {
  const std::string why = refusal_field(reply, "error");
  if (is_about_token(reply))
    return "it requires another token: name the file with its token in `AdminOptions::token_file`";
  if (why.empty()) return fmt::format("HTTP status {}: is this the admin port of a Keel node?", reply.status);
  const bool needs_tls = reply.status == 400 && is_refused_with(reply, ErrorCode::denied);
  return escape_controls(why.substr(0, longest_refusal)) + (needs_tls ? " and `TlsOptions::directory`" : "");
}

}  // namespace keel
