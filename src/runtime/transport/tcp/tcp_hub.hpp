#pragma once

#include <algorithm>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "keel/port/transport.hpp"
#include "keel/transport/tcp_options.hpp"
#include "runtime/net/network.hpp"
#include "runtime/transport/tcp/limited_log.hpp"
#include "runtime/transport/tcp/message_reader.hpp"
#include "runtime/transport/tcp/peer_guard.hpp"

namespace keel {

class TcpInbound;
class TcpPeer;

// Names an accepted connection, also after it has ended.
struct InboundId {
  NodeId peer;
  std::uint64_t number = 0;
};

// A message of which only the head is decoded and checked.
struct UndecodedMessage {
  const PeerMessage& head;
  MessageBytes bytes;
  InboundId connection;
};

// What shows the speed of the links to and from a peer.
struct PeerTraffic {
  Duration waited{};              // for the rest of messages that had begun to arrive
  std::size_t awaited_bytes = 0;  // that have arrived in that time
  std::size_t sent_bytes = 0;     // on the bulk connection
  bool was_send_slow = false;     // a write on it has waited long for the link
};
using TrafficByPeer = std::map<NodeId, PeerTraffic>;

// Receives the messages of many groups, which are not moved on their way: see TcpHub::attach_others.
class GroupsReceiver : public TransportReceiver {
 public:
  virtual void receive(PeerMessage&& message) = 0;
  // Returns false to get the message through `receive`. Whoever fails to decode it calls TcpHub::report_malformed.
  [[nodiscard]] virtual bool take_undecoded(const UndecodedMessage& message) = 0;
  void on_message(PeerMessage message) final { receive(std::move(message)); }
};

// The implementation of TcpTransport, on any network: its receivers, its peers, the connections it has accepted, and
// what they share. Hold it in a shared_ptr.
class TcpHub final : public Transport, public std::enable_shared_from_this<TcpHub> {
 public:
  // Names are looked up by the network, not by TcpOptions::lookup.
  TcpHub(net::Network& network, TcpOptions options);
  ~TcpHub() override;

  // Turns TLS on; call it before the rest. The guard must outlive `stop`.
  void set_guard(PeerGuard& guard) { guard_ = &guard; }
  // Closes the connections that the guard does not keep, and dials again where that would give a better one.
  void recheck();
  // The issue time of the certificate on this peer's incoming connection; nullopt if there is none.
  [[nodiscard]] std::optional<WallTime> certificate_issued(NodeId peer) const;
  // `tell` is called, in a later task, whenever a peer that this node accepts refuses this node's certificate or plain
  // text.
  void on_shut_out(std::function<void(NodeId)> tell) { tell_shut_out_ = std::move(tell); }
  // Called by an outgoing connection.
  void refused_by(NodeId peer, const net::Proof& proof, ErrorCode why);

