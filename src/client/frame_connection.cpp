#include "client/frame_connection.hpp"

#include <utility>

namespace keel::client {

void FrameConnection::fail_with(const Error& why) {
  if (is_closed()) return;
  close();
  on_end(why);
}

void FrameConnection::receive() {
  if (is_receiving_) return;
  const auto self = shared_from_this();  // `on_frame` may drop the last reference
  is_receiving_ = true;
  while (!is_closed() && may_receive()) {
    const auto frame = reader_.next();
    if (!frame) return fail_with(frame.error());
    if (!*frame) return read_more();
    on_frame(**frame);
  }
  is_receiving_ = false;
}

void FrameConnection::read_more() {
  read_some(reader_.writable(), [this](std::size_t bytes) {
    reader_.commit(bytes);
    on_received();
    is_receiving_ = false;
    receive();
  });
}

void FrameConnection::flush_later() {
  if (!writing_.empty() || std::exchange(is_flush_posted_, true)) return;
  executor().post([weak = weak_from_this()] {
    if (const auto self = weak.lock()) static_cast<FrameConnection&>(*self).flush();
  });
}

void FrameConnection::flush() {
  is_flush_posted_ = false;
  if (writing_.empty() && !is_closed()) write_next();
}

// Messages that are queued during a write leave together in the next write.
void FrameConnection::write_next() {
  writing_ = std::exchange(next_, {});
  sent_ = 0;
  if (writing_.empty()) return;
  write_all(ByteView(writing_), [this] {
    on_sent();
    write_next();
    receive();
  });
}

void FrameConnection::on_partly_written(std::size_t bytes) {
  sent_ += bytes;
  on_sent();
  receive();
}

}  // namespace keel::client
