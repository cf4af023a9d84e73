#include "keelkv/server/read_clock.hpp"

#include <algorithm>
#include <iterator>
#include <utility>

#include "keelkv/resp/command_bytes.hpp"

namespace keelkv {

namespace {

// How long a measured clock difference is used. Later the clocks may have been changed.
constexpr Duration known_for = std::chrono::seconds(1);

std::int64_t milliseconds(WallTime time) { return time.time_since_epoch().count(); }

}  // namespace

ReadClock::ReadClock(const Executor& executor, KvReplica& replica, const KvMachine& machine)
    : executor_(executor), replica_(replica), machine_(machine) {}

std::int64_t ReadClock::now() const {
  return milliseconds(executor_.wall_now()) - (executor_.now() < ahead_until_ ? ahead_ : 0);
}

void ReadClock::advance_log_time(Instant deadline, Callback done) {
  if (stopped_) return;
  waiting_.push_back(std::move(done));
  deadline_ = deadline;
  if (in_flight_.empty()) submit();
}

void ReadClock::stop() {
  stopped_ = true;
  waiting_.clear();
  in_flight_.clear();
}

void ReadClock::submit() {
  in_flight_ = std::exchange(waiting_, {});
  std::string entry;
  encode_time(entry);
  const std::int64_t when = milliseconds(executor_.wall_now());
  replica_.submit(
      std::as_bytes(std::span(entry)), nullptr, deadline_,
      [self = shared_from_this(), when](Result<Applied> result) { self->submitted(when, std::move(result)); });
}

void ReadClock::submitted(std::int64_t when, Result<Applied> result) {
  if (stopped_) return;
  if (!result && result.error().code == ErrorCode::discarded && executor_.now() < deadline_) {
    std::ranges::move(waiting_, std::back_inserter(in_flight_));
    waiting_ = std::exchange(in_flight_, {});
    return submit();
  }
  // The leader timestamps the entry after it was submitted, so an earlier timestamp means that this clock is ahead.
  if (result) {
    ahead_ = std::max<std::int64_t>(0, when - machine_.store().now());
    ahead_until_ = executor_.now() + known_for;
  }
  // After `overloaded`, which a full log causes permanently, the read uses the log's time as it is. All nodes use that
  // time, so none has seen the key expired before this read was confirmed, and reads continue to work.
  const bool known = result || result.error().code == ErrorCode::overloaded;
  const Result<void> outcome = known ? Result<void>() : std::unexpected(std::move(result.error()));
  for (Callback& done : std::exchange(in_flight_, {}))
    done(outcome);
  if (in_flight_.empty() && !waiting_.empty() && !stopped_) submit();
}

}  // namespace keelkv