  // As in TcpTransport.
  Result<void> listen(std::string_view address);
  [[nodiscard]] std::string listening_at() const;
  void attach(GroupId group, TransportReceiver& receiver) override { receivers_[group] = &receiver; }
  // Gives `receiver` all hints, and the messages of the groups that are not attached. Each of those has its own genesis
  // and directories, so only messages of the transport's own cluster identify a peer, and `receiver` gets none from a
  // machine that is known not to be the member. Call it before `listen`.
  void attach_others(GroupsReceiver& receiver, bool offers_undecoded) {
    other_groups_ = &receiver;
    offers_undecoded_ = offers_undecoded;
  }
  [[nodiscard]] bool offers_undecoded() const { return offers_undecoded_; }
  // Logs and counts the error, and closes the connection if it is still open.
  void report_malformed(InboundId connection, const Error& error);
  [[nodiscard]] bool has_other_groups() const { return other_groups_ != nullptr; }
  [[nodiscard]] bool identifies(GroupId group, const Sender& sender) const {
    return sender.cluster == options_.self.cluster || is_attached(group);
  }
  [[nodiscard]] bool is_attached(GroupId group) const { return other_groups_ == nullptr || receivers_.contains(group); }
  // For a sender with queues of its own. `bulk_room` returns how many more bytes keep the bulk connection to `peer`
  // busy, without making later messages wait for long. The last message may exceed that. `call` runs whenever a write
  // on any bulk connection has ended, and must not call this object.
  [[nodiscard]] std::size_t bulk_room(NodeId peer) const;
  void when_bulk_is_written(std::function<void()> call) { bulk_written_ = std::move(call); }
  // The traffic since the last call. It is recorded only after `attach_others`.
  [[nodiscard]] TrafficByPeer take_traffic() { return std::exchange(traffic_, {}); }
  void detach(GroupId group) override;
  void send(PeerMessage message) override { enqueue(message); }
  void enqueue(const PeerMessage& message);
  void enqueue(const Message& message, const Sender& sender);
  // For `count` messages of groups that are not attached, for all of which `is_bulk` gives `bulk`.
  void enqueue_encoded(NodeId to, bool bulk, ByteView messages, std::size_t count);
  void flush() override;
  void members(GroupId group, std::span<const Member> members) override;
  void set_addresses(std::map<NodeId, std::string> addresses);
  // Of the addresses in the options, only those that differ from a first member's stay ahead of the log's.
  void prefer_changed_addresses(std::span<const Member> first_members);
  // Gives `server` each accepted stream that begins with `http_preamble`, without those bytes.
  void serve_http(net::Accepted server) { http_server_ = std::move(server); }
  // The address in this node's Hello. It is empty while the options and the log have different ones.
  [[nodiscard]] std::string claimed_address() const;
  // The address in the Hello of a peer that is connected to this node; empty if there is none.
  [[nodiscard]] std::string address_claimed_by(NodeId node) const;
  void set_silence_timeout(Duration timeout);
  // For the messages about a cluster with the same name and another id. A Hello has only the id.
  void set_first_members(std::string list) { first_members_ = std::move(list); }
  // A peer has connected, and says which address its log has for it.
  void heard_from(NodeId node, const std::string& address);
  void stop();
  [[nodiscard]] TcpStats stats() const;
  // The connection errors of the first few unreachable peers; empty if there are none.
  [[nodiscard]] std::string why_unreachable() const;
  // Whether the last attempt to connect to this peer was refused with `wrong_cluster`.
  [[nodiscard]] bool is_of_other_cluster(NodeId peer) const;
  // Whether this member is connected. A machine that it has replaced does not count.
  [[nodiscard]] bool is_connected(const Member& member) const;

  // For peers and connections.
  [[nodiscard]] Executor& executor() { return executor_; }
  [[nodiscard]] net::Network& network() { return network_; }
  [[nodiscard]] const TcpOptions& options() const { return options_; }
  [[nodiscard]] PeerGuard* guard() const { return guard_; }  // null without TLS
  void log(LogLevel level, const std::string& key, std::string line);
  [[nodiscard]] Duration handshake_timeout() const;
  // The Hello for `peer`, on a bulk or an urgent connection.
  [[nodiscard]] wire::Hello hello_to(NodeId peer, bool bulk) const;
  // As PeerGuard::admit. Comes before any use of a Hello.
  [[nodiscard]] Result<void> check_proof(const net::Proof& proof, NodeId claimed) const;
  // Whether to accept the node that sent this Hello. `expected`: the node that we dialled, or `nobody`.
  [[nodiscard]] Result<void> check(const wire::Hello& theirs, NodeId expected) const;
  // What this node adds to a refusal with `wrong_cluster`, its own or a peer's; perhaps nothing.
  [[nodiscard]] std::string own_first_members() const;
  // Whether the machine that has answered at `dialled`, and says that it is reached at `claimed`, is known not to be
  // this member.
  [[nodiscard]] bool is_other_machine(const TcpPeer& peer, const std::string& dialled,
                                      const std::string& claimed) const;
  // Whether nothing shows that the machine at `dialled`, which is not the configured address, is the member.
  [[nodiscard]] bool may_be_other_machine(const TcpPeer& peer, const std::string& dialled,
                                          const std::string& claimed) const;
  // The counters of a peer. All nodes that no configuration names share one set.
  [[nodiscard]] TcpPeerStats& counters(NodeId peer);
  [[nodiscard]] PeerTraffic& traffic(NodeId peer) { return traffic_[peer]; }
  // Receivers are notified later, not from inside this call.
  void report_unreachable(NodeId peer);
  void bulk_written() const {
    if (bulk_written_) bulk_written_();
  }
  // The peer's machine has refused a connection.
  void on_connection_refused(NodeId peer);

