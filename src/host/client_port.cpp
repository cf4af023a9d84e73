#include "host/client_port.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "base/text.hpp"
#include "client/frame_connection.hpp"
#include "host/guarded_address.hpp"
#include "keel/base/secret.hpp"

namespace keel {
namespace {

constexpr PortNames client_port{.users = "clients", .token_option = "ClientPortOptions::token_file"};

constexpr Duration sweep_interval = std::chrono::seconds(5);
constexpr int sweeps_to_greet = 2;
constexpr int sweeps_of_silence = 12;  // clients send something every few seconds

}  // namespace

class ClientPort::Connection final : public client::FrameConnection {
 public:
  Connection(ClientPort& port, std::unique_ptr<net::Stream> stream)
      : FrameConnection(port.parts_.platform.executor(), std::move(stream)), port_(port) {}
  void start() { receive(); }

  [[nodiscard]] bool is_known() const { return is_known_; }
  // Whether it has not used its connection since the last few calls.
  [[nodiscard]] bool is_silent() {
    ++quiet_sweeps_;
    return is_known_ ? pending_ == 0 && quiet_sweeps_ > sweeps_of_silence : quiet_sweeps_ > sweeps_to_greet;
  }

 private:
  void on_frame(ByteView frame) override {
    if (!is_known_) return greet(frame);
    auto request = client::decode<client::Request>(frame);
    request ? handle(std::move(*request)) : fail_with(request.error());
  }
  void on_end(const Error&) override { port_.remove(*this); }
  void on_received() override {
    if (is_known_) quiet_sweeps_ = 0;
  }
  void on_sent() override { on_received(); }
  // A client that does not read its replies cannot send more.
  [[nodiscard]] bool may_receive() const override {
    const std::size_t most = port_.options_.max_request_bytes;
    return pending_ <= client::max_requests && pending_bytes_ <= most && unsent_bytes() < most;
  }

  void greet(ByteView frame);
  void handle(client::Request request);
  void answer(std::size_t request_bytes, client::Answer answer);

