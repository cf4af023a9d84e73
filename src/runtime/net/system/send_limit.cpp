#include "runtime/net/system/send_limit.hpp"

#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <chrono>
#include <utility>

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

}  // namespace keel::net
