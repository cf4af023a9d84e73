#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "runtime/net/connection.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"

namespace keel {

// What both directions of a connection between peers need: the handshake and its deadline, and keepalives. After
// `close` the hub may be gone.
class TcpConnection : public net::Connection {
 public:
  // Call this when the hub's silence timeout has changed. Most likely the peer's has changed too.
  void restart_keepalives();

 protected:
  TcpConnection(TcpHub& hub, std::unique_ptr<net::Stream> stream)
      : Connection(hub.executor(), std::move(stream)), hub_(hub) {}

  void on_lost(const Error& why) override { lost(why.message); }
  // The connection was ended by the peer, the system, the deadline or silence: logs the reason and closes.
  virtual void lost(const std::string& why) = 0;
  // The peer sent something that is not part of the protocol.
  virtual void unreadable(const Error& error) = 0;
  // Closes, and tells the owner.
  virtual void end() = 0;
  // Sends a keepalive, unless a write is in progress.
  virtual void keep_alive() = 0;
  // Called with the first bytes of each greeting. Returns true if another protocol has got the stream.
  [[nodiscard]] virtual bool hands_over(ByteView /*prefix*/) { return false; }

  // Limits the time until the handshake is done. TLS may extend it.
  void set_deadline(Duration waited = {});
  // Called when the handshake is done. Sends keepalives, and closes the connection once nothing has arrived for the
  // longer of both sides' silence timeouts. That time is counted in ticks that this loop has run, so that a pause of
  // this process does not count as silence of the peer.
  void start_keepalives(Duration their_silence_timeout);
  void heard() { silent_ticks_ = 0; }
  // Whether something arrived within half the silence timeout, or a little more.
  [[nodiscard]] bool heard_lately() const { return silent_ticks_ <= ticks_of_silence / 2; }

  // Reads exactly one greeting, because messages may follow it.
  void read_greeting(std::move_only_function<void(ByteView)> then);
  void write_greeting(std::vector<std::byte> bytes, Task then);
  void write_keepalive(Task then);
  // Tells the peer why, and closes.
  void refuse(const Error& error);

  TcpHub& hub_;

 private:
  static constexpr int ticks_of_silence = 4;

  void tick();

  std::vector<std::byte> heard_;   // the greeting being read
  std::vector<std::byte> spoken_;  // the greeting being written
  Duration tick_{};
  int silent_ticks_ = 0;  // since something arrived
};

}  // namespace keel
