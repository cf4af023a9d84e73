#pragma once

#include <chrono>
#include <functional>

#include "sim/operator/sim_platform.hpp"

namespace keel::sim {

// The time and the network of a simulated cluster. A derived class adds the computers and their processes.
class SimCluster {
 public:
  // A process that blocks, and `await`, give up after `longest_block`.
  explicit SimCluster(net::MemoryFabric::Options network = {}, Duration longest_block = std::chrono::minutes(10))
      : fabric_(wires_, network),
        surroundings_{timeline_, fabric_,
                      [this, longest_block](const std::function<bool()>& ended) { run_until(ended, longest_block); }} {}
  SimCluster(const SimCluster&) = delete;
  SimCluster& operator=(const SimCluster&) = delete;

  bool run_until(const std::function<bool()>& ended, Duration longest = std::chrono::minutes(1)) {
    const SimTime end = timeline_.now() + longest;
    timeline_.post(0, end, [] {});
    while (!ended() && timeline_.now() < end && timeline_.step()) {
    }
    return ended();
  }
  void run_for(Duration time) {
    run_until([] { return false; }, time);
  }
  // Gives `begin` a Completion<T>, and lets time pass until that is called.
  template <class T, class Begin>
  Result<T> await(Begin begin) {
    return wait_for<T>(surroundings_.run, begin);
  }

 protected:
  ~SimCluster() = default;

  Timeline timeline_;
  Clock wires_clock_{timeline_, Instant(), WallTime()};
  SimExecutor wires_{timeline_, wires_clock_, 0};
  net::MemoryFabric fabric_;
  Surroundings surroundings_;
};

}  // namespace keel::sim
