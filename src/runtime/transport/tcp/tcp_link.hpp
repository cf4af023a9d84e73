#pragma once

#include <cstdint>
#include <memory>
#include <random>
#include <string>

#include "keel/transport/tcp_options.hpp"
#include "keel/wire/codec.hpp"
#include "runtime/net/stream.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "runtime/transport/tcp/peer_guard.hpp"

namespace keel {

class TcpHub;
class TcpOutbound;
class TcpPeer;
class TcpTrial;

// One of the two connections to a peer, with its send queue. The connection is redialled whenever it breaks.
//
// The transport detects silence with keepalives of its own, because TCP takes minutes.
class TcpLink {
 public:
  static constexpr std::size_t most_room = 256u << 10;

  TcpLink(TcpHub& hub, TcpPeer& peer, bool bulk);
  ~TcpLink();
  TcpLink(const TcpLink&) = delete;
  TcpLink& operator=(const TcpLink&) = delete;

  [[nodiscard]] TcpPeer& peer() const { return peer_; }
  [[nodiscard]] bool bulk() const { return bulk_; }

  // Called when the peer's address has changed.
  void redial();
  void leave(const std::string& address) {
    if (dialled_ == address) redial();
  }
  [[nodiscard]] bool is_at_other_machine() const;
  void restart_keepalives();
  // As TcpHub::recheck.
  void recheck();
  [[nodiscard]] bool is_encrypted() const { return up_ && uses_tls_; }
  void send(const PeerMessage& message);
  void send(const Message& message, const Sender& sender);
  void send_encoded(ByteView messages, std::size_t count);
  void flush();
  [[nodiscard]] bool is_up() const { return up_; }
  // Whether the link has reached a machine whose Hello has no address.
  [[nodiscard]] bool is_at_unrecorded_address() const { return up_ && claimed_.empty(); }
  // As TcpHub::bulk_room.
  [[nodiscard]] std::size_t room() const;
  void add_queued(TcpPeerStats& stats) const;

  // Called by the connection.
  void greeted(std::string claimed) { claimed_ = std::move(claimed); }
  void up();
  // False if a write is already in progress.
  [[nodiscard]] bool begin_writing();
  void written();
  void refused(ErrorCode code, std::string line);
  void unreadable(const Error& error);
  void tls_failed(const Error& why);
  void lost(const std::string& why);
  // `down` follows, and dials again at once if there is an older certificate to try.
  void certificate_refused(RefusedCertificate which) { refused_ = which; }
  void down();

  // Called by the TcpTrial. Both functions close the trial.
  void trial_passed();
  void trial_failed(RefusedCertificate which, const std::string& why);

 private:
  [[nodiscard]] bool has_room() const;
  template <class... Parts>
  void enqueue(const Parts&... message);
  [[nodiscard]] bool adapts_window() const;
  void adapt_window();
  [[nodiscard]] bool is_outdated() const;
  void begin_trial(CertificateChoice choice);
  void end_trial();
  void renew();
  void return_to_configured_address_later();
  [[nodiscard]] bool choose_older(RefusedCertificate which);
  // Connects to `dialled_`. Returns null while the host name is being looked up.
  [[nodiscard]] Result<std::unique_ptr<net::Stream>> connect();
  void dial();
  void dial_later();
  void drop_queue();
  void drop_connection();

  TcpHub& hub_;
  TcpPeer& peer_;
  bool bulk_;
  std::shared_ptr<TcpOutbound> connection_;  // null while waiting to dial, or without an address
  std::string dialled_;                      // the address of the last attempt
  std::string claimed_;  // the address in the Hello of the dialled machine; empty without a connection
  bool up_ = false;
  Instant up_since_{};
  bool uses_tls_ = false;         // the last attempt used TLS
  bool tries_plain_ = false;      // the next attempt uses plain text, because TLS has failed and is not required
  bool wants_renewal_ = false;    // reconnect when the write in progress has ended
  std::uint64_t generation_ = 0;  // the guard's generation at the last attempt
  CertificateChoice choice_;      // the certificates of the connection, or of the next attempt
  RefusedCertificate refused_ = RefusedCertificate::none;  // in the attempt that is ending
  std::shared_ptr<TcpTrial> trial_;                        // only while the link is up
  CertificateChoice trial_choice_;
  std::uint64_t trial_generation_ = 0;  // the guard's generation at the last trial
  Instant next_trial_{};                // no trial begins before this time, unless the guard's generation changes
  Instant next_fallback_{};             // until then, a refused attempt is not repeated with older certificates
  bool writing_ = false;
  wire::Encoded queue_;
  std::size_t queued_messages_ = 0;
  std::size_t writing_messages_ = 0;
  std::size_t writing_bytes_ = 0;
  Instant writing_since_{};
  std::size_t window_ = 4 * most_room;  // limits `room`, for the queue and the write in progress together
  ScopedTimer dial_timer_;
  std::size_t failures_ = 0;  // failed attempts to connect; selects the peer's address for the next attempt
  Duration backoff_;
  std::mt19937_64 random_;
};

}  // namespace keel
