// Starts three of Keel's own servers on loopback. keelkv and its peers are in servers.hpp.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "keel-bench/process.hpp"
#include "keel-bench/servers.hpp"
#include "keel-demo/held_ports.hpp"
#include "keel/replica.hpp"

namespace bench {

enum class Server : std::uint8_t {
  host,
  range_host,    // its other groups are KeysInMemory
  replica,       // with a Stateless machine
  placing_host,  // has ranges too, and placement
  c_replica,     // opened through the C interface
  member,        // makes its own load when the parent says so; see run_member
};

// A state machine without state. It has snapshots, so that its log stays short.
struct Stateless final : keel::SimpleMachine {
  keel::Reply execute(const keel::Command& /*command*/) override { return {}; }
  [[nodiscard]] std::optional<std::string> save() const override { return ""; }
  bool load(std::string_view /*state*/) override { return true; }
};

struct ClusterPlan {
  std::string folder = {};         // the data is in a new directory there; see data_folder
  Server server = Server::member;  // what the processes run, and what kind of host open_host makes
  std::uint64_t local = 0;  // the caller opens so many servers itself, from id 1 on; the others get a process each
  std::size_t threads = 1;  // of a host
  bool has_admin = false;   // each local server, and each range_host, has an admin port

  // The rest is for members.
  // wal, sqlite, rocksdb or lmdb. In sqlite and rocksdb, each command also updates a row or key. sessions: wal, with
  // that option. The sustained benchmark has further names.
  std::string store = "wal";
  unsigned spin_us = 0;  // see keel::run
  bool has_tls = false;
  unsigned round_trip_us = 0;  // between the members, for those of a LoadedCluster
  std::string program = built_program("keel-bench");
};

// What one server must know to open.
struct Seat {
  ClusterPlan plan;
  std::uint64_t id = 0;
  std::vector<int> ports;  // of all servers
  std::string data;
  std::string tls_directory;  // empty: plain text
  int admin_port = 0;         // 0: none
  int client_port = 0;        // of a host; 0: none

  [[nodiscard]] std::map<std::uint64_t, std::string> addresses() const;
  [[nodiscard]] keel::ReplicaOptions replica_options() const;
};

// Empty for port 0.
[[nodiscard]] std::string loopback_address(int port);

// Owns the directories, ports and processes. Functions throw std::runtime_error on failure.
class Cluster {
 public:
  explicit Cluster(ClusterPlan plan);

  [[nodiscard]] Seat seat(std::uint64_t id) const;
  [[nodiscard]] std::vector<Seat> local_seats() const;

  // Returns at once for a member. Other servers have opened by then, and all groups of a host can serve. Each range has
  // answered a linearizable read.
  void start(std::uint64_t id);
  void kill(std::uint64_t id) { processes_.at(id - 1).reset(); }
  [[nodiscard]] bool has_process(std::uint64_t id) const { return processes_.at(id - 1).has_value(); }
  [[nodiscard]] Process& process(std::uint64_t id) { return processes_.at(id - 1).value(); }

 private:
  const ClusterPlan plan_;
  const Folder folder_;
  demo::HeldPorts held_;
  const std::vector<int> ports_;
  const std::vector<int> admin_ports_;
  const std::vector<int> client_ports_;
  std::array<std::optional<Process>, 3> processes_;
};

}  // namespace bench
