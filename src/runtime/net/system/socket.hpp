#pragma once

#include <cstddef>
#include <limits>
#include <optional>
#include <span>

#include "runtime/net/stream.hpp"
#include "runtime/port/fork.hpp"

namespace keel::net {

// A TCP socket: the system calls, with Keel's errors. It never blocks, and sends small writes at once. No child process
// keeps it, because that would prevent the program's restart, and hide its end from peers. Addresses are numeric, and
// errors are `io`.
class Socket {
 public:
  [[nodiscard]] static Result<Socket> listen(const Address& address);
  // Only begins to connect: ask `is_connected` when the socket is writable.
  [[nodiscard]] static Result<Socket> connect(const Address& address);

  Socket(Socket&&) noexcept = default;
  Socket& operator=(Socket&&) = delete;
  ~Socket();

  // The next connection of a listening socket, if there is one.
  [[nodiscard]] Result<std::optional<Socket>> accept();
  // False while the attempt is in progress; an error if it has failed.
  [[nodiscard]] Result<bool> is_connected();

  // As in Stream. `most` limits the bytes of one write.
  [[nodiscard]] Result<std::size_t> read(std::span<std::byte> into);
  [[nodiscard]] Result<std::size_t> write(std::span<const ByteView> pieces,
                                          std::size_t most = std::numeric_limits<std::size_t>::max());
  void end_writing();
  void reset_when_closed();
  void probe_when_idle(Duration idle);
  [[nodiscard]] Address local() const;
  [[nodiscard]] const Address& remote() const { return remote_; }

  [[nodiscard]] int descriptor() const { return descriptor_.number(); }

 private:
  Socket(PrivateDescriptor descriptor, Address remote);
  void set(int level, int option, int value);

  PrivateDescriptor descriptor_;
  Address remote_;  // kept, because the system forgets it after a reset
  bool is_listening_ = false;
};

}  // namespace keel::net
