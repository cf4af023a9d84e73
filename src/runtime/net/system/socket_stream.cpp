#include "runtime/net/system/socket_stream.hpp"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <chrono>
#include <system_error>
#include <utility>

#include "core/base/assert.hpp"

namespace keel::net {

namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds between_looks{10};
constexpr std::int64_t least_buffer = 4 << 10;       // with less in flight, a long round trip has other causes
constexpr std::int64_t least_proof = 32 << 10;       // a slow link may pass a shorter burst at once
constexpr std::int64_t greatest_buffer = 128 << 10;  // from here on the kernel chooses, until a queue builds up

// Bytes that were written and are not acknowledged yet.
std::int64_t unacknowledged(int socket) {
  int left = 0;
  return ::ioctl(socket, SIOCOUTQ, &left) == 0 ? left : 0;
}

}  // namespace

// The buffer holds at least four segments, because the receiver may delay its acknowledgement of a single one by 40 ms.
// Segments as large as on the loopback interface mean that there is no slow link, and nothing is limited.
void SendLimit::begin(int socket) {
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0) return;
  const std::int64_t segments = 4 * std::int64_t{info.tcpi_snd_mss};
  if (segments > greatest_buffer / 2) return;
  least_ = std::max(least_buffer, segments);
  set(socket, least_);
}

// The kernel holds twice the buffer size that is set. It appends to an unsent packet without checking that size, so
// without this limit it would accept more the faster this thread writes. A socket without room is not writable, so the
// caller does not spin.
std::size_t SendLimit::room(int socket) const {
  if (buffer_ >= greatest_buffer) return static_cast<std::size_t>(buffer_);
  return static_cast<std::size_t>(std::clamp<std::int64_t>(2 * buffer_ - unacknowledged(socket), 0, buffer_));
}

void SendLimit::adjust(int socket, Instant now, std::size_t written, bool more) {
  outstanding_ += static_cast<std::int64_t>(written);
  if (least_ == 0 || now < next_look_) return;
  next_look_ = now + between_looks;
  tcp_info info{};
  socklen_t size = sizeof info;
  if (::getsockopt(socket, IPPROTO_TCP, TCP_INFO, &info, &size) != 0 || info.tcpi_rtt == 0) return;
  const Duration round_trip = std::chrono::microseconds(info.tcpi_rtt);
  least_round_trip_ = std::min(least_round_trip_, round_trip);
  const Duration allowed = least_round_trip_ + most_delay_;

  const auto in_flight = static_cast<std::int64_t>(info.tcpi_unacked) * info.tcpi_snd_mss;
  const bool in_use = 2 * in_flight >= buffer_ || round_trip < 1ms;  // too short to see anything in flight
  // The kernel's round trip is an average, and stays short for a while after a queue has formed. So what is in flight
  // must also be no more than the link has lately delivered in a short round trip. The same goes for the buffer,
  // because a thread that seldom runs finds nothing in flight even on a slow link.
  const Duration short_round_trip = least_round_trip_ + most_delay_ / 2;
  const std::chrono::duration<double> elapsed = now - std::exchange(last_look_, now);
  const std::int64_t acknowledged = take_acknowledged(socket);
  delivered_ += acknowledged;
  const bool is_proven = delivered_ >= std::max(2 * buffer_, least_proof);
  const bool drains = is_proven && static_cast<double>(acknowledged) * short_round_trip >=
                                       static_cast<double>(std::max(in_flight, buffer_)) * elapsed;
  if (round_trip > allowed && in_flight > least_) {
    // Up to twice the buffer is in flight, so the share alone could make the buffer grow while the queue is too long.
    set(socket, std::min(buffer_, in_flight * (allowed / 1us) / (round_trip / 1us)));
  } else if (more && in_use && drains && buffer_ < greatest_buffer && round_trip < short_round_trip) {
    set(socket, 2 * buffer_);
    next_look_ = now + 2 * most_delay_;  // the kernel's estimate of the round trip follows slowly
  }
}

// Returns the bytes that were acknowledged since the last call.
std::int64_t SendLimit::take_acknowledged(int socket) {
  const std::int64_t left = unacknowledged(socket);
  return std::exchange(outstanding_, left) - left;
}

