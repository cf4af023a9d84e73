#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "keel/asio/executor.hpp"
#include "keel/port/transport.hpp"
#include "keel/transport/tcp_options.hpp"

namespace keel {

namespace net {
class Network;
}  // namespace net
class TcpHub;

// Carries messages over TCP. Each node dials every peer that a configuration names; it sends on the connections it
// dialled and receives on those it accepted. It dials each peer twice: log entries and forwarded commands use the bulk
// connection, everything else the urgent one, so that heartbeats, votes and replies never wait for a large message.
// Messages on one connection keep their order; messages on different connections may overtake each other. A node that
// no configuration names is answered while it is connected, at the address that it gives (at most 16 such nodes).
//
// A connection begins with a handshake: the dialler sends a Hello; the acceptor answers with a Welcome and its own
// Hello; the dialler sends a Welcome. Either side may refuse, and says why. Then length-prefixed messages follow,
// encoded by wire::encode. Everything sent since the last flush leaves in one write. Both sides send
// keepalives. A connection that breaks or falls silent is redialled, with backoff and jitter, at most a quarter of the
// silence timeout later, and at most 500 ms. Malformed data closes its connection and has no other effect. A second
// machine that claims the id and the address of a connected peer (a clone) is refused. But a machine that was replaced
// must not keep its successor out: with another address, or if the connected one is not the directory that the
// configuration names, both may connect. Messages then go to the member, and the node decides whose it accepts.
//
// Create, use and destroy it on the executor's thread. Do not destroy it from inside a receiver's call; `stop` is
// allowed there.
class TcpTransport final : public Transport {
 public:
  // If `validate` rejects the options, the transport does nothing: `listen` returns the error, and no peer is dialled.
  TcpTransport(AsioExecutor& executor, TcpOptions options);
  ~TcpTransport() override;  // calls `stop`
  TcpTransport(const TcpTransport&) = delete;
  TcpTransport& operator=(const TcpTransport&) = delete;

  // Accepts connections at "host:port"; port 0 picks a free port. Waits for a host name to be resolved, for at most one
  // silence timeout. Errors: `invalid` (malformed address, invalid options), `not_found` (the name has no address yet,
  // or its lookup is still running: try again a little later), `io` (port in use, no such interface), `exists` (already
  // listening), `stopping`. Messages are written for the person who chose the address.
  [[nodiscard]] Result<void> listen(std::string_view address);
  // The numeric address it listens at, such as "127.0.0.1:7101". Empty when it is not listening.
  [[nodiscard]] std::string listening_at() const;

  void attach(GroupId group, TransportReceiver& receiver) override;
  void detach(GroupId group) override;
  void send(PeerMessage message) override;
  void flush() override;
  void members(GroupId group, std::span<const Member> members) override;

  // Replaces TcpOptions::addresses.
  void set_addresses(std::map<NodeId, std::string> addresses);
  // Replaces TcpOptions::silence_timeout, within its limits: call it when the members share another election timeout. A
  // connection to a peer that does not do the same may be redialled once. Handshakes never get less time than at first,
  // so a node whose log ends with a timeout that is too short for its network can still connect and learn the next.
  void set_silence_timeout(Duration timeout);

  // Closes every socket. After it returns, no receiver is called, nor `on_hello` or `log`.
  void stop();

  [[nodiscard]] TcpStats stats() const;

 private:
  friend TcpHub& hub_of(TcpTransport& transport) { return *transport.hub_; }

  std::unique_ptr<net::Network> network_;
  std::shared_ptr<TcpHub> hub_;
};

}  // namespace keel
