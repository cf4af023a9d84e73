#pragma once

#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "keel/wire/peer_message.hpp"
#include "runtime/transport/tcp/tcp_link.hpp"

namespace keel {

// Which of the two connections to a peer a message takes.
//
// By kind, not by size, so that messages of one kind stay in order: a follower refuses appends that are out of order,
// and the commands of one caller must arrive in order too. "Campaign now" follows the entries that were sent before it:
// a target without them would lose the election to a node that has them.
[[nodiscard]] inline bool is_bulk(const Message& message) {
  return std::holds_alternative<AppendRequest>(message.body) || std::holds_alternative<TimeoutNow>(message.body);
}
[[nodiscard]] inline bool is_bulk(const PeerMessage& message) {
  if (const auto* raft = std::get_if<Message>(&message.body)) return is_bulk(*raft);
  return std::holds_alternative<ForwardRequest>(message.body) || std::holds_alternative<SnapshotPart>(message.body) ||
         std::holds_alternative<DataPart>(message.body);
}

// A peer that this node sends to. It has two connections, so that urgent messages never wait for large ones.
class TcpPeer {
 public:
  TcpPeer(TcpHub& hub, NodeId id);
  TcpPeer(const TcpPeer&) = delete;
  TcpPeer& operator=(const TcpPeer&) = delete;

  [[nodiscard]] NodeId id() const { return counters_.peer; }
  [[nodiscard]] const std::string& address() const { return counters_.address; }
  [[nodiscard]] std::string name() const;  // "node 2 at 127.0.0.1:7102"

  // Reconnects if the address has changed.
  void set_address(const std::string& address);
  // Records the address that the peer's own log has for it. This node's log may lag, so the links try both in turn.
  void heard_from(const std::string& address) { own_address_ = address; }
  // The peer's start that this node has accepted, as its last message to the peer has said.
  void set_accepted_run(Run run) { accepted_run_ = run; }
  [[nodiscard]] Run accepted_run() const { return accepted_run_; }
  [[nodiscard]] bool is_at_unrecorded_address() const {
    return urgent_.is_at_unrecorded_address() || bulk_.is_at_unrecorded_address();
  }
  // More addresses to try after the configured and the advertised address. Empty ones are ignored.
  void set_fallbacks(std::vector<std::string> addresses) { fallbacks_ = std::move(addresses); }
  // Disconnects from these addresses and does not try them again until the next call. `instead` is tried after all
  // others. Also disconnects from a machine that is known not to be the member.
  void avoid(std::vector<std::string> addresses, std::string instead);
  [[nodiscard]] std::vector<std::string> addresses() const;
  // Queues the message, or drops it and reports the peer as unreachable.
  void send(const PeerMessage& message);
  void send(const Message& message, const Sender& sender);
  void send_encoded(bool bulk, ByteView messages, std::size_t count) {
    (bulk ? bulk_ : urgent_).send_encoded(messages, count);
  }
  void flush();
  void redial();
  [[nodiscard]] std::size_t bulk_room() const { return bulk_.room(); }
  void restart_keepalives();
  void recheck();

  // Called by a link that has come up.
  void up();
  // Called by a link that has failed.
  void note_trouble(Error why) { trouble_ = std::move(why); }
  // Why the peer is not connected; empty if it is, or no attempt has ended yet.
  [[nodiscard]] const std::optional<Error>& trouble() const { return trouble_; }
  [[nodiscard]] TcpPeerStats& counters() { return counters_; }
  [[nodiscard]] TcpPeerStats stats() const;

 private:
  [[nodiscard]] bool connected() const { return urgent_.is_up() && bulk_.is_up(); }

  TcpHub& hub_;
  TcpPeerStats counters_;
  std::string own_address_;
  Run accepted_run_{};
  std::vector<std::string> fallbacks_;
  std::vector<std::string> avoided_;
  std::string instead_;
  std::optional<Error> trouble_;
  TcpLink urgent_;
  TcpLink bulk_;
};

}  // namespace keel
