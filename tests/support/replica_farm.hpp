// Whole replicas on simulated computers. A fixture derives from ReplicaFarm, and supplies its machines and its options.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <numeric>
#include <stdexcept>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "sim/operator/sim_server_core.hpp"

namespace keel::test {

// Sets ReplicaOptions::tune, and keeps what it did before.
inline void add_tuning(ReplicaOptions& options, std::function<void(ReplicaSettings&)> tune) {
  options.tune = [earlier = std::move(options.tune), tune = std::move(tune)](ReplicaSettings& settings) {
    if (earlier) earlier(settings);
    tune(settings);
  };
}

// What ends when a replica is killed. `Machine` is a StateMachine, or has several and offers one as `outermost()`.
template <class Machine>
class ReplicaProcess {
 public:
  ReplicaProcess(sim::Computer& computer, const std::function<std::unique_ptr<Machine>(sim::SimPlatform&)>& make)
      : platform(computer), owned_machine_(make(platform)) {}

  [[nodiscard]] Result<void> open(const ReplicaOptions& options) {
    if constexpr (requires { machine.outermost(); }) {
      return host.open(options, machine.outermost());
    } else {
      return host.open(options, machine);
    }
  }

  sim::SimPlatform platform;

 private:
  std::unique_ptr<Machine> owned_machine_;  // must end after `host` and before `platform`

 public:
  Machine& machine = *owned_machine_;
  sim::SimServerCore host{platform};
  std::shared_ptr<void> own_port;  // A port that the program has added. Its destructor must call `host.kill()`.
};

// What outlasts a process. A fixture may derive from it, to add what its machines keep across a restart.
template <class MachineType>
struct ReplicaServer {
  using Machine = MachineType;

  explicit ReplicaServer(sim::Computer own) : computer(std::move(own)) {}
  virtual ~ReplicaServer() = default;

  [[nodiscard]] std::string address(std::uint16_t port) const { return fmt::format("{}:{}", computer.host, port); }
  [[nodiscard]] virtual GroupCore& group() const { return process->host.group(); }
  [[nodiscard]] Node& node() const { return group().node(); }
  [[nodiscard]] CallQueue& calls() const { return group().calls(); }
  [[nodiscard]] bool is_ready() const { return process != nullptr && !node().status().not_ready; }
  virtual void stop() { process.reset(); }

  sim::Computer computer;
  ReplicaOptions options = {};
  std::string log;                                   // lines of the form "LEVEL SUBJECT: TEXT"
  std::unique_ptr<ReplicaProcess<Machine>> process;  // null while the server is down
};

// The counterpart of sim::HostFarm for replicas. A call that cannot do its job throws std::runtime_error with the log,
// which ends the test. If the processes refer to members of a fixture, its destructor must call `kill_all`.
template <class ServerType>
class ReplicaFarm : public sim::SimCluster {
 public:
  using Server = ServerType;
  using Machine = typename Server::Machine;
  using Process = ReplicaProcess<Machine>;
  using Ids = std::vector<std::uint64_t>;

  struct Recipe {
    // Called at each start, before the server's options are read.
    std::function<std::unique_ptr<Machine>(Server&, sim::SimPlatform&)> make_machine;
    // Completes the options of each new server.
    std::function<void(Server&)> tune;
    // Does what the program does after its replica has opened.
    std::function<void(Server&)> started = {};
    net::MemoryFabric::Options network = {};
    Duration longest_block = std::chrono::minutes(10);
  };

  explicit ReplicaFarm(Recipe recipe) : SimCluster(recipe.network, recipe.longest_block), recipe_(std::move(recipe)) {}

  [[nodiscard]] static std::string address_of(std::uint64_t number) { return fmt::format("10.0.0.{}", number); }
  [[nodiscard]] static Ids ids_up_to(std::uint64_t last) {
    Ids ids(last);
    std::iota(ids.begin(), ids.end(), 1);
    return ids;
  }

