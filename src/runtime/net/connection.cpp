// A Stream reports readiness, not completion. It never holds a caller's buffer, so destroying it cancels everything,
// and another stream can wrap it. Connecting counts as a time without room, so a wrapper's handshake needs no call of
// its own.
//
// `net` has no library of its own. `net/system` is part of keel::asio, and the rest is part of keel::transport, so that
// the simulator can use it without Boost.
#include "runtime/net/connection.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "core/base/assert.hpp"

namespace keel::net {

void Connection::close() {
  if (is_closed()) return;
  cancel_timer();
  stream_.reset();
}

void Connection::lose(const Error& why) {
  close();
  on_lost(why);
}

void Connection::after(Duration time, Task then) {
  if (is_closed()) return;
  timer_.after(time, [this, then = std::move(then)]() mutable {
    const auto self = shared_from_this();
    then();
  });
}

void Connection::read_some(std::span<std::byte> into, std::move_only_function<void(std::size_t)> then) {
  if (is_closed()) return;
  KEEL_ASSERT(!after_read_ && !into.empty(), "one read at a time, of at least one byte");
  space_ = into;
  fills_space_ = false;
  after_read_ = std::move(then);
  await_bytes();
}

void Connection::read_all(std::span<std::byte> into, Task then) {
  read_some(into, [then = std::move(then)](std::size_t) mutable { then(); });
  fills_space_ = true;
}

// Asking the stream to wait costs a system call, and so does a read that finds nothing.
void Connection::await_bytes() {
  if (!has_more_) return stream_->when_readable([this] { read(); });
  executor_.post([weak = weak_from_this()] {
    if (const auto self = weak.lock(); self && !self->is_closed()) self->read();
  });
}

void Connection::read() {
  const auto self = shared_from_this();
  const auto bytes = stream_->read(space_);
  if (!bytes) return lose(bytes.error());
  space_ = space_.subspan(*bytes);
  has_more_ = space_.empty();
  if (*bytes == 0 || (fills_space_ && !space_.empty())) return await_bytes();
  std::exchange(after_read_, nullptr)(*bytes);
}

void Connection::write_all(ByteView bytes, Task then) {
  only_piece_ = bytes;
  write_all(std::span(&only_piece_, 1), std::move(then));
}

void Connection::write_all(std::span<const ByteView> pieces, Task then) {
  if (is_closed()) return;
  KEEL_ASSERT(!after_write_ && !pieces.empty(), "one write at a time, of at least one byte");
  pieces_ = pieces;
  after_write_ = std::move(then);
  was_write_blocked_ = false;
  write();
}

// One call of the stream per turn of the loop, so that a large write does not hold up heartbeats.
void Connection::write() {
  if (offset_ == 0) {
    written_ = stream_->write(pieces_);
  } else {
    std::array<ByteView, max_gathered> rest;
    const std::size_t count = std::min(pieces_.size(), rest.size());
    std::ranges::copy(pieces_.first(count), rest.begin());
    rest[0] = rest[0].subspan(offset_);
    written_ = stream_->write(std::span(rest).first(count));
  }
  if (written_ && *written_ == 0) {
    was_write_blocked_ = true;
    return stream_->when_writable([this] { write(); });
  }
  executor_.post([weak = weak_from_this()] {
    if (const auto self = weak.lock(); self && !self->is_closed()) self->finish_write();
  });
}

void Connection::finish_write() {
  if (!written_) return lose(written_.error());
  for (offset_ += *written_; !pieces_.empty() && offset_ >= pieces_.front().size(); pieces_ = pieces_.subspan(1))
    offset_ -= pieces_.front().size();
  if (pieces_.empty()) return std::exchange(after_write_, nullptr)();
  on_partly_written(*written_);
  if (!is_closed()) write();
}

}  // namespace keel::net
