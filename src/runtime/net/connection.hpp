#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <span>

#include "keel/port/executor.hpp"
#include "runtime/net/stream.hpp"
#include "runtime/port/scoped_timer.hpp"

namespace keel::net {

// The base of a protocol's connection: the loops that read and write a Stream, and one timer. One read and one write
// may be in progress, and their memory must stay valid until they end or the connection is closed.
//
// Hold it in a shared_ptr, which a callback may drop. No callback runs from inside a call, or after `close`. A closed
// connection ignores all calls, and may outlive its executor.
class Connection : public std::enable_shared_from_this<Connection> {
 public:
  virtual ~Connection() { close(); }
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;

  void close();
  [[nodiscard]] bool is_closed() const { return stream_ == nullptr; }
  // Only while the connection is open.
  [[nodiscard]] Proof proof() const { return stream_->proof(); }
  // As Stream::needs_more_time.
  [[nodiscard]] bool needs_more_time() const { return !is_closed() && stream_->needs_more_time(); }
  // Whether the latest `write_all` has found the stream full.
  [[nodiscard]] bool was_write_blocked() const { return was_write_blocked_; }

 protected:
  Connection(Executor& executor, std::unique_ptr<Stream> stream) : executor_(executor), stream_(std::move(stream)) {}

  // A read or write has returned this error. The connection is closed.
  virtual void on_lost(const Error& why) = 0;
  // The stream has taken `bytes` more bytes of a write that is not complete yet.
  virtual void on_partly_written(std::size_t /*bytes*/) {}

  // Reads at least one byte.
  void read_some(std::span<std::byte> into, std::move_only_function<void(std::size_t bytes)> then);
  // Fills `into`, and reads nothing beyond.
  void read_all(std::span<std::byte> into, Task then);

  // Begins at once; there must be at least one byte. `then` runs in a later turn of the loop, so what the protocol
  // gathers until then leaves in one write.
  void write_all(std::span<const ByteView> pieces, Task then);
  void write_all(ByteView bytes, Task then);

  // Replaces the timer.
  void after(Duration time, Task then);
  void cancel_timer() { timer_.cancel(); }

  // Only while the connection is open.
  [[nodiscard]] Stream& stream() { return *stream_; }
  [[nodiscard]] Executor& executor() { return executor_; }
  // Closes this connection, but keeps its stream open for another protocol. No read or write may be in progress.
  [[nodiscard]] std::unique_ptr<Stream> take_stream() {
    cancel_timer();
    return std::move(stream_);
  }

 private:
  void await_bytes();
  void read();
  void write();
  void finish_write();
  void lose(const Error& why);

  Executor& executor_;
  std::unique_ptr<Stream> stream_;  // null once closed
  ScopedTimer timer_{executor_};

  std::span<std::byte> space_;  // the part of the buffer that the read in progress has not filled yet
  bool fills_space_ = false;    // the read is a `read_all`
  bool has_more_ = false;       // the last read filled its space, so more has probably arrived
  std::move_only_function<void(std::size_t)> after_read_;

  ByteView only_piece_;
  std::span<const ByteView> pieces_;  // the pieces that are not completely written
  std::size_t offset_ = 0;            // how much of the first piece is written
  Result<std::size_t> written_;       // the result of the last Stream::write, for `finish_write`
  bool was_write_blocked_ = false;
  Task after_write_;
};

}  // namespace keel::net