  ClientPort& port_;
  bool is_known_ = false;  // it was accepted
  int quiet_sweeps_ = 0;
  std::size_t pending_ = 0;
  std::size_t pending_bytes_ = 0;
};

// A client that is refused closes the connection itself, so that it surely sees the reason.
void ClientPort::Connection::greet(ByteView frame) {
  const auto hello = client::decode<client::Hello>(frame);
  if (!hello && hello.error().code != ErrorCode::wrong_version) return fail_with(hello.error());
  const auto admitted = hello ? port_.admit(*hello) : std::unexpected(hello.error());
  client::Welcome welcome{.node = port_.parts_.node.raft().options().id,
                          .leader = port_.service_.leader(),
                          .max_request_bytes = port_.options_.max_request_bytes};
  if (!admitted) welcome = {.refusal = admitted.error().code, .reason = admitted.error().message};
  is_known_ = admitted.has_value();
  if (is_known_) reader_.set_longest(port_.options_.max_request_bytes + client::max_overhead_bytes);
  send(welcome);
}

void ClientPort::Connection::handle(client::Request request) {
  const std::size_t bytes = request.body.size();
  ++pending_;
  pending_bytes_ += bytes;
  if (port_.is_closing_ && request.kind != client::RequestKind::ping) {
    return answer(bytes, {.id = request.id, .error = ErrorCode::stopping, .body = "this replica is closing"});
  }
  port_.service_.handle(std::move(request), [weak = weak_from_this(), bytes](client::Answer answer) {
    if (const auto self = weak.lock()) static_cast<Connection&>(*self).answer(bytes, std::move(answer));
  });
}

void ClientPort::Connection::answer(std::size_t request_bytes, client::Answer answer) {
  --pending_;
  pending_bytes_ -= request_bytes;
  const auto replace = [&](ErrorCode code, std::string why) {
    answer = {.id = answer.id, .leader = answer.leader, .error = code, .body = std::move(why)};
  };
  const std::size_t size = answer.body.size();
  if (size > client::max_body_bytes) {
    replace(ErrorCode::unsupported,
            fmt::format("the reply has {} bytes, and clients can get at most {}", size, client::max_body_bytes));
  } else if (unsent_bytes() > 0 && unsent_bytes() + size > client::max_body_bytes) {
    replace(ErrorCode::timed_out, "the client reads its replies too slowly");
  }
  send(answer);
  receive();
}

ClientPort::ClientPort(const ClientPortOptions& options, Parts parts, std::string token)
    : options_(options),
      parts_(std::move(parts)),
      token_(std::move(token)),
      service_(parts_.node, parts_.has_sessions, options.answer) {}

Result<std::unique_ptr<ClientPort>> ClientPort::open(const ClientPortOptions& options, Parts parts) {
  if (options.max_request_bytes == 0 || options.max_request_bytes > client::max_body_bytes) {
    return cannot_listen(options.listen, client_port,
                         fmt::format("ClientPortOptions::max_request_bytes is {}, and must be from 1 to {}",
                                     options.max_request_bytes, client::max_body_bytes));
  }
  auto address = guard_address(parts.platform, options.listen, options.token_file, client_port);
  if (!address) return std::unexpected(address.error());
  std::unique_ptr<ClientPort> port(new ClientPort(options, std::move(parts), std::move(address->token)));
  auto listener = port->parts_.platform.network().listen(
      address->numeric, {[raw = port.get()](std::unique_ptr<net::Stream> stream) { raw->add(std::move(stream)); }});
  if (!listener) return cannot_listen(options.listen, client_port, listener.error().message);
  port->address_ = (*listener)->address().text();
  port->listener_ = std::move(*listener);
  port->sweep();
  return port;
}

void ClientPort::stop() {
  listener_.reset();
  parts_.platform.executor().cancel(std::exchange(sweep_timer_, TimerId()));
  for (const auto& connection : std::exchange(connections_, {})) {
    connection->flush();
    connection->close();
  }
}

// Strangers cannot keep others out: the oldest of them makes room for the next.
void ClientPort::add(std::unique_ptr<net::Stream> stream) {
  const auto is_stranger = [](const auto& connection) { return !connection->is_known(); };
  if (std::ranges::count_if(connections_, is_stranger) >= static_cast<std::ptrdiff_t>(max_strangers)) {
    const auto oldest = std::ranges::find_if(connections_, is_stranger);
    (*oldest)->close();
    connections_.erase(oldest);
  }
  connections_.push_back(std::make_shared<Connection>(*this, std::move(stream)));
  connections_.back()->start();
}

void ClientPort::remove(const Connection& connection) {
  std::erase_if(connections_, [&](const auto& each) { return each.get() == &connection; });
}

Result<void> ClientPort::admit(const client::Hello& hello) const {
  if (!token_.empty() && !is_secret(token_, hello.token)) {
    return fail(ErrorCode::invalid, hello.token.empty() ? "a token is required: set ClientOptions::token_file"
                                                        : "wrong token: ClientOptions::token_file");
  }
  if (hello.cluster != parts_.cluster) {
    return fail(ErrorCode::wrong_cluster,
                fmt::format("this is cluster \"{}\": correct ClientOptions::cluster, or the address",
                            escape_controls(parts_.cluster)));
  }
  if (clients() < options_.max_connections) return {};
  return fail(ErrorCode::overloaded,
              fmt::format("{} clients are connected (limit: ClientPortOptions::max_connections)", clients()));
}

std::size_t ClientPort::clients() const {
  return static_cast<std::size_t>(std::ranges::count_if(connections_, &Connection::is_known));
}

void ClientPort::sweep() {
  std::erase_if(connections_, [](const auto& connection) {
    if (!connection->is_silent()) return false;
    connection->close();
    return true;
  });
  Executor& executor = parts_.platform.executor();
  sweep_timer_ = executor.at(executor.now() + sweep_interval, [this] { sweep(); });
}

}  // namespace keel
