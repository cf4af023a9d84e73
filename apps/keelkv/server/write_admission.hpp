#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include <boost/smart_ptr/intrusive_ptr.hpp>
#include <boost/unordered/unordered_flat_map.hpp>

#include "keel/base/time.hpp"
#include "keel/port/executor.hpp"
#include "keelkv/namespace.hpp"

namespace keelkv {

// How much this node's clients may have in flight at once, so that a new write is answered soon. The window grows while
// a write waits for others no longer than `longest_wait`, and shrinks when it waits longer or when the window is not
// used. A single write always fits.
//
//   A write alone takes 10 ms, the window is 4 MiB, and the disk writes 20 MB/s. The timed write waits 200 ms for those
//   before it. So the window shrinks to 2 MiB, and the next write is answered after 110 ms.
//
// The number of writes is limited in the same way, because a few bytes can cause much work. Where that work can be
// estimated (AdmissionCost::steps), it has a fixed limit too, which does not hold up writes without steps.
class WriteWindow {
 public:
  static constexpr Duration longest_wait = std::chrono::milliseconds(100);
  static constexpr std::size_t least_bytes = 1u << 20;
  static constexpr std::size_t least_writes = 128;
  static constexpr std::uint64_t most_steps = 1u << 23;  // about 170 ms

  WriteWindow(std::size_t most_bytes, std::size_t most_writes)
      : bytes_{.least = least_bytes, .most = most_bytes}, writes_{.least = least_writes, .most = most_writes} {}

  [[nodiscard]] bool fits(std::size_t bytes) const {
    return writes_.used == 0 || (writes_.fits(1) && bytes_.fits(bytes));
  }
  [[nodiscard]] bool fits_steps(std::uint64_t steps) const {
    return steps == 0 || steps_ == 0 || steps_ + steps <= most_steps;
  }
  // A write of `bytes` bytes has to wait because it does not fit.
  void did_not_fit(std::size_t bytes);
  // `write` identifies the write among those in flight. The writes of one entry share it, and are answered together.
  void submitted(std::uint64_t write, std::size_t bytes, Instant now, std::uint64_t steps = 0);
  // Failed writes are not measured: a refusal is fast, and a lost leader slow.
  void answered(std::uint64_t write, std::size_t bytes, Instant now, bool succeeded, std::size_t writes = 1);

  [[nodiscard]] std::size_t allowed_bytes() const { return bytes_.allowed; }
  [[nodiscard]] std::size_t allowed_writes() const { return writes_.allowed; }
  [[nodiscard]] std::size_t bytes() const { return bytes_.used; }

 private:
  struct Measure {
    std::size_t least;
    std::size_t most;
    std::size_t allowed = std::min(least, most);
    std::size_t used = 0;
    std::size_t peak = 0;  // `peak` and `was_full` are reset when a timed write is submitted
    bool was_full = false;

    [[nodiscard]] bool fits(std::size_t more) const { return used + more <= allowed; }
    void add(std::size_t more);
    void adapt(bool waited_too_long);
  };
  struct Timed {
    std::uint64_t write;
    Instant since;
    bool alone;  // nothing else was in flight when this write was submitted
  };

  Measure bytes_;
  Measure writes_;
  boost::unordered_flat_map<std::uint64_t, std::uint64_t> steps_by_write_;  // only writes that have steps
  std::uint64_t steps_ = 0;                                                 // the sum of `steps_by_write_`
  // The write whose latency is being measured. The window changes once for each such write.
  std::optional<Timed> timed_;
  Duration alone_takes_{};
};

class KvConnection;
class KvServer;

// A connection's place in the line of those whose next write does not fit the window yet.
struct WriteTurn {
  static constexpr std::size_t bytes = 16u << 10;
  static constexpr std::uint64_t steps_per_byte = 16;  // estimated work counts too: about 5 ms of work uses up a turn
  std::uint64_t place = 0;                             // 0: not in line
  std::size_t may_pass = bytes;                        // bytes the connection may submit before it queues again
  Instant ends;                                        // while in line: when the waiting write is refused
};

// The queue of clients whose writes must wait because too much is in flight. The server does not read from a client in
// line, so the client can fill only its own buffers. Clients take turns: each submits a few kilobytes, or one larger
// write, and then queues again. So a client that loads gigabytes delays another client's write only by what the window
// holds. A write that has waited for command-timeout is refused.
//
// Only a connection that could write immediately may be in line, because all others wait for the first one.
class WriteAdmissionQueue {
 public:
  WriteAdmissionQueue(KvServer& server, WriteWindow window);
  ~WriteAdmissionQueue();
  WriteAdmissionQueue(const WriteAdmissionQueue&) = delete;
  WriteAdmissionQueue& operator=(const WriteAdmissionQueue&) = delete;

  // Whether the connection may submit a write of `bytes` bytes now. If not, it joins the line, and KvServer::touched is
  // called for it when it should ask again.
  [[nodiscard]] bool admits(KvConnection& connection, std::size_t bytes, std::uint64_t steps);
  void submitted(std::uint64_t write, std::size_t bytes, std::uint64_t steps, Instant now);
  void answered(std::uint64_t write, std::size_t bytes, bool succeeded, std::size_t writes = 1);
  // The connection no longer wants to write.
  void leave(WriteTurn& turn);

  [[nodiscard]] std::size_t waiting() const { return line_.size(); }
  [[nodiscard]] const WriteWindow& window() const { return window_; }

 private:
  void call_next();
  void await_end();
  void refuse_late();

  // How many bytes may overtake the first in line. Without this limit, clients that come and go could keep it waiting
  // forever.
  static constexpr std::size_t most_passed = 1u << 20;

  KvServer& server_;
  WriteWindow window_;
  std::map<std::uint64_t, boost::intrusive_ptr<KvConnection>> line_;  // by place: the first one is next
  std::uint64_t last_place_ = 0;
  std::size_t passed_ = 0;        // bytes that have overtaken the first in line
  std::optional<TimerId> timer_;  // for the timeout of the first in line
};

}  // namespace keelkv
