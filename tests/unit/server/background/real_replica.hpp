// A replica of its own cluster, with real threads.
#pragma once

#include <future>
#include <mutex>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/replica.hpp"
#include "machines.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::test {

// Happens once; threads may wait for it.
class Signal {
 public:
  void raise() {
    std::call_once(once_, [this] { promise_.set_value(); });
  }
  void wait() const { future_.wait(); }
  [[nodiscard]] bool is_raised() const { return future_.wait_for(0s) == std::future_status::ready; }

 private:
  std::once_flag once_;
  std::promise<void> promise_;
  const std::shared_future<void> future_ = promise_.get_future().share();
};

class RealReplica : public testing::Test {
 protected:
  static constexpr CallOptions patient{.timeout = 1min};

  RealReplica() {
    options_.start = Start::new_cluster;
    options_.election_timeout = 100ms;  // founding waits for it; the only voter loses no election
    options_.heartbeat_interval = 20ms;
    options_.log_levels = LogLevel::off;
  }
  Replica open(StateMachine& machine) {
    auto opened = Replica::open(options_, machine);
    options_.start = Start::join_or_found;
    if (!opened) throw std::runtime_error(opened.error().message);
    return std::move(*opened);
  }

  TemporaryDirectory folder_;
  ReservedPort port_;
  ReplicaOptions options_{.cluster = "shop",
                          .id = 1,
                          .members = {{1, "127.0.0.1:" + std::to_string(port_.number())}},
                          .directory = folder_.path() / "data"};
  Scroll scroll_;
};

}  // namespace keel::test
