#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>

#include "keel/base/time.hpp"
#include "runtime/net/stream.hpp"
#include "runtime/net/system/socket.hpp"
#include "runtime/net/system/socket_poller.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::net {

// Limits how much of a bulk connection's data is in flight. On a slow link all connections share one queue; TCP would
// fill it with megabytes, and heartbeats would wait for them. The queue shows as a longer round trip. So the socket's
// send buffer begins small, grows while there is more to send and a full buffer arrives quickly, and shrinks when the
// round trip has grown by more than `most_delay`. Example: 200 kB are in flight and the round trip is 400 ms; it was
// 20 ms at best, and `most_delay` is 80 ms. The buffer becomes 200 kB × (20 + 80) / 400 = 50 kB.
class SendLimit {
 public:
  explicit SendLimit(Duration most_delay) : most_delay_(most_delay) {}

  void begin(int socket);
  // Maximum bytes of the next write; with 0, wait until the socket is writable. The buffer size alone does not limit
  // them: a socket accepts a large write whole.
  [[nodiscard]] std::size_t room(int socket) const;
  // Call after each write. `more`: there is more to send.
  void adjust(int socket, Instant now, std::size_t written, bool more);

 private:
  [[nodiscard]] std::int64_t take_acknowledged(int socket);
  void set(int socket, std::int64_t buffer);

  Duration most_delay_;
  Duration least_round_trip_ = Duration::max();
  Instant last_look_{};
  Instant next_look_{};
  std::int64_t outstanding_ = 0;  // bytes that were written, and not acknowledged at the last sample
  std::int64_t delivered_ = 0;    // bytes that were acknowledged since the buffer was last set
  std::int64_t least_ = 0;        // the minimum buffer size; 0: sending is not limited
  std::int64_t buffer_ = 16 << 20;
};

// How a stream learns that bytes have arrived.
enum class Polling : std::uint8_t {
  // The executor watches each socket. That is the shortest path if few are ready at a time.
  each,
  // One SocketPoller watches all. That costs two system calls per turn of the loop, and saves one per read.
  together,
};

// A Stream on a TCP socket. Waits for room are rare, and always go through the poller.
class SocketStream final : public Stream, SocketPoller::Owner {
 public:
  struct Loop {
    Executor& executor;
    std::shared_ptr<SocketPoller> poller;
    Polling polling;
  };

  SocketStream(Loop loop, Socket accepted);
  // Connects. An error in place of the addresses makes a stream that has failed, which needs no poller.
  SocketStream(Loop loop, Result<Addresses> addresses);
  ~SocketStream() override;
  SocketStream(const SocketStream&) = delete;
  SocketStream& operator=(const SocketStream&) = delete;

  Result<std::size_t> read(std::span<std::byte> into) override;
  Result<std::size_t> write(std::span<const ByteView> pieces) override;
  void when_readable(Task task) override;
  void when_writable(Task task) override;
  void end_writing() override;
  void reset_when_closed() override;
  [[nodiscard]] Address local() const override { return socket_ ? socket_->local() : Address(); }
  [[nodiscard]] Address remote() const override { return socket_ ? socket_->remote() : Address(); }
  void limit_queueing(Duration most_delay) override { limit_ = std::make_unique<SendLimit>(most_delay); }
  void probe_when_idle(Duration idle) override;

 private:
  void dial_next(Error last);
  void finish_connecting();
  void begin();
  void await_readable();
  void await_writable();
  void on_readable() override;
  void on_writable() override;
  void give_up_unwatched();
  void give_up(Error why);
  void report_failure();
  void close_socket();

  const Loop loop_;
  std::optional<Socket> socket_;            // none after a failure
  std::unique_ptr<DescriptorWatch> watch_;  // null: the poller reports arrivals
  Addresses untried_;
  bool is_connecting_ = false;
  Error failure_{};  // why there is no socket
  ScopedTimer failure_timer_{loop_.executor};
  Task readable_;
  Task writable_;
  std::unique_ptr<SendLimit> limit_;  // null: none
  std::optional<Duration> probe_after_;
};

}  // namespace keel::net
