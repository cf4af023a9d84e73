#include "server/admin/http_server.hpp"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include <boost/beast/http/status.hpp>
#include <fmt/chrono.h>
#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "runtime/net/connection.hpp"
#include "server/admin/http_request_reader.hpp"

namespace keel {
namespace {

namespace http = boost::beast::http;

// The page needs its own script and style, and nothing from elsewhere. No other site may show it in a frame.
constexpr std::string_view page_policy =
    "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data:; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

constexpr std::string_view continue_line = "HTTP/1.1 100 Continue\r\n\r\n";

std::string header_of(const AdminAnswer& answer, const RequestReader& request, WallTime now) {
  const auto seconds = std::chrono::duration_cast<std::chrono::seconds>(now.time_since_epoch()).count();
  std::string header = fmt::format("HTTP/1.1 {} {}\r\nDate: {:%a, %d %b %Y %H:%M:%S} GMT\r\n", answer.status,
                                   std::string(http::obsolete_reason(http::int_to_status(answer.status))),
                                   fmt::gmtime(static_cast<std::time_t>(seconds)));
  const auto add = [&](std::string_view name, std::string_view value) {
    if (!value.empty()) header += fmt::format("{}: {}\r\n", name, value);
  };
  add("Content-Type", answer.type);
  add("Cache-Control", "no-store");
  add("X-Content-Type-Options", "nosniff");
  add("Content-Security-Policy", page_policy);
  add("Allow", answer.allow);
  add("WWW-Authenticate", answer.challenge);
  add("Connection", !request.keeps_alive() ? "close" : request.is_http_1_0() ? "keep-alive" : "");
  add("Content-Length", std::to_string(answer.body.size()));
  return header + "\r\n";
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
  void read_more();
  void handle(AdminRequest request);
  void respond(AdminAnswer answer);
  void await_end();
  void on_lost(const Error&) override { end(); }
  void end();

  HttpServer& server_;  // may be gone once this connection is closed
  net::Framer input_;
  std::optional<RequestReader> reader_;
  AdminRequest request_;
  std::string header_;
  std::string body_;
  std::array<ByteView, 2> response_;
  bool waits_for_client_ = true;
};

void HttpServer::Connection::wait_for_client() {
  waits_for_client_ = true;
  after(longest_request, [this] { end(); });
}

void HttpServer::Connection::await_request() {
  wait_for_client();
  reader_.emplace(RequestReader::Limits{max_header_bytes, max_body_bytes});
  parse();
}

void HttpServer::Connection::parse() {
  RequestReader::Step step = reader_->read(input_);
  if (auto* request = std::get_if<AdminRequest>(&step)) return handle(std::move(*request));
  if (auto* refusal = std::get_if<AdminAnswer>(&step)) return respond(std::move(*refusal));
  if (!std::get<RequestReader::Incomplete>(step).wants_continue) return read_more();
  write_all(as_bytes(continue_line), [this] { read_more(); });
}

void HttpServer::Connection::read_more() {
  read_some(input_.writable(), [this](std::size_t bytes) {
    input_.commit(bytes);
    parse();
  });
}

void HttpServer::Connection::handle(AdminRequest request) {
  request_ = std::move(request);
  request_.proof = proof();
  request_.from = stream().remote();
  waits_for_client_ = false;
  cancel_timer();
  server_.handle_(request_, [this, self = shared_from_this()](AdminAnswer answer) { respond(std::move(answer)); });
}

void HttpServer::Connection::respond(AdminAnswer answer) {
  if (is_closed()) return;
  wait_for_client();
  header_ = header_of(answer, *reader_, server_.network_.executor().wall_now());
  body_ = reader_->is_head() ? std::string() : std::move(answer.body);
  response_ = {as_bytes(header_), as_bytes(body_)};
  write_all(response_, [this] {
    if (reader_->keeps_alive()) return await_request();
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

Result<net::Address> HttpServer::listen(const net::Address& address,
                                        const std::function<net::Accepted(net::Accepted)>& guard) {
  const net::Accepted accepted = [this](std::unique_ptr<net::Stream> stream) { add(std::move(stream)); };
  KEEL_ASSIGN(listener_, network_.listen(address, {guard ? guard(accepted) : accepted}));
  return listener_->address();
}

void HttpServer::stop() {
  listener_.reset();
  for (const auto& connection : std::exchange(connections_, {}))
    connection->close();
}

std::size_t HttpServer::unanswered() const {
  return static_cast<std::size_t>(std::ranges::count(connections_, false, &Connection::waits_for_client));
}

// Slow or silent clients must not keep health checks out: the one that has been connected for longest makes room.
void HttpServer::add(std::unique_ptr<net::Stream> stream) {
  const std::size_t surplus = network_.descriptors().surplus_waiting(connections_.size() - unanswered());
  const std::size_t kept = std::min(connections_.size() - surplus, max_connections - 1);
  while (connections_.size() > kept) {
    const auto oldest = std::ranges::find_if(connections_, &Connection::waits_for_client);
    if (oldest == connections_.end()) return;
    (*oldest)->close();
    connections_.erase(oldest);
  }
  connections_.push_back(std::make_shared<Connection>(*this, std::move(stream)));
  connections_.back()->await_request();
}

}  // namespace keel
