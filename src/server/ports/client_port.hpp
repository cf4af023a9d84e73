#pragma once

#include <list>
#include <memory>
#include <string>

#include "client/service.hpp"
#include "keel/replica/client_port.hpp"
#include "runtime/net/client_quota.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "server/access/guard.hpp"
#include "server/group/platform.hpp"

namespace keel {

// Serves clients: their connections, and what each of them may use. Lives on the replica's thread.
class ClientPort {
 public:
  static constexpr std::size_t max_unauthenticated = 64;  // connections that have not introduced themselves yet

  // The replica's parts, which must outlive this object.
  struct Parts {
    std::string cluster;
    Node& node;
    Platform& platform;
    Guard& guard;
    StateMachine& machine;
    client::Responder* responder;  // null: the node answers
    const EventLog& log;
  };
  // Error: `invalid`, for the person who chose the options.
  static Result<std::unique_ptr<ClientPort>> open(const ClientPortOptions& options, Parts parts);
  ~ClientPort() { stop(); }
  ClientPort(const ClientPort&) = delete;
  ClientPort& operator=(const ClientPort&) = delete;

  // The replica stops soon: clients send their requests elsewhere.
  void begin_closing() { is_closing_ = true; }
  // Closes all connections.
  void stop();
  [[nodiscard]] const std::string& address() const { return address_; }  // numeric
  // The clients that are connected.
  [[nodiscard]] std::size_t clients() const;

 private:
  class Connection;

  ClientPort(const ClientPortOptions& options, Parts parts, const PortRules& rules);
  void add(std::unique_ptr<net::Stream> stream);
  void remove(const Connection& connection);
  [[nodiscard]] Result<Caller> identify(const Login& login) const;
  [[nodiscard]] Result<void> admit(const client::Hello& hello);
  void disconnect(std::size_t count);
  [[nodiscard]] std::size_t unsent_bytes() const;
  void sweep();

  const ClientPortOptions options_;
  const Parts parts_;
  const PortRules& rules_;
  Guard::Subscription subscription_;
  client::Service own_service_;
  client::Responder& service_ = parts_.responder != nullptr ? *parts_.responder : own_service_;
  std::unique_ptr<net::Listener> listener_;  // null once stopped
  std::string address_;
  std::list<std::shared_ptr<Connection>> connections_;  // the oldest first
  ScopedTimer sweep_timer_{parts_.platform.executor()};
  net::ClientQuota quota_;
  bool is_closing_ = false;
};

}  // namespace keel
