// Replicas or hosts on virtual time that always start with the same options, and get a new IP address each time.
#pragma once

#include <algorithm>
#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "key_counters.hpp"
#include "node/identity/newcomer.hpp"
#include "node/node_internals.hpp"
#include "replica_farm.hpp"
#include "server/offline/survivor.hpp"
#include "sim/groups/host_farm.hpp"
#include "sim/operator/machine_stack.hpp"

namespace keel::test {

using namespace std::chrono_literals;

enum class ServerKind : std::uint8_t { replica, host };

// The state machine of a replica. Each command is a key.
struct FleetProgram {
  std::unique_ptr<StateMachine> machine;
  std::function<bool(const std::string& key)> has_once;

  [[nodiscard]] StateMachine& outermost() const { return *machine; }
};

// Runs either as a replica, in `process`, or as a host, whose group is its catalogue.
struct FleetServer : ReplicaServer<FleetProgram> {
  using ReplicaServer::ReplicaServer;
  std::string published = {};  // the address of its name
  std::unique_ptr<sim::HostFarm::Process> host = {};
  sim::MachineFiles files;  // a part of its volume

  [[nodiscard]] bool is_up() const { return process || host; }
  [[nodiscard]] sim::SimPlatform& platform() const { return process ? process->platform : host->platform; }
  [[nodiscard]] GroupCore& group() const override {
    return process ? process->host.group() : host->host.core().group();
  }
  [[nodiscard]] StartStage stage() const { return NodeInternals::newcomer_of(node()).stage(); }
  [[nodiscard]] bool is_ready_voter() const {
    if (!is_up() || node().status().not_ready) return false;
    const Raft& raft = node().raft();
    return raft.cluster().is_voter(NodeId(options.id)) && !raft.cluster().joint();
  }
  void stop() override {
    process.reset();
    host.reset();
  }
};

// May set the server's `make_log`.
using MakeProgram = std::function<FleetProgram(FleetServer&, sim::SimPlatform&)>;

inline FleetProgram program_in_memory(FleetServer& /*server*/, sim::SimPlatform& /*platform*/) {
  auto counters = std::make_unique<Counters>();
  auto has_once = [&state = *counters](const std::string& key) { return state.get(key) == "1"; };
  return {std::move(counters), has_once};
}

// A user's DurableMachine, beside a write-ahead log.
inline FleetProgram program_with_files(FleetServer& server, sim::SimPlatform& platform) {
  const auto count = [](sim::KeyValues& keys, const Command& command) {
    keys.put(command.text(), keys.get(command.text()) + "1");
    return Reply();
  };
  server.files.lose_unsynced();
  return {std::make_unique<sim::FileKeyMachine>(server.files, nullptr, sim::Random(platform.random_number()), count),
          [&files = server.files](const std::string& key) { return files.contents().keys.get(key) == "1"; }};
}

// Server N has the name kv-N, and the name kv has the addresses of all.
class Fleet : public ReplicaFarm<FleetServer> {
 public:
  Fleet(ServerKind kind, std::uint64_t first, std::uint64_t seed = 1, net::MemoryFabric::Options network = {},
        const MakeProgram& make = program_in_memory)
      : ReplicaFarm(
            {.make_machine = [make](auto& server,
                                    auto& platform) { return std::make_unique<FleetProgram>(make(server, platform)); },
             .tune = tune,
             .network = network,
             .longest_block = 30s}),
        kind_(kind),
        seed_(seed) {
    while (size() < first)
      add(first);
  }

  // Adds a server whose list has the first `listed` servers.
  Server& add(std::uint64_t listed) {
    const std::uint64_t id = size() + 1;
    Server& added = add_server(id, {}, "", sim::Random((seed_ * 100) + id));
    added.options.members.clear();
    for (const std::uint64_t each : ids_up_to(listed))
      added.options.members[each] = fmt::format("kv-{}:7101", each);
    return added;
  }

  // The server's name keeps its old address until `publish`.
  Result<void> start_unnamed(std::uint64_t id) {
    kill(id);
    Server& each = at(id);
    ++starts_;
    each.computer.host = fmt::format("10.{}.{}.{}", id, starts_ / 256, starts_ % 256);
    each.options.listen = each.address(7101);
    each.options.admin = {.listen = each.address(9101), .token_file = "token"};
    auto opened = kind_ == ServerKind::replica ? try_start(each) : open_host(each);
    note(fmt::format("start of {}: {}", id, opened ? "done" : opened.error().message));
    if (!opened) kill(id);
    return opened;
  }
  void publish(std::uint64_t id) { set_address(id, at(id).computer.host); }
  void set_address(std::uint64_t id, const std::string& address) {
    at(id).published = address;
    std::vector<std::string> all;
    for (const Server& each : servers_) {
      if (!each.published.empty()) all.push_back(each.published);
    }
    fabric_.set_name("kv", all);
    fabric_.set_name(fmt::format("kv-{}", id), std::vector(address.empty() ? 0 : 1, address));
  }
  bool start(std::initializer_list<std::uint64_t> ids) {
    return std::ranges::all_of(ids, [this](std::uint64_t id) { return start_unnamed(id) && (publish(id), true); });
  }
  void kill(std::uint64_t id) { at(id).stop(); }
  void lose_volume(std::uint64_t id) {
    kill(id);
    for (const std::string& name : at(id).computer.media.files())
      at(id).computer.media.erase(name);
    at(id).files.copy_from(sim::MachineFiles());
  }
  // Replaces the server's data by that of a new cluster, as `keelctl recover` does.
  Result<void> recover(std::uint64_t id) {
    kill(id);
    sim::Computer old(environment_, "10.99.0.2", sim::Random(1));
    old.media = at(id).computer.media.copy(1);
    lose_volume(id);
    sim::SimPlatform reader(old);
    sim::SimPlatform writer(at(id).computer);
    const auto disk = reader.open_directory("data").value();
    SurvivorData data(*disk, reader.executor(), reader.runner());
    const ReplicaOptions alone{
        .cluster = "shop", .id = id, .members = {{id, at(id).options.own_address}}, .directory = "data"};
    const Result<void> opened = data.open({});
    return opened ? recover_directory(writer, alone, data, {}, {}) : opened;
  }
  // Admits the id in the same change, so the server may join again.
  Result<Index> remove(std::uint64_t id, std::uint64_t through = 1) {
    return change({.id = NodeId(id), .role = MemberRole::none, .hold = false}, through);
  }
  Result<Index> remove_and_hold(std::uint64_t id, std::uint64_t through = 1) {
    return change({.id = NodeId(id), .role = MemberRole::none}, through);
  }
  Result<Index> admit(std::uint64_t id, std::uint64_t through = 1) {
    return change({.id = NodeId(id), .hold = false}, through);
  }
  Result<Index> change(const MemberChange& wanted, std::uint64_t through = 1) {
    return await<Index>(
        [&](auto done) { at(through).calls().change_members({wanted}, {.timeout = 3s}, std::move(done)); });
  }

