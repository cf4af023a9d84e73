// HTTP for the admin port: the server and the client. The only source that includes Boost.Beast, which takes long to
// compile.
#include <list>
#include <optional>

#include <boost/asio/connect.hpp>
#include <boost/beast/core/flat_buffer.hpp>
#include <boost/beast/core/tcp_stream.hpp>
#include <boost/beast/http.hpp>

#include "asio/listener.hpp"
#include "replica/admin/admin_call.hpp"
#include "replica/admin/http_server.hpp"

namespace keel {
namespace {

namespace beast = boost::beast;
namespace http = beast::http;
using boost::asio::ip::tcp;
using boost::system::error_code;

constexpr std::uint64_t max_reply_bytes = 16u << 20;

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

http::response<http::string_body> response_of(AdminAnswer answer, unsigned version, bool keep_alive) {
  http::response<http::string_body> response(http::int_to_status(answer.status), version, std::move(answer.body));
  response.set(http::field::content_type, answer.type);
  response.set(http::field::cache_control, "no-store");
  response.set("X-Content-Type-Options", "nosniff");
  response.set("Content-Security-Policy", page_policy);
  if (answer.status == 401) response.set(http::field::www_authenticate, "Bearer");
  response.keep_alive(keep_alive);
  response.prepare_payload();
  return response;
}

}  // namespace

class HttpServer::Connection : public std::enable_shared_from_this<Connection> {
 public:
  Connection(tcp::socket socket, std::weak_ptr<Acceptor> acceptor)
      : stream_(std::move(socket)), acceptor_(std::move(acceptor)) {}

  void read();
  void close() { stream_.close(); }
  [[nodiscard]] bool waits_for_client() const { return waits_for_client_; }

 private:
  void on_read(const error_code& error);
  void handle();
  void write(AdminAnswer answer, bool keep_alive);
  void on_written(const error_code& error);
  void await_end();
  void end();

  beast::tcp_stream stream_;
  const std::weak_ptr<Acceptor> acceptor_;
  beast::flat_buffer buffer_{max_header_bytes + max_body_bytes};
  std::optional<http::request_parser<http::string_body>> parser_;
  std::optional<http::response<http::string_body>> response_;
  std::optional<http::response_serializer<http::string_body>> serializer_;
  bool is_head_ = false;
  bool waits_for_client_ = true;
};

class HttpServer::Acceptor : public std::enable_shared_from_this<Acceptor> {
 public:
  explicit Acceptor(Handle handle) : handle_(std::move(handle)) {}

  Result<void> listen(boost::asio::io_context& loop, const tcp::endpoint& address) {
    auto opened = Listener::open(loop, address, [this](tcp::socket socket) { add(std::move(socket)); });
    if (!opened) return std::unexpected(opened.error());
    listener_.emplace(std::move(*opened));
    return {};
  }
  void stop() {
    listener_.reset();
    for (const auto& connection : std::exchange(connections_, {}))
      connection->close();
  }
  [[nodiscard]] bool is_open() const { return listener_.has_value(); }
  [[nodiscard]] tcp::endpoint address() const { return listener_->address(); }

  void remove(const std::shared_ptr<Connection>& connection) { connections_.remove(connection); }
  [[nodiscard]] const Handle& handle() const { return handle_; }

 private:
  // Slow or silent clients must not keep health checks out: the one that has been connected for longest makes room.
  void add(tcp::socket socket) {
    if (connections_.size() >= max_connections) {
      const auto oldest = std::ranges::find_if(connections_, &Connection::waits_for_client);
      if (oldest == connections_.end()) return;
      (*oldest)->close();
      connections_.erase(oldest);
    }
    connections_.push_back(std::make_shared<Connection>(std::move(socket), weak_from_this()));
    connections_.back()->read();
  }

