// Runs replicas and hosts in this process.
#include <array>
#include <cstdint>
#include <future>
#include <map>
#include <memory>
#include <optional>
#include <vector>

#include <fmt/format.h>

#include "keel-demo/held_ports.hpp"
#include "keel-train/load.hpp"
#include "keel-train/servers.hpp"
#include "keel/client.hpp"
#include "keel/host.hpp"
#include "keel/replica/lite.hpp"

namespace train {
namespace {

constexpr keel::CallOptions patient{.timeout = std::chrono::seconds(60)};
constexpr std::uint64_t group_count = 200;

// Keeps the last command.
struct Register final : keel::SimpleMachine {
  keel::Reply execute(const keel::Command& command) override {
    value = command.text();
    return value.substr(0, value.size() % 24);
  }
  [[nodiscard]] std::optional<std::string> save() const override { return value; }
  bool load(std::string_view state) override {
    value = state;
    return true;
  }
  std::string value;
};

std::map<std::uint64_t, std::string> three_addresses(demo::HeldPorts& ports) {
  std::map<std::uint64_t, std::string> addresses;
  for (const int port : value_or_throw(ports.take(3)))
    addresses.emplace(addresses.size() + 1, fmt::format("127.0.0.1:{}", port));
  return addresses;
}

template <class Server>
keel::Client client_of(const std::vector<Server>& servers, bool has_sessions) {
  keel::ClientOptions options{.cluster = "train", .exactly_once = has_sessions};
  for (const Server& server : servers)
    options.servers.push_back(server.client_address());
  return value_or_throw(keel::Client::open(std::move(options)));
}

template <class T>
auto ending(Done done) {
  return [done = std::move(done)](keel::Result<T> result) { done(result.has_value()); };
}

keel::ReadOptions read_options(const Call& call) {
  return {.level = call.key % 8 == 0 ? keel::ReadLevel::local : keel::ReadLevel::linearizable};
}

// On a busy machine, an election may come between.
void lead(keel::Replica& replica, keel::NodeId id) {
  for (int attempts_left = 20; attempts_left > 0; --attempts_left) {
    if (replica.submit("first", patient).get() && replica.transfer_leadership(id, patient).get()) return;
  }
  throw std::runtime_error("the first replica cannot become the leader");
}

Caller through(keel::Replica& replica) {
  return [&replica](const Call& call, Done done) {
    if (call.is_read) return replica.read([] { return 0; }, read_options(call), ending<int>(std::move(done)));
    replica.submit(call.value, {}, ending<keel::Applied>(std::move(done)));
  };
}

void call_remotely(const keel::Client::Target& target, const Call& call, Done done) {
  if (call.is_read) return target.read("value", read_options(call), ending<std::string>(std::move(done)));
  target.submit(call.value, {}, ending<keel::Applied>(std::move(done)));
}

}  // namespace

void train_replicas(const std::filesystem::path& folder, std::chrono::milliseconds duration, bool has_sessions) {
  demo::HeldPorts ports;
  const auto members = three_addresses(ports);
  std::array<Register, 3> machines;
  const auto open = [&](std::uint64_t id) {
    Register& machine = machines.at(id - 1) = Register();
    return value_or_throw(keel::Replica::open(
        {.cluster = "train",
         .id = id,
         .members = members,
         .directory = folder / std::to_string(id),
         .clients = {.listen = "127.0.0.1:0", .answer = [&](std::string_view) { return machine.value.substr(0, 99); }},
         .log_levels = keel::LogLevel::error,
         .exactly_once = has_sessions},
        machine));
  };
  std::vector<keel::Replica> replicas;
  replicas.reserve(members.size());
  for (const auto& [id, address] : members)
    replicas.push_back(open(id));
  lead(replicas[0], keel::NodeId(1));

  // The last member misses a load. It then replays its log and catches up.
  run_mixed_load("Replica, on the leader", through(replicas[0]), duration);
  value_or_throw(replicas[0].take_snapshot(patient).get());
  replicas.pop_back();
  run_mixed_load("Replica, on a follower", through(replicas[1]), duration / 2);
  replicas.push_back(open(3));
  keel::Client client = client_of(replicas, has_sessions);
  run_mixed_load(
      "Client", [&](const Call& call, Done done) { call_remotely(client.group(0), call, std::move(done)); }, duration);
}

void train_hosts(const std::filesystem::path& folder, std::chrono::milliseconds duration) {
  demo::HeldPorts ports;
  const auto addresses = three_addresses(ports);
  std::vector<keel::Host> hosts;
  hosts.reserve(addresses.size());
  for (const auto& [id, address] : addresses) {
    hosts.push_back(value_or_throw(keel::Host::open(
        {.cluster = "train",
         .id = id,
         .hosts = addresses,
         .directory = folder / std::to_string(id),
         .make_machine = [](const keel::GroupInfo&) { return std::make_unique<Register>(); },
         .log_levels = keel::LogLevel::error,
         .clients = {.listen = "127.0.0.1:0"},
         .answer = [](const keel::GroupInfo&, const keel::StateMachine&, std::string_view) { return "value"; }})));
  }
  std::vector<std::future<keel::Result<void>>> created;
  for (std::uint64_t id = 1; id <= group_count; ++id)
    created.push_back(hosts[0].create_group({.id = id, .voters = {1, 2, 3}}));
  std::vector<keel::Group> groups;
  for (auto& each : created) {
    value_or_throw(each.get());
    groups.push_back(value_or_throw(hosts[0].group(groups.size() + 1)));
  }

  // Half of the calls go to a few busy groups.
  const auto place_of = [](const Call& call) { return call.key / 2 % (call.key % 2 == 0 ? 3 : group_count); };
  const auto call_locally = [&](const Call& call, Done done) {
    const keel::Group& group = groups[place_of(call)];
    if (!call.is_read) return group.submit(call.value, {}, ending<keel::Applied>(std::move(done)));
    group.read<Register>([](const Register&) { return 0; }, read_options(call), ending<int>(std::move(done)));
  };
  run_mixed_load("groups", call_locally, duration * 2);
  keel::Client client = client_of(hosts, true);
  run_mixed_load(
      "groups, through a Client",
      [&](const Call& call, Done done) { call_remotely(client.group(place_of(call) + 1), call, std::move(done)); },
      duration);
}

}  // namespace train
