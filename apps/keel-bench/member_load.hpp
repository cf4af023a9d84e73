#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "keel-bench/way.hpp"
#include "keel/replica.hpp"

namespace bench {

// Keeps a number of commands in flight for a given time. Create and use it on the replica's thread, and destroy it when
// it is over.
class MemberLoad {
 public:
  MemberLoad(keel::Replica& replica, Way way, std::size_t in_flight, double seconds, std::size_t payload);

  [[nodiscard]] bool is_over() const { return callers_ == 0; }
  void end_early() { is_ending_ = true; }
  // The line that ThreeMembers reads. With --against, builds read each other's, so it must stay as it is.
  [[nodiscard]] std::string figures();

 private:
  using Clock = std::chrono::steady_clock;

  // Returns whether the load goes on.
  bool record(Clock::time_point sent, bool has_succeeded);
  void submit_to_node();
  void call(Way way);
  template <class Target>
  void call_with_callbacks(Target& target);
  void call_while_followed(bool use_client);
  void call_with_futures();
  void call_all_at_once();

  keel::Replica& replica_;
  const std::size_t in_flight_;
  const std::string command_;
  const std::uint64_t syncs_before_;
  const std::uint64_t written_before_;
  const Clock::time_point began_ = Clock::now();
  const Clock::time_point until_;
  std::atomic<bool> is_ending_ = false;
  std::atomic<std::size_t> callers_;  // that have not ended

  std::mutex mutex_;  // guards this group
  std::vector<Clock::duration> latencies_;
  std::uint64_t failures_ = 0;
  Clock::time_point ended_ = began_;

  std::vector<std::jthread> threads_;
};

// What this process has written to disks.
[[nodiscard]] std::uint64_t written_bytes();

}  // namespace bench
