#pragma once

#include <functional>
#include <list>
#include <memory>

#include "runtime/net/network.hpp"
#include "server/admin/request.hpp"

namespace keel {

// Serves HTTP on an event loop, without ever waiting for a client: the number of connections, the size of requests and
// the time that each may take are limited.
class HttpServer {
 public:
  using Answer = std::move_only_function<void(AdminAnswer)>;
  // Called for each request; `answer` may be called later, once. The request is valid until then.
  using Handle = std::function<void(const AdminRequest&, Answer answer)>;

  static constexpr std::size_t max_connections = 32;
  static constexpr std::size_t max_header_bytes = 8192;
  static constexpr std::size_t max_body_bytes = 16384;
  // The time limit for a request to arrive, and again for the client to read the answer.
  static constexpr Duration longest_request = std::chrono::seconds(10);

  HttpServer(net::Network& network, Handle handle) : network_(network), handle_(std::move(handle)) {}
  ~HttpServer() { stop(); }
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // Returns the address with the actual port. Error: `io`. `guard` may stand between the listener and this server.
  Result<net::Address> listen(const net::Address& address,
                              const std::function<net::Accepted(net::Accepted)>& guard = {});
  // Serves a stream that another listener has accepted.
  void add(std::unique_ptr<net::Stream> stream);
  // Closes all connections; `handle` is not called again. May be called from inside `handle`.
  void stop();
  // Requests that `handle` has got and not answered yet.
  [[nodiscard]] std::size_t unanswered() const;

 private:
  class Connection;

  net::Network& network_;
  const Handle handle_;
  std::unique_ptr<net::Listener> listener_;
  std::list<std::shared_ptr<Connection>> connections_;  // the oldest first
};

}  // namespace keel
