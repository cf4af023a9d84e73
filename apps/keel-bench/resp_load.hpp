#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "keel-bench/row.hpp"
#include "keel/base/error.hpp"
#include "runtime/tls/context.hpp"

namespace bench {

// What the clients do. For etcd `local` is a serializable read, and there are no leases or locks. With `lock`, a client
// takes a lock of its own by one script and releases it by another, which counts as two commands.
enum class Calls : std::uint8_t { write, read_linearizable, read_lease, read_local, lock };

// A load on random keys, the same for all servers.
struct Load {
  Calls calls = Calls::write;
  std::size_t clients = 64;  // each has its own connection
  std::size_t shared = 0;    // etcd only: number of connections shared by all clients; 0: one per client
  std::size_t pipeline = 1;  // commands sent together; the client waits for all replies before it sends more
  std::size_t value = 256;   // bytes per value
  std::size_t keys = 100'000;
  bool in_order = false;  // uses the keys one after the other, not in random order
  double warm_up = 0.5;   // seconds before the measurement
  double seconds = 2;
};

// Called in the load's thread when the measurement begins and when it ends.
using Edge = std::function<void()>;
// Called often during the measurement, with the number of successful commands so far; true ends it early.
using Over = std::function<bool(std::uint64_t answered)>;

// Pseudo-random key numbers from a fixed seed, so that every run writes the same sequence; or 0, 1, 2, ... in order.
class Keys {
 public:
  explicit Keys(std::size_t count, bool in_order = false) : count_(count), in_order_(in_order) {}
  // Keys that no earlier load has used, at less than one key per microsecond. A load leaves some locks taken.
  [[nodiscard]] static Keys unused();
  std::uint64_t next() {
    if (in_order_) return last_++ % count_;
    state_ ^= state_ << 13;
    state_ ^= state_ >> 7;
    state_ ^= state_ << 17;
    return state_ % count_;
  }

 private:
  std::uint64_t count_;
  bool in_order_;
  std::uint64_t last_ = 0;
  std::uint64_t state_ = 0x9e3779b97f4a7c15u;
};
constexpr std::size_t key_digits = 12;
// Writes a key number to `at` with `key_digits` digits. A key is "key:" followed by these digits.
void write_digits(char* at, std::uint64_t number);

// Sends commands to a server on 127.0.0.1 that speaks the Redis protocol. Uses one thread with epoll, because it shares
// the cores with the servers. Errors: `io` if a connection fails, `timed_out` after 10 s without a reply.
[[nodiscard]] keel::Result<LoadResult> run_resp_load(int port, const Load& load, const Edge& begin, const Edge& end,
                                                     const Over& over = {}, const keel::tls::Context* tls = nullptr);

}  // namespace bench
