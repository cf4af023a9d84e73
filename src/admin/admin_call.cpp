#include "admin/admin_call.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "admin/http_reader.hpp"
#include "net/connection.hpp"

namespace keel {
namespace {

constexpr std::size_t max_reply_bytes = 16u << 20;
constexpr Duration lookup_pause = std::chrono::milliseconds(5);
constexpr Duration longest_call = std::chrono::hours(24 * 365);  // so that no sum overflows

std::string host_and_port(const AdminAddress& admin) {
  return (admin.host.contains(':') ? "[" + admin.host + "]" : admin.host) + ":" + admin.port;
}

std::string request_text(const AdminAddress& admin, std::string_view target, std::optional<std::string_view> change) {
  std::string text =
      fmt::format("{} {} HTTP/1.1\r\nHost: {}\r\n", change ? "POST" : "GET", target, host_and_port(admin));
  if (!admin.token.empty()) text += "Authorization: Bearer " + admin.token + "\r\n";
  if (change) text += "Content-Type: application/json\r\nKeel-Request: 1\r\n";
  text += "Connection: close\r\n";
  return text + (change ? fmt::format("Content-Length: {}\r\n\r\n{}", change->size(), *change) : "\r\n");
}

}  // namespace

Result<net::Address> address_of(const AdminAddress& admin) { return net::Address::parse(host_and_port(admin)); }

// Writes the request, and reads the reply.
class AdminCall::Exchange final : public net::Connection {
 public:
  Exchange(AdminCall& call, net::Addresses addresses)
      : Connection(call.network_.executor(), call.network_.connect(std::move(addresses))), call_(call) {
    parser_.body_limit(max_reply_bytes);
  }

  void start() {
    write_all(std::as_bytes(std::span(call_.request_)), [this] { receive(); });
  }

 private:
  void receive() {
    read_some(input_.writable(), [this](std::size_t bytes) {
      input_.commit(bytes);
      const auto error = parse_arrived(parser_, input_, max_reply_bytes);
      error || parser_.is_done() ? finish(error) : receive();
    });
  }
  // A reply without a length ends with its stream.
  void on_lost(const Error& why) override {
    if (!net::is_end_of_stream(why)) return call_.finish(fail(ErrorCode::io, why.message));
    if (!parser_.got_some()) return finish(boost::beast::http::error::end_of_stream);
    boost::beast::error_code error;
    parser_.put_eof(error);
    finish(error);
  }
  void finish(const boost::beast::error_code& error) {
    if (error) return call_.finish(fail(ErrorCode::corrupt, "not an admin port: " + error.message()));
    call_.finish(AdminReply{parser_.get().result_int(), std::move(parser_.get().body())});
  }

  AdminCall& call_;
  net::Framer input_;
  boost::beast::http::response_parser<boost::beast::http::string_body> parser_;
};

AdminCall::AdminCall(net::Network& network, const AdminAddress& address, std::string_view target,
                     std::optional<std::string_view> change, Duration timeout, Completion<AdminReply> done)
    : network_(network),
      address_(address_of(address)),
      request_(request_text(address, target, change)),
      done_(std::move(done)) {
  connect_after(Duration());
  Executor& executor = network_.executor();
  deadline_ = executor.at(executor.now() + std::min(timeout, longest_call),
                          [this] { finish(fail(ErrorCode::timed_out, "no reply in time")); });
}

void AdminCall::connect_after(Duration pause) {
  next_lookup_ = network_.executor().at(network_.executor().now() + pause, [this] { connect(); });
}

void AdminCall::connect() {
  auto found = address_ ? network_.resolver().find(*address_) : std::unexpected(address_.error());
  if (!found) return connect_after(lookup_pause);
  if (!*found) return finish(fail(ErrorCode::io, found->error().message));
  exchange_ = std::make_shared<Exchange>(*this, std::move(**found));
  exchange_->start();
}

void AdminCall::finish(Result<AdminReply> reply) {
  cancel();
  std::exchange(done_, nullptr)(std::move(reply));
}

void AdminCall::cancel() {
  network_.executor().cancel(std::exchange(deadline_, TimerId()));
  network_.executor().cancel(std::exchange(next_lookup_, TimerId()));
  if (exchange_) exchange_->close();
}

}  // namespace keel
