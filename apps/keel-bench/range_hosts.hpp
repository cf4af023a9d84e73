// The hosts and the writers that the benchmarks of ranges share. This process is host 1, and makes all calls.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <future>
#include <optional>
#include <string>
#include <vector>

#include "keel-bench/group_hosts.hpp"
#include "keel-bench/range_commands.hpp"
#include "keel-bench/stats.hpp"
#include "keel/client.hpp"

namespace bench::groups {

inline constexpr double mebibyte = 1u << 20;
inline constexpr std::uint64_t keys_per_mib = (1u << 20) / CommandMaker::filled_bytes_per_key;

// Three hosts with ranges.
class RangeHosts {
 public:
  explicit RangeHosts(const RunOptions& options, Server server = Server::range_host, bool has_admin = false)
      : cluster_({.folder = options.folder,
                  .server = server,
                  .local = 1,
                  .threads = options.threads,
                  .has_admin = has_admin}) {}

  // Ids count up from 1. Returns this host's replicas.
  Groups create(std::uint64_t count, bool are_ranges, const std::vector<std::uint64_t>& voters = {1, 2, 3});
  [[nodiscard]] std::uint64_t take_id() { return ++last_id_; }
  // A range without a replica here is on host 3.
  void submit_to(std::uint64_t id, const std::string& command, Window& window);
  // Gives each of the newest `ranges` the keys from `first` on and before `end`, one range after the other.
  void fill(std::uint64_t ranges, std::uint64_t first, std::uint64_t end);
  // The groups take turns, and each command writes a random key.
  [[nodiscard]] Submit writes_to(const Groups& groups);
  void kill_third();

  [[nodiscard]] Cluster& cluster() { return cluster_; }
  [[nodiscard]] keel::Host& host() { return host_; }
  [[nodiscard]] CommandMaker& maker() { return maker_; }

 private:
  Cluster cluster_;
  keel::Host host_ = open_host(cluster_.seat(1));
  std::optional<keel::Client> client_;
  CommandMaker maker_;
  std::uint64_t last_id_ = 0;
};

// Those that this host leads, or all if it leads none.
[[nodiscard]] Groups led_here(const Groups& groups);

// Calls `write` again and again on a thread of its own, and keeps the time that each call took.
class LoneWriter {
 public:
  explicit LoneWriter(std::function<void()> write)
      : times_(std::async(std::launch::async, [this, write = std::move(write)] {
          std::vector<double> times;
          for (bool is_last = false; !is_last; times.push_back(seconds_of(write)))
            is_last = is_ending_;
          return times;
        })) {}
  ~LoneWriter() { is_ending_ = true; }
  LoneWriter(const LoneWriter&) = delete;
  LoneWriter& operator=(const LoneWriter&) = delete;

  // In seconds. Waits for one more write.
  std::vector<double> end() {
    is_ending_ = true;
    return times_.get();
  }

 private:
  std::atomic<bool> is_ending_ = false;
  std::future<std::vector<double>> times_;
};

// Makes one write at a time while `meanwhile` runs, and adds their nanoseconds to `times`. Returns the seconds of it all.
double time_writes(const Submit& write, Histogram& times, const std::function<void()>& meanwhile);

void sleep_for_a_round(const RunOptions& options);

}  // namespace bench::groups
