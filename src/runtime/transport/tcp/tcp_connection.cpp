#include "runtime/transport/tcp/tcp_connection.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "keel/wire/codec.hpp"

namespace keel {

namespace {

double in_seconds(Duration time) { return std::chrono::duration<double>(time).count(); }

}  // namespace

void TcpConnection::set_deadline(Duration waited) {
  after(hub_.handshake_timeout(), [this, total = waited + hub_.handshake_timeout()] {
    if (needs_more_time()) return set_deadline(total);
    lost(fmt::format("handshake not completed within {} s", in_seconds(total)));
  });
}

void TcpConnection::start_keepalives(Duration their_silence_timeout) {
  const Duration longest = std::chrono::hours(1);  // the peer's value may be anything
  tick_ = std::max(hub_.options().silence_timeout, std::min(their_silence_timeout, longest)) / ticks_of_silence;
  after(tick_, [this] { tick(); });
}

void TcpConnection::restart_keepalives() {
  if (tick_ == Duration()) return;  // still in its handshake
  start_keepalives(Duration());
  keep_alive();
}

// Closes with a reset: a peer that is reachable notices at once, and the kernel does not keep unsent data for one that
// is not.
void TcpConnection::tick() {
  if (silent_ticks_++ == ticks_of_silence) {
    stream().reset_when_closed();
    return lost(fmt::format("nothing received for {} s", in_seconds(tick_ * ticks_of_silence)));
  }
  after(tick_, [this] { tick(); });
  keep_alive();
}

void TcpConnection::refuse(const Error& error) {
  write_greeting(wire::encode(wire::Welcome{error.code, error.message}), [this] {
    stream().end_writing();
    end();
  });
}

void TcpConnection::read_greeting(std::move_only_function<void(ByteView)> then) {
  heard_.resize(wire::handshake_prefix_bytes);
  read_all(heard_, [this, then = std::move(then)]() mutable {
    if (hands_over(heard_)) return;
    const auto size = wire::handshake_size(heard_);
    if (!size && net::may_be_tls(heard_))
      return unreadable({ErrorCode::unsupported, "it speaks TLS, and this node has no `TlsOptions::directory`"});
    if (!size) return unreadable(size.error());
    heard_.resize(*size);
    read_all(std::span(heard_).subspan(wire::handshake_prefix_bytes),
             [this, then = std::move(then)]() mutable { then(heard_); });
  });
}

void TcpConnection::write_greeting(std::vector<std::byte> bytes, Task then) {
  spoken_ = std::move(bytes);
  write_all(ByteView(spoken_), std::move(then));
}

void TcpConnection::write_keepalive(Task then) {
  static constexpr std::array<std::byte, wire::length_prefix_bytes> keepalive{};
  write_all(ByteView(keepalive), std::move(then));
}

}  // namespace keel
