#pragma once

#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/server/kv_replica.hpp"

namespace keelkv {

// The time that reads use. A key that has expired by this node's clock may still be alive on other nodes, and could be
// seen again. So before a read treats it as expired, an entry is written to advance the log's time. There is one such
// entry at a time, shared by all reads that were waiting when it was submitted. If this node's clock turns out to be
// ahead of the leader's, the difference is subtracted for a while; otherwise each read of a key that is about to expire
// would write an entry.
class ReadClock : public std::enable_shared_from_this<ReadClock> {
 public:
  using Callback = std::move_only_function<void(const Result<void>&)>;

  // All arguments must outlive the call of `stop`.
  ReadClock(const Executor& executor, KvReplica& replica, const KvMachine& machine);

  // Milliseconds since the Unix epoch, like the log's time.
  [[nodiscard]] std::int64_t now() const;
  // Calls `done` when an entry that was submitted after this call has been applied, or with the error.
  void advance_log_time(Instant deadline, Callback done);
  // No callbacks are called after this.
  void stop();
  // Returns how many calls in a row before this one had the same time.
  std::uint64_t count_reading(std::int64_t time) {
    return readings_ = std::exchange(read_at_, time) == time ? readings_ + 1 : 0;
  }

 private:
  void submit();
  void submitted(std::int64_t when, Result<Applied> result);

  const Executor& executor_;
  KvReplica& replica_;
  const KvMachine& machine_;
  std::vector<Callback> waiting_;    // callbacks that wait for the next entry
  std::vector<Callback> in_flight_;  // callbacks that wait for the entry in flight
  Instant deadline_;                 // the deadline of the latest read that waits
  std::int64_t ahead_ = 0;           // milliseconds by which this node's clock is ahead of the leader's
  Instant ahead_until_;              // `ahead_` is valid until then
  bool stopped_ = false;
  std::int64_t read_at_ = 0;
  std::uint64_t readings_ = 0;
};

}  // namespace keelkv