  std::optional<Listener> listener_;
  const Handle handle_;
  std::list<std::shared_ptr<Connection>> connections_;
};

void HttpServer::Connection::read() {
  waits_for_client_ = true;
  parser_.emplace();
  parser_->header_limit(max_header_bytes);
  parser_->body_limit(max_body_bytes);
  stream_.expires_after(longest_request);
  http::async_read(stream_, buffer_, *parser_,
                   [self = shared_from_this()](const error_code& error, std::size_t) { self->on_read(error); });
}

void HttpServer::Connection::on_read(const error_code& error) {
  if (!error) return handle();
  if (error == http::error::body_limit) return write(refuse(413, "the request is too large"), false);
  if (error == http::error::header_limit) return write(refuse(431, "the request's header is too large"), false);
  const bool is_malformed = error.category() == make_error_code(http::error::bad_method).category() &&
                            error != http::error::end_of_stream && error != http::error::partial_message;
  is_malformed ? write(refuse(400, "malformed request: " + error.message()), false) : end();
}

void HttpServer::Connection::handle() {
  const auto acceptor = acceptor_.lock();
  if (acceptor == nullptr || !acceptor->is_open()) return end();
  waits_for_client_ = false;
  auto message = parser_->release();
  is_head_ = message.method() == http::verb::head;
  const bool keep_alive = message.keep_alive();
  acceptor->handle()(request_of(std::move(message)), [self = shared_from_this(), keep_alive](AdminAnswer answer) {
    self->write(std::move(answer), keep_alive);
  });
}

void HttpServer::Connection::write(AdminAnswer answer, bool keep_alive) {
  waits_for_client_ = true;
  response_.emplace(response_of(std::move(answer), 11, keep_alive));
  serializer_.emplace(*response_);
  stream_.expires_after(longest_request);
  const auto written = [self = shared_from_this()](const error_code& error, std::size_t) { self->on_written(error); };
  is_head_ ? http::async_write_header(stream_, *serializer_, written)
           : http::async_write(stream_, *serializer_, written);
}

void HttpServer::Connection::on_written(const error_code& error) {
  if (error) return end();
  if (response_->keep_alive()) return read();
  error_code ignored;
  stream_.socket().shutdown(tcp::socket::shutdown_send, ignored);
  await_end();
}

// If a socket is closed while input is unread, the client may never see the answer.
void HttpServer::Connection::await_end() {
  buffer_.clear();
  stream_.async_read_some(
      buffer_.prepare(max_header_bytes),
      [self = shared_from_this()](const error_code& error, std::size_t) { error ? self->end() : self->await_end(); });
}

void HttpServer::Connection::end() {
  if (const auto acceptor = acceptor_.lock()) acceptor->remove(shared_from_this());
  close();
}

Result<HttpServer> HttpServer::listen(boost::asio::io_context& loop, const tcp::endpoint& address, Handle handle) {
  auto acceptor = std::make_shared<Acceptor>(std::move(handle));
  if (auto listening = acceptor->listen(loop, address); !listening) return std::unexpected(listening.error());
  return HttpServer(std::move(acceptor));
}

HttpServer::HttpServer(std::shared_ptr<Acceptor> acceptor) : acceptor_(std::move(acceptor)) {}

HttpServer::~HttpServer() {
  if (acceptor_ != nullptr) acceptor_->stop();
}

tcp::endpoint HttpServer::address() const { return acceptor_->address(); }

// One request, from the lookup of the name to the reply.
class AdminCall::Exchange : public std::enable_shared_from_this<Exchange> {
 public:
  Exchange(boost::asio::io_context& loop, const AdminAddress& address, std::string_view target,
           std::optional<std::string_view> change, Completion<AdminReply> done)
      : resolver_(loop), stream_(loop), done_(std::move(done)) {
    request_.method(change ? http::verb::post : http::verb::get);
    request_.target(target);
    request_.set(http::field::host,
                 (address.host.contains(':') ? "[" + address.host + "]" : address.host) + ":" + address.port);
    if (!address.token.empty()) request_.set(http::field::authorization, "Bearer " + address.token);
    if (change) request_.set(http::field::content_type, "application/json");
    if (change) request_.set("Keel-Request", "1");
    if (change) request_.body() = *change;
    request_.keep_alive(false);
    request_.prepare_payload();
    parser_.body_limit(max_reply_bytes);
  }

  void start(const AdminAddress& address, Duration timeout) {
    resolver_.async_resolve(
        address.host, address.port, [self = shared_from_this(), timeout](const error_code& error, const auto& found) {
          if (error || !self->done_) return self->end(error);
          self->stream_.expires_after(timeout);
          self->stream_.async_connect(found, [self](const error_code& refused, const auto&) { self->send(refused); });
        });
  }
  void cancel() {
    done_ = nullptr;
    resolver_.cancel();
    stream_.close();
  }

 private:
  void send(const error_code& refused) {
    if (refused) return end(refused);
    http::async_write(stream_, request_, [self = shared_from_this()](const error_code& broken, std::size_t) {
      if (broken) return self->end(broken);
      http::async_read(self->stream_, self->buffer_, self->parser_,
                       [self](const error_code& error, std::size_t) { self->end(error); });
    });
  }
  void end(const error_code& error) {
    if (done_) std::exchange(done_, nullptr)(result(error));
  }
  Result<AdminReply> result(const error_code& error) {
    if (error == beast::error::timeout) return fail(ErrorCode::timed_out, "no reply in time");
    if (error.category() == make_error_code(http::error::bad_method).category())
      return fail(ErrorCode::corrupt, "not an admin port: " + error.message());
    if (error) return fail(ErrorCode::io, error.message());
    return AdminReply{parser_.get().result_int(), std::move(parser_.get().body())};
  }

  tcp::resolver resolver_;
  beast::tcp_stream stream_;
  http::request<http::string_body> request_;
  beast::flat_buffer buffer_;
  http::response_parser<http::string_body> parser_;
  Completion<AdminReply> done_;  // empty once called or cancelled
};

AdminCall::AdminCall(boost::asio::io_context& loop, const AdminAddress& address, std::string_view target,
                     std::optional<std::string_view> change, Duration timeout, Completion<AdminReply> done)
    : exchange_(std::make_shared<Exchange>(loop, address, target, change, std::move(done))) {
  exchange_->start(address, timeout);
}

AdminCall::~AdminCall() {
  if (exchange_) exchange_->cancel();
}

Result<AdminReply> ask_admin(const AdminAddress& address, std::string_view target,
                             std::optional<std::string_view> change, Duration timeout) {
  boost::asio::io_context loop(1);
  Result<AdminReply> reply = fail(ErrorCode::io, "not asked");
  const AdminCall call(loop, address, target, change, timeout,
                       [&](Result<AdminReply> answer) { reply = std::move(answer); });
  loop.run();
  return reply;
}

}  // namespace keel
