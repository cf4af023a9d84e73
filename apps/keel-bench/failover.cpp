#include "keel-bench/failover.hpp"

#include <algorithm>
#include <atomic>
#include <chrono>
#include <mutex>
#include <thread>

#include <fmt/format.h>

#include "keel-bench/interrupt.hpp"
#include "keel-bench/or_throw.hpp"

namespace bench {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

namespace {

constexpr std::size_t writers_each = 2;
constexpr auto patience =
    50ms;  // short timeout, so that a command lost with the leader does not prolong the measured pause

// Clients that write continuously, a few for each node.
class Writers {
 public:
  explicit Writers(Replicas& servers) {
    for (std::size_t i = 0; i < writers_each * Replicas::count; ++i) {
      threads_.emplace_back([this, i, writer = servers.writer_to(i % Replicas::count)] { write(*writer, i); });
    }
  }
  Writers(const Writers&) = delete;
  Writers& operator=(const Writers&) = delete;
  ~Writers() {
    stopping_ = true;
    for (std::thread& thread : threads_)
      thread.join();
  }

  // Waits until a command sent after this call is acknowledged. Returns the longest time between two acknowledgements
  // until then. Throws after 30 s.
  Clock::duration pause_from_now() {
    const auto now = Clock::now();
    {
      const std::lock_guard lock(mutex_);
      longest_ = {};
      since_ = now;
      over_ = false;
    }
    while (Clock::now() < now + 30s) {
      std::this_thread::sleep_for(5ms);
      value_or_throw(check_interrupt());
      const std::lock_guard lock(mutex_);
      if (over_) return longest_;
    }
    throw std::runtime_error("no write was acknowledged within 30 s");
  }

 private:
  void write(Writer& writer, std::size_t number) {
    const std::string value(256, 'x');
    while (!stopping_) {
      const auto sent = Clock::now();
      if (writer.put("failover:" + std::to_string(number), value, patience)) {
        note(sent, Clock::now());
      } else {
        std::this_thread::sleep_for(2ms);  // a node that is down refuses connections immediately
      }
    }
  }
  void note(Clock::time_point sent, Clock::time_point now) {
    const std::lock_guard lock(mutex_);
    if (last_ != Clock::time_point()) longest_ = std::max(longest_, now - last_);
    last_ = now;
    over_ = over_ || sent > since_;
  }

  std::atomic<bool> stopping_{false};
  std::mutex mutex_;  // guards the members below
  Clock::time_point last_{};
  Clock::time_point since_ = Clock::time_point::max();
  Clock::duration longest_{};
  bool over_ = false;
  std::vector<std::thread> threads_;
};

}  // namespace

Failover measure_failover(const Contender& contender, const std::filesystem::path& folder, int rounds) {
  Failover failover{
      .who = contender.name,
      .ms = {},
      .note =
          fmt::format("leader killed with SIGKILL; time from the last acknowledgement before to the first after, over "
                      "{} clients on all nodes; election timeout 1 s, heartbeat 100 ms",
                      writers_each * Replicas::count)};
  contender.run(folder, false, [&](Servers& started) {
    auto& servers = dynamic_cast<Replicas&>(started);
    Writers writers(servers);
    for (int round = 1; round <= rounds; ++round) {
      std::this_thread::sleep_for(1s);  // lets the restarted node catch up under load
      const auto leader = servers.find_leader();
      servers.kill(leader);
      const auto pause = writers.pause_from_now();
      failover.ms.push_back(std::chrono::duration<double, std::milli>(pause).count());
      fmt::print(stderr, "failover {} of {}: {}, {:.0f} ms\n", round, rounds, failover.who, failover.ms.back());
      servers.start_again(leader);
    }
  });
  return failover;
}

}  // namespace bench