  // For accepted connections.

  [[nodiscard]] const net::Accepted& http_server() const { return http_server_; }
  // False if the connection may be from a copy of the member, at an address that no operator has given to this node.
  [[nodiscard]] bool is_from_given_address(const TcpInbound& connection) const;
  // Whether the connection has another start of its peer than the accepted one, which is connected too.
  [[nodiscard]] bool is_clone_of_connected(const TcpInbound& connection) const;
  // Counts a refused handshake. `unreadable`: the other side did not speak Keel's protocol at all.
  void count_refusal(bool unreadable);
  // Refuses a second machine with the id of a connected peer. Error: `exists`.
  [[nodiscard]] Result<void> check_single(const wire::Hello& theirs, const std::string& from);
  // Called when the handshake is done. Closes an older connection of the same peer for the same purpose.
  void admitted(TcpInbound& connection);
  void gone(TcpInbound& connection);
  // Call this when a connection's messages have named their sender, for the first time or differently.
  void choose_machine(NodeId node);
  // Whether the sender leads a cluster of which this very directory is a member.
  [[nodiscard]] bool is_from_own_leader(const PeerMessage& message) const;
  // The receiver may stop the transport: check `is_closed` before going on.
  void deliver(PeerMessage&& message);
  // Likewise. Returns false if the message must be decoded and delivered.
  [[nodiscard]] bool offer(const UndecodedMessage& message) {
    return !is_attached(message.head.group) && other_groups_->take_undecoded(message);
  }

 private:
  void accepted(std::unique_ptr<net::Stream> stream);
  bool make_room_for_connection();
  [[nodiscard]] const TcpInbound* connection_from(NodeId node) const;
  [[nodiscard]] const Member* find_member(NodeId node) const;
  [[nodiscard]] bool is_single(const TcpInbound& connection, const std::string& rival_address) const;
  [[nodiscard]] const TcpInbound* best_connection_from(NodeId node) const;
  [[nodiscard]] const TcpInbound* leader_among(NodeId node) const;
  [[nodiscard]] bool is_stand_in(const TcpPeer& peer, const std::string& dialled, const std::string& claimed) const;
  [[nodiscard]] bool has_member_connected(const TcpPeer& peer, const std::string& address) const;
  [[nodiscard]] std::string follow_recorded_address(NodeId node);
  void mark_strays(const TcpPeer& peer);
  void set_own_address(const std::string& address);
  [[nodiscard]] TcpPeer* peer_for(GroupId group, NodeId to, const Sender& sender);
  [[nodiscard]] TcpPeer* peer_for(NodeId to, std::size_t messages);
  void add_guest(NodeId node);
  void update_peers();
  void tell_receivers(void (TransportReceiver::*hint)(NodeId), NodeId peer);

  net::Network& network_;
  Executor& executor_;
  TcpOptions options_;
  const Duration first_silence_timeout_ = options_.silence_timeout;
  Result<void> fit_;  // result of `validate(options_)`; after an error nothing is opened
  LimitedLog log_;
  std::function<void(NodeId)> tell_shut_out_;
  PeerGuard* guard_ = nullptr;
  std::map<GroupId, TransportReceiver*> receivers_;
  GroupsReceiver* other_groups_ = nullptr;
  bool offers_undecoded_ = false;
  std::function<void()> bulk_written_;
  TrafficByPeer traffic_;
  std::map<GroupId, std::map<NodeId, Member>> members_;  // without this node
  std::map<NodeId, std::string> guests_;                 // connected nodes that no group names, but that are answered
  std::string own_address_;                              // as a group has named it
  std::string first_members_;
  Incarnation own_directory_{};             // as this node's messages name it
  std::map<NodeId, std::string> outdated_;  // addresses in the log that the options have replaced
  net::Accepted http_server_;
  std::map<NodeId, std::unique_ptr<TcpPeer>> peers_;
  std::set<NodeId> unreachable_;  // to be reported; if not empty, a task for that is queued
  std::unique_ptr<net::Listener> listener_;
  std::vector<std::shared_ptr<TcpInbound>> inbound_;  // oldest first
  std::uint64_t last_inbound_ = 0;                    // see InboundId
  TcpPeerStats others_;
  TcpStats totals_;
  bool stopped_ = false;
};

}  // namespace keel
