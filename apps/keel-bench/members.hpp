#pragma once

#include <cstdint>
#include <functional>

#include "keel-bench/cluster.hpp"
#include "keel-bench/row.hpp"
#include "keel-bench/way.hpp"

// Controls a Cluster of members (see run_member). Functions throw std::runtime_error on failure.
class ThreeMembers {
 public:
  // Returns when they have a leader.
  explicit ThreeMembers(bench::ClusterPlan plan);

  // Runs a load until the caches of log entries are full, but for at most `seconds`. Returns whether they are.
  bool warm_up(std::size_t payload, double seconds);
  // Runs a load for `seconds`, generated inside the process of the leader, or of a follower. Way::session needs the store
  // "sessions". The sample's syncs are only those of that member.
  bench::Sample run(std::size_t in_flight, double seconds, std::size_t payload, bench::Way way = bench::Way::node);
  // Runs it until `meanwhile` returns, which may use the other members.
  bench::Sample run_during(std::size_t in_flight, std::size_t payload, const std::function<void()>& meanwhile);

  // Adds rows or keys of 256 bytes to the state in sqlite or rocksdb.
  void grow(std::uint64_t mebibytes);
  // Returns when all members have computed their digests, and these are equal.
  void verify();

  [[nodiscard]] bench::Process& process(int id) { return cluster_.process(id); }
  [[nodiscard]] int leader() const { return leader_; }
  void stop(int id);
  void start(int id) { cluster_.start(id); }
  // Stops a member and starts it again; returns the seconds until it serves. Then it has read its whole log.
  double restart(int id);
  // The member's applied index.
  [[nodiscard]] std::uint64_t applied(int id);
  // The member's peak resident set size, in KiB.
  [[nodiscard]] std::uint64_t peak_memory(int id);

 private:
  bench::Sample hear_figures(int id, double cpu_before, double patience);
  double cpu_of_all();

  bench::Cluster cluster_;
  int leader_ = 0;
};