  // Adds a server with an empty disk, and does not start it. Its options expect founder N at `address_of(N)`.
  Server& add_server(std::uint64_t id, const Ids& founders, std::string host, sim::Random random) {
    Server& server = servers_.emplace_back(sim::Computer(environment_, std::move(host), random));
    server.options = {.cluster = "shop", .id = id, .members = {{id, server.address(7101)}}, .directory = "data"};
    for (const std::uint64_t each : founders)
      server.options.members[each] = address_of(each) + ":7101";
    server.options.log = [this, &server](const LogLine& line) {
      const std::string text = fmt::format("{} {}: {}", to_string(line.level), to_string(line.subject), line.text);
      server.log.append(text).append("\n");
      note(fmt::format("node {}: {}", server.options.id, text));
    };
    server.options.tune = [](ReplicaSettings& settings) {
      settings.log.segment_bytes = settings.log.first_segment_bytes = 64u << 10;
    };
    recipe_.tune(server);
    return server;
  }
  // The Nth server that is added gets `address_of(N)` and the seed N, whatever its id.
  Server& add_next_server(std::uint64_t id, const Ids& founders) {
    return add_server(id, founders, address_of(size() + 1), sim::Random(size() + 1));
  }
  // Adds and starts the first servers, and does not wait for an election. `change` may alter the options of each.
  void start_founders(std::uint64_t count, const std::function<void(ReplicaOptions&)>& change = {}) {
    for (const std::uint64_t id : ids_up_to(count)) {
      Server& server = add_next_server(id, ids_up_to(count));
      if (change) change(server.options);
      start_as_founder(server);
    }
  }
  void start_as_founder(Server& server) {
    const Start later = std::exchange(server.options.start, Start::new_cluster);
    start(server);
    server.options.start = later;
  }

  // Kills the server first if it runs. After a failure the server is down.
  Result<void> try_start(Server& server) {
    server.stop();
    server.process = std::make_unique<Process>(
        server.computer, [&](sim::SimPlatform& platform) { return recipe_.make_machine(server, platform); });
    auto opened = server.process->open(server.options);
    if (!opened) server.stop();
    if (opened && recipe_.started) recipe_.started(server);
    return opened;
  }
  void start(Server& server) { must(try_start(server)); }
  void close(Server& server) {
    must(await<void>([&](Completion<void> done) { server.process->host.close(std::move(done)); }));
    server.stop();
  }
  void kill_all() { std::ranges::for_each(servers_, &Server::stop); }

  // Cuts or restores the link between two addresses, in both directions.
  void set_cut(const std::string& one, const std::string& other, bool is_cut) {
    for (const auto& [from, to] : {std::pair(one, other), std::pair(other, one)})
      is_cut ? fabric_.cut(from, to) : fabric_.heal(from, to);
  }
  // Clients still reach an isolated server.
  void set_isolated(const Server& server, bool is_cut) {
    for (const Server& other : servers_)
      set_cut(server.computer.host, other.computer.host, is_cut);
  }
  // Restores all links between servers.
  void heal() {
    for (const Server& from : servers_) {
      for (const Server& to : servers_)
        fabric_.heal(from.computer.host, to.computer.host);
    }
  }

  [[nodiscard]] std::uint64_t size() const { return servers_.size(); }
  // Lets time pass until a leader is ready.
  Server& leader() {
    const auto leads = [](const Server& each) { return each.process && each.node().raft().status().ready; };
    if (!run_until([&] { return std::ranges::any_of(servers_, leads); })) give_up("no leader is ready");
    return *std::ranges::find_if(servers_, leads);
  }

  // The lines of all servers and of `note`, in the order of time.
  [[nodiscard]] const std::string& log() const { return log_; }
  void note(std::string_view line) {
    log_ += fmt::format("{} ms: {}\n", timeline_.now().time_since_epoch() / std::chrono::milliseconds(1), line);
  }
  // Each Server::log under the server's address, which tells apart servers that have the same id.
  [[nodiscard]] std::string logs() const {
    std::string all;
    for (const Server& server : servers_)
      all += fmt::format("== {}{}\n{}", server.computer.host, server.process ? "" : ", stopped", server.log);
    return all;
  }

  template <class T>
  T must(Result<T> result) const {
    if (!result) give_up(result.error().message);
    if constexpr (!std::is_void_v<T>) return std::move(*result);
  }
  [[noreturn]] void give_up(const std::string& why) const { throw std::runtime_error(why + "\n" + log_); }

 protected:
  // A process writes to the log while it ends, and uses the members that a fixture has added to its server.
  ~ReplicaFarm() { kill_all(); }

  std::deque<Server> servers_;  // in the order in which they were added

 private:
  const Recipe recipe_;
  std::string log_;
};

}  // namespace keel::test
