#pragma once

#include <cstddef>
#include <cstdint>

#include "keel/base/time.hpp"

namespace keel::net {

// Limits how much of a bulk connection's data is in flight. On a slow link all connections share one queue; TCP would
// fill it with megabytes, and heartbeats would wait for them. The queue shows as a longer round trip. So the socket's
// send buffer begins small, grows while there is more to send and a full buffer arrives quickly, and shrinks when the
// round trip has grown by more than `most_delay`. Example: 200 kB are in flight and the round trip is 400 ms; it was 20
// ms at best, and `most_delay` is 80 ms. The buffer becomes 200 kB × (20 + 80) / 400 = 50 kB.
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

}  // namespace keel::net
