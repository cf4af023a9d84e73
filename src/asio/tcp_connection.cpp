#include "asio/tcp_connection.hpp"

#include <algorithm>
#include <tuple>

#include <boost/asio/error.hpp>
#include <fmt/format.h>

namespace keel {

namespace {

double in_seconds(Duration time) { return std::chrono::duration<double>(time).count(); }

}  // namespace

void TcpConnection::close() {
  if (std::exchange(closed_, true)) return;
  hub_.executor().cancel(std::exchange(timer_, TimerId{}));
  boost::system::error_code ignored;
  std::ignore = socket_.close(ignored);
}

void TcpConnection::send_without_delay() {
  boost::system::error_code ignored;
  std::ignore = socket_.set_option(boost::asio::ip::tcp::no_delay(true), ignored);
}

void TcpConnection::after(Duration time, void (TcpConnection::*then)()) {
  AsioExecutor& executor = hub_.executor();
  executor.cancel(timer_);
  timer_ = executor.at(executor.now() + time, [weak = weak_from_this(), then] {
    const auto self = weak.lock();
    if (self && !self->closed_) ((*self).*then)();
  });
}

void TcpConnection::set_deadline() { after(hub_.handshake_timeout(), &TcpConnection::on_deadline); }

void TcpConnection::on_deadline() {
  lost(fmt::format("handshake not completed within {} s", in_seconds(hub_.handshake_timeout())));
}

void TcpConnection::start_keepalives(Duration their_silence_timeout) {
  const Duration longest = std::chrono::hours(1);  // the peer's value may be anything
  tick_ = std::max(hub_.options().silence_timeout, std::min(their_silence_timeout, longest)) / ticks_of_silence;
  after(tick_, &TcpConnection::tick);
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
    boost::system::error_code ignored;
    std::ignore = socket_.set_option(boost::asio::socket_base::linger(true, 0), ignored);
    return lost(fmt::format("nothing received for {} s", in_seconds(tick_ * ticks_of_silence)));
  }
  after(tick_, &TcpConnection::tick);
  keep_alive();
}

void TcpConnection::refuse(const Error& error) {
  write_greeting(wire::encode(wire::Welcome{error.code, error.message}), [this] {
    boost::system::error_code ignored;
    std::ignore = socket_.shutdown(Socket::shutdown_send, ignored);
    end();
  });
}

std::string TcpConnection::in_words(const boost::system::error_code& error) {
  if (error == boost::asio::error::eof) return "the peer closed the connection";
  return error.message();
}

}  // namespace keel
