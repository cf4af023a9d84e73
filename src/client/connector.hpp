#pragma once

#include <memory>
#include <vector>

#include "client/dispatcher.hpp"
#include "net/network.hpp"

namespace keel::client {

// A whole client on any network: a Dispatcher and its connections. Lives on the network's executor.
class Connector final : private Connections {
 public:
  // Each of `options.servers` must be a valid address.
  Connector(net::Network& network, const Dispatcher::Options& options, Hello hello);
  ~Connector() override;
  Connector(const Connector&) = delete;
  Connector& operator=(const Connector&) = delete;

  // As in Dispatcher.
  void call(Request request, Duration timeout, Completion<Answer> done) {
    dispatcher_.call(std::move(request), timeout, std::move(done));
  }
  void close() { dispatcher_.close(); }

 private:
  class Line;

  void connect(std::size_t server) override;
  void send(std::size_t server, const Request& request) override;
  void close(std::size_t server) override;

  net::Network& network_;
  const std::vector<std::string> servers_;
  const Hello hello_;
  std::vector<std::shared_ptr<Line>> lines_;  // to each server; null: none
  Dispatcher dispatcher_;
};

}  // namespace keel::client
