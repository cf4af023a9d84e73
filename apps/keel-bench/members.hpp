#pragma once

#include <sys/types.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "keel-bench/servers.hpp"
#include "keel-bench/way.hpp"
#include "keel-demo/held_ports.hpp"

// Results of one run of the node benchmark.
struct Figures {
  double per_second = 0;
  double median_us = 0;
  double p99_us = 0;
  double syncs = 0;   // syncs of the leader per command
  double bytes = 0;   // that the leader writes to its disk per command
  double cpu_us = 0;  // CPU time of all three processes per command
  unsigned long long failures = 0;
};

// Three processes of keel-bench, each running one member (see run_member). Functions throw std::runtime_error on
// failure.
class ThreeMembers {
 public:
  // Stores the data in a new directory under `folder`, or under data_folder() if that is empty.
  explicit ThreeMembers(const std::string& folder, unsigned spin_us = 0, std::string store = "wal",
                        std::string program = bench::built_program("keel-bench"), bool has_tls = false);
  ~ThreeMembers();

  // Runs a load until the caches of log entries are full, but for at most `seconds`. Returns whether they are.
  bool warm_up(std::size_t payload, double seconds);
  // Runs a load for `seconds`, generated inside the process of the leader, or of a follower. Way::session needs the store
  // "sessions".
  Figures run(std::size_t in_flight, double seconds, std::size_t payload, bench::Way way = bench::Way::node);
  // Runs it until `meanwhile` returns, which may use the other members.
  Figures run_during(std::size_t in_flight, std::size_t payload, const std::function<void()>& meanwhile);

  // Adds rows or keys of 256 bytes to the state in sqlite or rocksdb.
  void grow(std::uint64_t mebibytes);
  // Returns when all members have computed their digests, and these are equal.
  void verify();

  // Sends a line to a member, and waits so long for the next one that begins with the same word.
  std::string ask(int id, const std::string& line, double seconds);

  [[nodiscard]] int leader() const { return leader_; }
  void stop(int id);
  void start(int id);
  // Stops a member and starts it again; returns the seconds until it serves. Then it has read its whole log.
  double restart(int id);
  // The member's applied index.
  [[nodiscard]] std::uint64_t applied(int id);
  // The member's peak resident set size, in KiB.
  [[nodiscard]] std::uint64_t peak_memory(int id);

 private:
  class Process;

  void find_leader();
  Figures hear_figures(int id, double cpu_before, int milliseconds);
  Process& member(int id) { return *members_[static_cast<std::size_t>(id) - 1]; }
  double cpu_of_all();

  bench::Folder folder_;
  demo::HeldPorts held_;
  std::string ports_;
  unsigned spin_us_;
  std::string store_;
  std::string program_;
  std::filesystem::path tls_directory_;  // empty: plain text
  std::vector<std::unique_ptr<Process>> members_;
  int leader_ = 0;
};
