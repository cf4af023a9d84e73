#pragma once

#include <array>
#include <cstddef>
#include <string>

#include "keel/wire/codec.hpp"
#include "runtime/transport/tcp/tcp_connection.hpp"

namespace keel {

class TcpLink;

// A dialled connection, on which this node sends. Only keepalives arrive on it.
class TcpOutbound final : public TcpConnection {
 public:
  // Reports every change to `link` until it is closed.
  TcpOutbound(TcpHub& hub, TcpLink& link, std::unique_ptr<net::Stream> dialled);

  void start();
  // Writes all of `out`, and replaces it with an empty buffer that can be filled meanwhile. One write at a time.
  void send(wire::Encoded& out);

 private:
  void on_lost(const Error& why) override;
  void lost(const std::string& why) override;
  void unreadable(const Error& error) override;
  void end() override;
  void keep_alive() override;
  void on_welcome(ByteView bytes);
  void on_hello(ByteView bytes);
  void up(Duration their_silence_timeout);
  void listen();
  // Progress of a large message shows that the peer acknowledges data.
  void on_partly_written(std::size_t) override { heard(); }

  TcpLink& link_;
  bool has_written_ = false;  // the Hello was written
  bool is_answered_ = false;  // a Welcome has arrived
  std::array<std::byte, 64> keepalives_{};
  wire::Encoded writing_;
};

}  // namespace keel
