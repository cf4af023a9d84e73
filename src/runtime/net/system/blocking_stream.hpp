#pragma once

#include <chrono>
#include <cstddef>
#include <span>

#include "runtime/net/system/socket.hpp"

namespace keel::net {

// A TCP connection for tools, which wait for each reply and have no event loop. Errors: `timed_out` at the deadline,
// and those of Stream. A host that disappears is noticed after half a minute, however late the deadline.
class BlockingStream {
 public:
  using Deadline = std::chrono::steady_clock::time_point;

  // Looks the host up, however long that takes, and tries each of its addresses.
  [[nodiscard]] static Result<BlockingStream> connect(const Address& address, Deadline deadline);

  // Reads at least one byte.
  [[nodiscard]] Result<std::size_t> read_some(std::span<std::byte> into, Deadline deadline);
  [[nodiscard]] Result<void> write_all(ByteView bytes, Deadline deadline);

 private:
  explicit BlockingStream(Socket socket) : socket_(std::move(socket)) {}
  Result<void> finish_connecting(Deadline deadline);
  Result<void> wait(short event, Deadline deadline);

  Socket socket_;
};

}  // namespace keel::net
