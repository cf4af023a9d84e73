#include "admin/http_server.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include <boost/beast/http/status.hpp>
#include <fmt/format.h>

#include "admin/http_reader.hpp"
#include "net/connection.hpp"

namespace keel {
namespace {

namespace http = boost::beast::http;

AdminRequest request_of(http::request<http::string_body>&& message) {
  const auto text = [&](auto name) { return std::string(message[name]); };
  AdminRequest request;
  using Method = AdminRequest::Method;
  const http::verb method = message.method();
  request.method = method == http::verb::get || method == http::verb::head ? Method::get
                   : method == http::verb::post                            ? Method::post
                                                                           : Method::other;
  request.target = std::string(message.target());
  request.host = text(http::field::host);
  request.origin = text(http::field::origin);
  request.fetch_site = text("Sec-Fetch-Site");
  request.content_type = text(http::field::content_type);
  request.authorization = text(http::field::authorization);
  request.has_keel_header = message.count("Keel-Request") > 0;
  request.body = std::move(message.body());
  return request;
}

// The page needs its own script and style, and nothing from elsewhere. No other site may show it in a frame.
constexpr std::string_view page_policy =
    "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data:; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

std::string header_of(const AdminAnswer& answer, bool keep_alive) {
  return fmt::format(
      "HTTP/1.1 {} {}\r\nContent-Type: {}\r\nCache-Control: no-store\r\nX-Content-Type-Options: nosniff\r\n"
      "Content-Security-Policy: {}\r\n{}{}Content-Length: {}\r\n\r\n",
      answer.status, std::string(http::obsolete_reason(http::int_to_status(answer.status))), answer.type, page_policy,
      answer.status == 401 ? "WWW-Authenticate: Bearer\r\n" : "", keep_alive ? "" : "Connection: close\r\n",
      answer.body.size());
}

}  // namespace

class HttpServer::Connection final : public net::Connection {
 public:
  Connection(HttpServer& server, std::unique_ptr<net::Stream> stream)
      : net::Connection(server.network_.executor(), std::move(stream)), server_(server) {}

  void await_request();
  [[nodiscard]] bool waits_for_client() const { return waits_for_client_; }

 private:
  void wait_for_client();
  void parse();
  void handle();
  void respond(AdminAnswer answer, bool keep_alive);
  void await_end();
  void on_lost(const Error&) override { end(); }
  void end();

  HttpServer& server_;  // may be gone once this connection is closed
  net::Framer input_;
  std::optional<http::request_parser<http::string_body>> parser_;
  std::string header_;
  std::string body_;
  std::array<ByteView, 2> response_;
  bool is_head_ = false;
  bool waits_for_client_ = true;
};

void HttpServer::Connection::wait_for_client() {
  waits_for_client_ = true;
  after(longest_request, [this] { end(); });
}

void HttpServer::Connection::await_request() {
  wait_for_client();
  is_head_ = false;
  parser_.emplace();
  parser_->header_limit(max_header_bytes);
  parser_->body_limit(max_body_bytes);
  parse();
}

void HttpServer::Connection::parse() {
  const auto error = parse_arrived(*parser_, input_, max_header_bytes + max_body_bytes);
  if (error == http::error::body_limit) return respond(refuse(413, "the request is too large"), false);
  if (error == http::error::header_limit) return respond(refuse(431, "the request's header is too large"), false);
  if (error) return respond(refuse(400, "malformed request: " + error.message()), false);
  if (parser_->is_done()) return handle();
  read_some(input_.writable(), [this](std::size_t bytes) {
    input_.commit(bytes);
    parse();
  });
}

void HttpServer::Connection::handle() {
  waits_for_client_ = false;
  cancel_timer();
  auto message = parser_->release();
  is_head_ = message.method() == http::verb::head;
  const bool keep_alive = message.keep_alive();
  server_.handle_(request_of(std::move(message)), [this, self = shared_from_this(), keep_alive](AdminAnswer answer) {
    respond(std::move(answer), keep_alive);
  });
}

void HttpServer::Connection::respond(AdminAnswer answer, bool keep_alive) {
  wait_for_client();
  header_ = header_of(answer, keep_alive);
  body_ = is_head_ ? std::string() : std::move(answer.body);
  response_ = {std::as_bytes(std::span(header_)), std::as_bytes(std::span(body_))};
  write_all(response_, [this, keep_alive] {
    if (keep_alive) return await_request();
    stream().end_writing();
    await_end();
  });
}

// If a socket is closed while input is unread, the client may never see the answer.
void HttpServer::Connection::await_end() {
  read_some(input_.writable(), [this](std::size_t) { await_end(); });
}

void HttpServer::Connection::end() {
  close();
  std::erase_if(server_.connections_, [this](const auto& each) { return each.get() == this; });
}

Result<net::Address> HttpServer::listen(const net::Address& address) {
  auto listener = network_.listen(address, {[this](std::unique_ptr<net::Stream> stream) { add(std::move(stream)); }});
  if (!listener) return std::unexpected(listener.error());
  listener_ = std::move(*listener);
  return listener_->address();
}

void HttpServer::stop() {
  listener_.reset();
  for (const auto& connection : std::exchange(connections_, {}))
    connection->close();
}

// Slow or silent clients must not keep health checks out: the one that has been connected for longest makes room.
void HttpServer::add(std::unique_ptr<net::Stream> stream) {
  if (connections_.size() >= max_connections) {
    const auto oldest = std::ranges::find_if(connections_, &Connection::waits_for_client);
    if (oldest == connections_.end()) return;
    (*oldest)->close();
    connections_.erase(oldest);
  }
  connections_.push_back(std::make_shared<Connection>(*this, std::move(stream)));
  connections_.back()->await_request();
}

}  // namespace keel
