#pragma once

#include <memory>
#include <utility>

#include "c/calls.hpp"
#include "keel/asio/tcp_transport.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "server/process/server_core.hpp"

namespace keel::c {

// A call that tries something on the replica's thread until its timeout. Each step owns the object, so it ends with
// `stopping` if the replica drops a step.
class Attempts : public std::enable_shared_from_this<Attempts> {
 public:
  Attempts(Replica& replica, Duration timeout, Completion<Value> done)
      : host_(host_of(replica)),
        executor_(hub_of(replica.transport()).executor()),
        timeout_(timeout),
        done_(std::move(done)) {}
  virtual ~Attempts() {
    keel_error_free(guarded([this] { finish(fail(ErrorCode::stopping, "this replica is closed")); }));
  }
  Attempts(const Attempts&) = delete;
  Attempts& operator=(const Attempts&) = delete;

  // From any thread.
  void start() {
    host_.group().calls().post([self = shared_from_this()] {
      self->deadline_ = self->executor_.now() + self->timeout_;
      self->attempt();
    });
  }

 protected:
  [[nodiscard]] ServerCore& host() const { return host_; }
  [[nodiscard]] Duration time_left() const { return deadline_ - executor_.now(); }

  void finish(Result<Value> result) {
    if (done_) std::exchange(done_, nullptr)(std::move(result));
  }
  // Tries again after a pause. If no time is left for that, the call ends with `why`.
  void repeat_or(Error why) {
    constexpr Duration pause = std::chrono::milliseconds(10);
    if (time_left() <= pause) return finish(std::unexpected(std::move(why)));
    executor_.at(executor_.now() + pause, [self = shared_from_this()] { self->attempt(); });
  }

 private:
  virtual void attempt() = 0;

  ServerCore& host_;
  Executor& executor_;
  const Duration timeout_;
  Instant deadline_;
  Completion<Value> done_;
};

}  // namespace keel::c