  // For a host, a write is a group that the catalogue has had. It is removed at once, so that it needs no host's disk.
  void begin_write(std::uint64_t id, std::uint64_t key, Completion<void> done) {
    if (at(id).host) {
      auto& groups = at(id).host->host.parts().management;
      auto remove_it = [&groups, key, done = std::move(done)](const Result<void>& created) mutable {
        created ? groups.remove(GroupId(key), 5s, std::move(done)) : done(created);
      };
      return groups.create({.id = key, .voters = {1}}, 5s, std::move(remove_it));
    }
    at(id).calls().submit(std::to_string(key), 5s, [done = std::move(done)](const Result<Applied>& applied) mutable {
      done(applied ? Result<void>() : std::unexpected(applied.error()));
    });
  }
  // Finishes the writes that have failed halfway.
  void remove_groups(std::uint64_t id) {
    if (!at(id).host || !at(id).is_ready_voter()) return;
    auto& parts = at(id).host->host.parts();
    for (const auto& [group, listing] : std::map(parts.catalogue.state().groups))
      parts.management.remove(group, 5s, [](const Result<void>& /*removed*/) {});
  }
  Result<void> write(std::uint64_t id, std::uint64_t key) {
    return await<void>([&](auto done) { begin_write(id, key, std::move(done)); });
  }
  bool has(std::uint64_t id, std::uint64_t key) {
    if (at(id).host) return at(id).host->host.parts().catalogue.state().removed.contains(GroupId(key));
    return at(id).process->machine.has_once(std::to_string(key));
  }

  [[nodiscard]] bool is_whole() const { return std::ranges::all_of(servers_, &Server::is_ready_voter); }
  bool becomes_whole() {
    for (int i = 0; i < 300 && !is_whole(); ++i)
      run_for(100ms);
    return is_whole();
  }
  // As a supervisor, starts the servers again that ask for it.
  bool becomes_whole_with_restarts() {
    for (int i = 0; i < 300 && !is_whole(); ++i) {
      run_for(100ms);
      for (const Server& each : servers_) {
        const auto failure = each.node().status().failure;
        if (failure && (failure->code != ErrorCode::conflict || !start({each.options.id}))) return false;
      }
    }
    return is_whole();
  }
  // The status and the body of an admin port's reply.
  std::string ask(std::uint64_t id, std::string_view target, std::optional<std::string_view> body = {}) {
    sim::Computer computer(environment_, "10.99.0.1", sim::Random(1));
    sim::SimPlatform platform(computer);
    const auto reply =
        call_admin(platform, {{at(id).computer.host, "9101", std::string(sim::simulated_token)}}, target, body, 5s);
    return reply ? fmt::format("{} {}", reply->status, reply->body) : reply.error().message;
  }

  Server& at(std::uint64_t id) { return servers_.at(id - 1); }
  net::MemoryFabric& fabric() { return fabric_; }

 private:
  static void tune(Server& server) {
    server.options.join_through = {"kv:9101"};
    server.options.own_address = fmt::format("kv-{}:7101", server.options.id);
  }
  Result<void> open_host(Server& each) {
    const ReplicaOptions& given = each.options;
    const HostOptions options{.cluster = given.cluster,
                              .id = given.id,
                              .hosts = given.members,
                              .directory = given.directory,
                              .tls = given.tls,
                              .make_machine = [](const GroupInfo&) { return std::make_unique<Counters>(); },
                              .join_through = given.join_through,
                              .listen = given.listen,
                              .start = given.start,
                              .admin = given.admin,
                              .log = given.log,
                              .segment_bytes = 64u << 10,
                              .own_address = given.own_address};
    each.host = std::make_unique<sim::HostFarm::Process>(each.computer, options);
    return wait_for<void>(each.platform().runner(), [&](auto done) { each.host->host.open(std::move(done)); });
  }

  const ServerKind kind_;
  const std::uint64_t seed_;
  std::uint64_t starts_ = 0;
};

}  // namespace keel::test