// Errors are ignored: the limit is only an optimisation.
void SendLimit::set(int socket, std::int64_t buffer) {
  buffer_ = std::clamp(buffer, least_, greatest_buffer);
  delivered_ = 0;
  const int bytes = static_cast<int>(buffer_);
  ::setsockopt(socket, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
  ::setsockopt(socket, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &bytes, sizeof bytes);
#ifdef SO_BUF_LOCK
  const int by_system = 0;
  if (buffer_ == greatest_buffer) ::setsockopt(socket, SOL_SOCKET, SO_BUF_LOCK, &by_system, sizeof by_system);
#endif
}

namespace {

// Whether more than `written` bytes wait to be sent. More pieces may follow a full list.
bool has_more(std::span<const ByteView> pieces, std::size_t written) {
  if (pieces.size() >= max_gathered) return true;
  std::size_t offered = 0;
  for (const ByteView piece : pieces)
    offered += piece.size();
  return written < offered;
}

}  // namespace

SocketStream::SocketStream(Loop loop, Socket accepted) : loop_(std::move(loop)), socket_(std::move(accepted)) {
  begin();
}

SocketStream::SocketStream(Loop loop, Result<Addresses> addresses)
    : loop_(std::move(loop)), untried_(addresses.value_or(Addresses())) {
  dial_next(addresses ? Error{ErrorCode::io, "no address to connect to"} : addresses.error());
}

SocketStream::~SocketStream() { close_socket(); }

void SocketStream::close_socket() {
  if (!socket_) return;
  watch_.reset();
  loop_.poller->remove(socket_->descriptor());
  socket_.reset();
}

// `last` is the stream's error if no address is left.
void SocketStream::dial_next(Error last) {
  close_socket();
  while (!untried_.empty()) {
    auto socket = Socket::connect(untried_.front());
    untried_.erase(untried_.begin());
    if (socket) {
      socket_.emplace(std::move(*socket));
      is_connecting_ = true;
      return await_writable();
    }
    last = std::move(socket).error();
  }
  give_up(std::move(last));
}

void SocketStream::finish_connecting() {
  const auto is_connected = socket_->is_connected();
  if (!is_connected) return dial_next(is_connected.error());
  if (!*is_connected) return await_writable();
  is_connecting_ = false;
  begin();
  if (readable_) await_readable();
  if (socket_) on_writable();
}

void SocketStream::begin() {
  if (loop_.polling == Polling::each) watch_ = loop_.executor.watch(socket_->descriptor());
  if (limit_) limit_->begin(socket_->descriptor());
  if (probe_after_) socket_->probe_when_idle(*probe_after_);
}

Result<std::size_t> SocketStream::read(std::span<std::byte> into) {
  if (!socket_) return std::unexpected(failure_);
  return is_connecting_ ? 0 : socket_->read(into);
}

Result<std::size_t> SocketStream::write(std::span<const ByteView> pieces) {
  if (!socket_) return std::unexpected(failure_);
  if (is_connecting_) return 0;
  if (!limit_) return socket_->write(pieces);
  // Without room the call writes nothing, but still reports a connection that is lost.
  auto written = socket_->write(pieces, limit_->room(socket_->descriptor()));
  if (written && *written > 0)
    limit_->adjust(socket_->descriptor(), loop_.executor.now(), *written, has_more(pieces, *written));
  return written;
}

void SocketStream::when_readable(Task task) {
  KEEL_ASSERT(!readable_, "one task waits at a time");
  readable_ = std::move(task);
  if (!socket_) return report_failure();
  if (!is_connecting_) await_readable();
}

void SocketStream::when_writable(Task task) {
  KEEL_ASSERT(!writable_, "one task waits at a time");
  writable_ = std::move(task);
  if (!socket_) return report_failure();
  await_writable();
}

void SocketStream::await_readable() {
  if (watch_) return watch_->when_readable([this] { on_readable(); });
  if (!loop_.poller->await_readable(socket_->descriptor(), *this)) give_up_unwatched();
}

void SocketStream::await_writable() {
  if (!loop_.poller->await_writable(socket_->descriptor(), *this)) give_up_unwatched();
}

void SocketStream::on_readable() { std::exchange(readable_, nullptr)(); }

void SocketStream::on_writable() {
  if (is_connecting_) return finish_connecting();
  if (writable_) std::exchange(writable_, nullptr)();
}

void SocketStream::give_up_unwatched() {
  const std::string why = std::generic_category().message(errno);
  give_up(
      {ErrorCode::overloaded, "cannot watch its socket: " + why + "; check fs.epoll.max_user_watches and free memory"});
}

void SocketStream::give_up(Error why) {
  close_socket();
  failure_ = std::move(why);
  report_failure();
}

// Runs the waiting tasks one by one, because each may destroy the stream.
void SocketStream::report_failure() {
  if (failure_timer_.is_set() || !(readable_ || writable_)) return;
  failure_timer_.at(loop_.executor.now(), [this] {
    Task task = std::exchange(readable_ ? readable_ : writable_, nullptr);
    report_failure();
    task();
  });
}

void SocketStream::end_writing() {
  if (socket_) socket_->end_writing();
}

void SocketStream::reset_when_closed() {
  if (socket_) socket_->reset_when_closed();
}

void SocketStream::probe_when_idle(Duration idle) {
  probe_after_ = idle;
  if (socket_ && !is_connecting_) socket_->probe_when_idle(idle);
}

}  // namespace keel::net
