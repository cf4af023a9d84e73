#pragma once

#include <string>

#include "runtime/transport/tcp/message_reader.hpp"
#include "runtime/transport/tcp/tcp_connection.hpp"

namespace keel {

// An accepted connection, on which this node receives.
class TcpInbound final : public TcpConnection {
 public:
  TcpInbound(TcpHub& hub, std::unique_ptr<net::Stream> accepted, std::uint64_t number);

  void start();
  [[nodiscard]] std::uint64_t number() const { return number_; }
  // Logs and counts the error, and closes the connection.
  void malformed(const Error& error);
  // Closes the connection if PeerGuard::keep refuses it.
  void recheck();
  // The peer's id; `nobody` until the handshake is done.
  [[nodiscard]] NodeId peer() const { return peer_; }
  // Whether this connection excludes a new one with this Hello: it is alive, and of the same peer for the same purpose.
  // Also sends a keepalive: if the peer has restarted, its machine answers with a reset, which ends this connection.
  [[nodiscard]] bool excludes(const wire::Hello& hello);
  [[nodiscard]] bool replaced_by(const TcpInbound& newer) const;
  [[nodiscard]] const std::string& address() const { return address_; }
  // Where the peer's own log has the peer, by its Hello. Empty if the peer runs elsewhere: see tcp_addresses.cpp.
  [[nodiscard]] const std::string& reached_at() const { return reached_at_; }
  // The fields of Sender in the last message that identified the peer; 0 before the first.
  [[nodiscard]] Incarnation directory() const { return directory_; }
  [[nodiscard]] Index added() const { return added_; }
  [[nodiscard]] Run run() const { return run_; }
  // Whether this connection has carried a heartbeat of this node's leader.
  [[nodiscard]] bool has_led() const { return has_led_; }
  // A stray is a machine that is known not to be the member with its id. Its messages reach only attached groups, which
  // tell the sender so.
  void set_stray(bool is_stray) { is_stray_ = is_stray; }
  [[nodiscard]] bool is_from_machine_of(const TcpInbound& other) const {
    return peer_ == other.peer_ && host_ == other.host_ && reached_at_ == other.reached_at_;
  }

 private:
  void lost(const std::string& why) override;
  void unreadable(const Error& error) override;
  void end() override;
  void keep_alive() override;
  [[nodiscard]] bool hands_over(ByteView prefix) override;
  [[nodiscard]] Result<void> check_proof(NodeId claimed);
  void on_hello(ByteView bytes);
  void on_welcome(const wire::Hello& hello, ByteView bytes);
  void receive();
  void on_bytes(std::size_t count);
  void identify(const PeerMessage& message);
  void offer(PeerMessage& head);
  [[nodiscard]] std::string who() const;

  const std::uint64_t number_;
  net::Address from_;    // numeric address of the peer
  std::string address_;  // `from_` as text
  std::string host_;     // without the port, which changes; identifies unknown peers
  std::string reached_at_;
  NodeId peer_{};
  Incarnation directory_{};
  Index added_{};
  Run run_{};
  bool has_led_ = false;
  bool is_stray_ = false;
  bool bulk_ = false;     // the connection's purpose, from the peer's Hello
  bool writing_ = false;  // a keepalive is being written
  MessageReader reader_;
  std::optional<Instant> waiting_since_;  // for the rest of a message; only with other groups
};

}  // namespace keel
