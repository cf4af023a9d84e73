#include "runtime/net/system/socket.hpp"

#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <cstring>
#include <string>
#include <system_error>
#include <utility>

#include "core/base/try.hpp"

namespace keel::net {
namespace {

constexpr int socket_flags = SOCK_NONBLOCK | SOCK_CLOEXEC;

// An address in the form that system calls take.
struct RawAddress {
  sockaddr_storage bytes{};
  socklen_t size = sizeof(bytes);

  [[nodiscard]] sockaddr* get() { return reinterpret_cast<sockaddr*>(&bytes); }
};

std::unexpected<Error> socket_error(int reason, const char* advice = "") {
  return fail(reason == ECONNREFUSED ? ErrorCode::not_found : ErrorCode::io,
              std::generic_category().message(reason) + advice);
}

Result<RawAddress> to_raw(const Address& address) {
  addrinfo hints{};
  hints.ai_flags = AI_NUMERICHOST | AI_NUMERICSERV;
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  const int error = ::getaddrinfo(address.host.c_str(), std::to_string(address.port).c_str(), &hints, &found);
  if (error != 0) return fail(ErrorCode::io, ::gai_strerror(error));
  RawAddress raw{.size = found->ai_addrlen};
  std::memcpy(&raw.bytes, found->ai_addr, raw.size);
  ::freeaddrinfo(found);
  return raw;
}

Address from_raw(RawAddress raw) {
  std::array<char, NI_MAXHOST> host{};
  std::array<char, NI_MAXSERV> port{};
  const int error = ::getnameinfo(raw.get(), raw.size, host.data(), host.size(), port.data(), port.size(),
                                  NI_NUMERICHOST | NI_NUMERICSERV);
  return error != 0 ? Address() : Address{host.data(), static_cast<std::uint16_t>(std::stoul(port.data()))};
}

Result<PrivateDescriptor> open_socket(const RawAddress& address) {
  auto opened =
      PrivateDescriptor::open([&] { return ::socket(address.bytes.ss_family, SOCK_STREAM | socket_flags, 0); });
  if (!opened.is_open()) return socket_error(errno);
  return opened;
}

const char* advice_for_listening(int reason) {
  switch (reason) {
    case EADDRINUSE: return ": another program is using this port; stop it or choose another port";
    case EACCES: return ": ports below 1024 require root privileges; choose another port";
    case EADDRNOTAVAIL: return ": no network interface of this machine has this address";
    default: return "";
  }
}

// The result of a call that reads or writes.
Result<std::size_t> transferred(ssize_t bytes) {
  if (bytes >= 0) return static_cast<std::size_t>(bytes);
  if (errno == EAGAIN || errno == EINTR) return 0;
  return socket_error(errno);
}

}  // namespace

Socket::Socket(PrivateDescriptor descriptor, Address remote)
    : descriptor_(std::move(descriptor)), remote_(std::move(remote)) {
  set(IPPROTO_TCP, TCP_NODELAY, 1);
}

// Frees the port at once, even if a child that is just starting has a copy of the socket.
Socket::~Socket() {
  if (is_listening_ && descriptor_.is_open() && !descriptor_.is_inherited()) ::shutdown(descriptor(), SHUT_RDWR);
}

// Errors are ignored: a socket works without any of these options.
void Socket::set(int level, int option, int value) { ::setsockopt(descriptor(), level, option, &value, sizeof(value)); }

Result<Socket> Socket::listen(const Address& address) {
  KEEL_ASSIGN(auto raw, to_raw(address));
  KEEL_ASSIGN(auto opened, open_socket(raw));
  Socket socket(std::move(opened), {});
  socket.set(SOL_SOCKET, SO_REUSEADDR, 1);
  if (::bind(socket.descriptor(), raw.get(), raw.size) != 0 || ::listen(socket.descriptor(), SOMAXCONN) != 0)
    return socket_error(errno, advice_for_listening(errno));
  socket.is_listening_ = true;
  return socket;
}

Result<Socket> Socket::connect(const Address& address) {
  KEEL_ASSIGN(auto raw, to_raw(address));
  KEEL_ASSIGN(auto opened, open_socket(raw));
  Socket socket(std::move(opened), address);
  if (::connect(socket.descriptor(), raw.get(), raw.size) != 0 && errno != EINPROGRESS) return socket_error(errno);
  return socket;
}

Result<std::optional<Socket>> Socket::accept() {
  RawAddress remote;
  auto accepted =
      PrivateDescriptor::open([&] { return ::accept4(descriptor(), remote.get(), &remote.size, socket_flags); });
  if (accepted.is_open()) return Socket(std::move(accepted), from_raw(remote));
  if (errno == EAGAIN || errno == EINTR || errno == ECONNABORTED || errno == EPROTO) return std::nullopt;
  return socket_error(errno);
}

Result<bool> Socket::is_connected() {
  int reason = 0;
  socklen_t size = sizeof(reason);
  if (::getsockopt(descriptor(), SOL_SOCKET, SO_ERROR, &reason, &size) != 0) reason = errno;
  if (reason != 0) return socket_error(reason);
  RawAddress remote;
  return ::getpeername(descriptor(), remote.get(), &remote.size) == 0;
}

Result<std::size_t> Socket::read(std::span<std::byte> into) {
  const ssize_t bytes = ::recv(descriptor(), into.data(), into.size(), 0);
  return bytes == 0 ? end_of_stream() : transferred(bytes);
}

Result<std::size_t> Socket::write(std::span<const ByteView> pieces, std::size_t most) {
  if (pieces.size() == 1)
    return transferred(::send(descriptor(), pieces[0].data(), std::min(pieces[0].size(), most), MSG_NOSIGNAL));
  std::array<iovec, max_gathered> gathered;
  msghdr message{};
  message.msg_iov = gathered.data();
  for (const ByteView piece : pieces.first(std::min(pieces.size(), gathered.size()))) {
    const std::size_t size = std::min(piece.size(), most);
    gathered[message.msg_iovlen++] = {const_cast<std::byte*>(piece.data()), size};
    most -= size;
  }
  return transferred(::sendmsg(descriptor(), &message, MSG_NOSIGNAL));
}

void Socket::end_writing() { ::shutdown(descriptor(), SHUT_WR); }

void Socket::reset_when_closed() {
  const linger at_once{.l_onoff = 1, .l_linger = 0};
  ::setsockopt(descriptor(), SOL_SOCKET, SO_LINGER, &at_once, sizeof(at_once));
}

void Socket::probe_when_idle(Duration idle) {
  constexpr int probes = 3;
  const int seconds = std::max(probes, static_cast<int>(idle / std::chrono::seconds(1)));
  set(SOL_SOCKET, SO_KEEPALIVE, 1);
  set(IPPROTO_TCP, TCP_KEEPIDLE, seconds);
  set(IPPROTO_TCP, TCP_KEEPINTVL, seconds / probes);
  set(IPPROTO_TCP, TCP_KEEPCNT, probes);
}

Address Socket::local() const {
  RawAddress raw;
  return ::getsockname(descriptor(), raw.get(), &raw.size) == 0 ? from_raw(raw) : Address();
}

}  // namespace keel::net
