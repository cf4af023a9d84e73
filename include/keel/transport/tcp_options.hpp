#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/event_log.hpp"
#include "keel/wire/handshake.hpp"

// The options and statistics of TcpTransport (keel/asio/tcp_transport.hpp), which need no Boost.
namespace keel {

// Who this node is, how it finds its peers, and the limits of its connections.
struct TcpOptions {
  // How this node introduces itself. The transport fills in `expects`, `bulk`, `silence_timeout` and, if empty,
  // `address`.
  wire::Hello self;

  // Addresses that override those in the configuration: "host:port" or "[::1]:port".
  std::map<NodeId, std::string> addresses = {};

  // A connection on which nothing has arrived for this long is closed and redialled. Set it to the group's election
  // timeout (RaftOptions): a majority that can connect then has a leader within about three election timeouts. It must
  // be several times the round trip to the farthest peer. If two nodes have different values, the longer one applies.
  Duration silence_timeout = std::chrono::seconds(1);

  // Resolves a host name to numeric addresses ("10.0.0.1"). If empty, the system's resolver is used. It may block: it
  // is called on separate threads, several at once. A call may outlast the transport, so it must not use anything that
  // is destroyed with it.
  std::function<Result<std::vector<std::string>>(const std::string& host)> lookup = {};

  // Called when a peer that this node has dialled has introduced itself, and has the expected cluster and node id. The
  // node itself decides whether the peer may take part, from what each message says about its sender.
  std::function<void(const wire::Hello&)> on_hello = {};

  // Returns what an operator must do so that a node can join this cluster, or nothing. Called when a node is refused
  // whose cluster has the same name but different first members. Both sides log the answer.
  std::function<std::string()> how_to_join = {};

  // Receives one line per connection event, at most one of a kind in ten seconds. None of these functions may call the
  // transport.
  std::function<void(LogLevel, std::string_view)> log = {};

  // Limits for the messages waiting on each of the two connections to a peer; as much again may be in the write in
  // progress. When a limit is exceeded, all messages waiting on that connection are dropped.
  std::size_t max_queued_messages = 1u << 16;
  // The same limit as `max_queued_messages`, in bytes.
  std::size_t max_queued_bytes = 64u << 20;

  std::size_t max_connections = 256;  // accepted connections at a time: two per peer, plus those of unidentified nodes

  // Addresses that are tried as well if a peer does not answer at the one in the configuration, or in `addresses`.
  std::map<NodeId, std::string> fallback_addresses = {};
};

// Errors: `invalid`, naming the option, its value and what is allowed.
[[nodiscard]] Result<void> validate(const TcpOptions& options);

// One peer, as this transport sees it. Counters start when the transport is created.
struct TcpPeerStats {
  NodeId peer;  // `nobody`: totals for all nodes that no configuration names
  std::string address;
  bool connected = false;  // both outgoing connections are up: messages can be sent
  bool heard = false;      // an incoming connection from this peer is up
  std::size_t queued_messages = 0;
  std::size_t queued_bytes = 0;
  std::uint64_t sent_messages = 0;
  std::uint64_t sent_bytes = 0;
  std::uint64_t received_messages = 0;
  std::uint64_t received_bytes = 0;
  std::uint64_t dropped_messages = 0;  // no connection, a limit exceeded, or (possibly) lost with a broken connection
  std::uint64_t connects = 0;          // number of times it became connected
  std::uint64_t refused = 0;           // handshakes refused by either side
  std::uint64_t undecodable = 0;       // connections closed because of malformed data
  bool encrypted = false;              // it is connected, with TLS
};

// All peers, and the connections that were not accepted.
struct TcpStats {
  std::vector<TcpPeerStats> peers;
  std::size_t connections = 0;    // accepted connections that are open
  std::uint64_t refused = 0;      // accepted connections refused: wrong cluster, node or version, or over the limit
  std::uint64_t undecodable = 0;  // of these, those without a valid Keel handshake
  std::uint64_t unclaimed = 0;    // messages for a group that has no receiver
};

}  // namespace keel
