#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include <boost/smart_ptr/intrusive_ptr.hpp>

#include "keel/port/executor.hpp"
#include "keelkv/namespace.hpp"
#include "keelkv/server/write_window.hpp"

namespace keelkv {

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
class WriteLine {
 public:
  WriteLine(KvServer& server, WriteWindow window);
  ~WriteLine();
  WriteLine(const WriteLine&) = delete;
  WriteLine& operator=(const WriteLine&) = delete;

  // Whether the connection may submit a write of `bytes` bytes now. If not, it joins the line, and KvServer::touched is
  // called for it when it should ask again.
  [[nodiscard]] bool admits(KvConnection& connection, std::size_t bytes, std::uint64_t steps);
  void submitted(std::uint64_t write, std::size_t bytes, std::uint64_t steps, Instant now);
  void answered(std::uint64_t write, std::size_t bytes, bool succeeded);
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
