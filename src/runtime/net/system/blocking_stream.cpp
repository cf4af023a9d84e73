#include "runtime/net/system/blocking_stream.hpp"

#include <poll.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "core/base/try.hpp"
#include "runtime/net/system/system_resolver.hpp"

namespace keel::net {

Result<BlockingStream> BlockingStream::connect(const Address& address, Deadline deadline) {
  const auto hosts = look_up(address.host);
  if (!hosts) return fail(ErrorCode::io, hosts.error().message);
  Error last{};
  for (const std::string& host : *hosts) {
    auto socket = Socket::connect({host, address.port});
    if (!socket) {
      last = socket.error();
      continue;
    }
    BlockingStream stream(std::move(*socket));
    const auto connected = stream.finish_connecting(deadline);
    if (connected) return stream;
    last = connected.error();
  }
  return fail(last.code == ErrorCode::not_found ? ErrorCode::io : last.code, last.message);
}

Result<void> BlockingStream::finish_connecting(Deadline deadline) {
  socket_.probe_when_idle(std::chrono::seconds(15));
  while (true) {
    KEEL_TRY(wait(POLLOUT, deadline));
    KEEL_ASSIGN(const auto is_connected, socket_.is_connected());
    if (is_connected) return {};
  }
}

Result<std::size_t> BlockingStream::read_some(std::span<std::byte> into, Deadline deadline) {
  while (true) {
    KEEL_TRY(wait(POLLIN, deadline));
    if (auto bytes = socket_.read(into); !bytes || *bytes > 0) return bytes;
  }
}

Result<void> BlockingStream::write_all(ByteView bytes, Deadline deadline) {
  while (!bytes.empty()) {
    KEEL_ASSIGN(const auto written, socket_.write(std::span(&bytes, 1)));
    bytes = bytes.subspan(written);
    if (written > 0) continue;
    KEEL_TRY(wait(POLLOUT, deadline));
  }
  return {};
}

// A signal ends the wait too, so that a tool can stop when it is interrupted.
Result<void> BlockingStream::wait(short event, Deadline deadline) {
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - std::chrono::steady_clock::now()).count();
  const auto milliseconds = static_cast<int>(std::min<std::int64_t>(left, std::numeric_limits<int>::max()));
  pollfd watched{socket_.descriptor(), event, 0};
  if (left > 0 && ::poll(&watched, 1, milliseconds) > 0) return {};
  return fail(ErrorCode::timed_out, "no reply in time");
}

}  // namespace keel::net
