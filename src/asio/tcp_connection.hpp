#pragma once

#include <array>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <boost/asio/buffer.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/read.hpp>
#include <boost/asio/write.hpp>

#include "asio/tcp_hub.hpp"
#include "keel/wire/codec.hpp"
#include "keel/wire/handshake.hpp"

namespace keel {

// One socket, and what both directions need: the handshake and its deadline, keepalives, and closing. Handlers queued
// in the loop share the connection; after `close` none of them does anything, and the hub may be gone.
class TcpConnection : public std::enable_shared_from_this<TcpConnection> {
 public:
  using Socket = boost::asio::ip::tcp::socket;

  virtual ~TcpConnection() = default;
  TcpConnection(const TcpConnection&) = delete;
  TcpConnection& operator=(const TcpConnection&) = delete;

  // The hub's silence timeout has changed, and most likely the peer's too.
  void restart_keepalives();
  void close();
  [[nodiscard]] bool closed() const { return closed_; }

 protected:
  TcpConnection(TcpHub& hub, Socket socket) : hub_(hub), socket_(std::move(socket)) {}

  // The connection was ended by the peer, the system, the deadline or silence: logs the reason and closes.
  virtual void lost(const std::string& why) = 0;
  // The peer sent something that is not part of the protocol.
  virtual void unreadable(const Error& error) = 0;
  // Closes, and tells the owner.
  virtual void end() = 0;
  // Sends a keepalive, unless a write is in progress.
  virtual void keep_alive() = 0;

  void send_without_delay();  // TCP_NODELAY: small messages leave at once
  // Limits the time until the handshake is done.
  void set_deadline();
  // Called when the handshake is done. Sends keepalives, and closes the connection once nothing has arrived for the
  // longer of both sides' silence timeouts. That time is counted in ticks that this loop has run, so that a pause of
  // this process does not count as silence of the peer.
  void start_keepalives(Duration their_silence_timeout);
  void heard() { silent_ticks_ = 0; }
  // Whether something arrived within half the silence timeout, or a little more.
  [[nodiscard]] bool heard_lately() const { return silent_ticks_ <= ticks_of_silence / 2; }

  // Wraps a handler for the socket: it is not called once the connection is closed, and errors go to `lost`.
  template <class Then>
  auto handler(Then then) {
    return [self = shared_from_this(), then = std::move(then)](const boost::system::error_code& error,
                                                               const auto&... results) mutable {
      if (self->closed_) return;
      if (error) return self->lost(in_words(error));
      then(results...);
    };
  }

  // Reads exactly one greeting, because messages may follow it.
  template <class Then>
  void read_greeting(Then then) {
    heard_.resize(wire::handshake_prefix_bytes);
    boost::asio::async_read(socket_, boost::asio::buffer(heard_),
                            handler([this, then = std::move(then)](std::size_t) mutable {
                              const auto size = wire::handshake_size(heard_);
                              if (!size) return unreadable(size.error());
                              read_rest_of_greeting(*size, std::move(then));
                            }));
  }

  template <class Then>
  void write_greeting(std::vector<std::byte> bytes, Then then) {
    spoken_ = std::move(bytes);
    boost::asio::async_write(socket_, boost::asio::buffer(spoken_),
                             handler([then = std::move(then)](std::size_t) mutable { then(); }));
  }

  template <class Then>
  void write_keepalive(Then then) {
    static constexpr std::array<std::byte, wire::length_prefix_bytes> keepalive{};
    boost::asio::async_write(socket_, boost::asio::buffer(keepalive),
                             handler([then = std::move(then)](std::size_t) mutable { then(); }));
  }

  // Tells the peer why, and closes.
  void refuse(const Error& error);

  [[nodiscard]] static std::string in_words(const boost::system::error_code& error);

  TcpHub& hub_;
  Socket socket_;

 private:
  static constexpr int ticks_of_silence = 4;

  template <class Then>
  void read_rest_of_greeting(std::size_t size, Then then) {
    heard_.resize(size);
    boost::asio::async_read(socket_, boost::asio::buffer(heard_) + wire::handshake_prefix_bytes,
                            handler([this, then = std::move(then)](std::size_t) mutable { then(ByteView(heard_)); }));
  }
  // Runs `then` after `time`, unless closed. There is one such timer: a new call replaces the last.
  void after(Duration time, void (TcpConnection::*then)());
  void on_deadline();
  void tick();

  std::vector<std::byte> heard_;   // the greeting being read
  std::vector<std::byte> spoken_;  // the greeting being written
  TimerId timer_{};
  Duration tick_{};
  int silent_ticks_ = 0;  // since something arrived
  bool closed_ = false;
};

}  // namespace keel
