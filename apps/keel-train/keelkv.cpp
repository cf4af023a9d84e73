// Runs three keelkv processes, and clients that pipeline the common commands of each data type.
#include <algorithm>
#include <csignal>
#include <cstdint>
#include <future>
#include <optional>
#include <thread>
#include <vector>

#include <fmt/format.h>

#include "keel-demo/held_ports.hpp"
#include "keel-demo/nodes.hpp"
#include "keel-train/load.hpp"
#include "keel-train/servers.hpp"

namespace train {
namespace {

using Words = std::vector<std::string>;

constexpr std::chrono::seconds patience{30};
constexpr std::size_t connection_count = 12;

Words command_for(const Call& call) {
  const std::string name = std::to_string(call.key);
  const std::string few = std::to_string(call.key / 16 % 50);
  const std::string value(call.value);
  switch (call.key % 16) {
    case 0: return call.is_read ? Words{"HGET", "hash:" + few, name} : Words{"HSET", "hash:" + few, name, value};
    case 1: return call.is_read ? Words{"LPOP", "list:" + few} : Words{"RPUSH", "list:" + few, name};
    case 2: return Words{call.is_read ? "SISMEMBER" : "SADD", "set:" + few, name};
    case 3: return call.is_read ? Words{"ZRANGE", "zset:" + few, "0", "9"} : Words{"ZADD", "zset:" + few, name, name};
    case 4: return Words{call.is_read ? "EXISTS" : "INCR", "count:" + few};
    case 5: return call.is_read ? Words{"DEL", name} : Words{"SET", name, value, "NX", "PX", "500"};
    default: return call.is_read ? Words{"GET", name} : Words{"SET", name, value};
  }
}

// Sends the calls in pipelines of this length, on a connection of its own.
void run_connection(int port, std::size_t pipeline, std::chrono::milliseconds duration) {
  keelkv::RespClient client;
  value_or_throw(client.connect(demo::localhost, port, patience));
  std::vector<Words> commands;
  std::ptrdiff_t sent = 0;
  std::ptrdiff_t refused = 0;
  const auto call_all = [&](const Call& call, const Done& done) {
    commands.push_back(command_for(call));
    if (commands.size() < pipeline) return done(true);
    const auto answers = value_or_throw(client.call_all(std::exchange(commands, {}), patience));
    sent += std::ssize(answers);
    refused += std::ranges::count(answers, keelkv::RespAnswer::Kind::error, &keelkv::RespAnswer::kind);
    done(true);
  };
  run_mixed_load(fmt::format("keelkv, pipelines of {}", pipeline), call_all, duration);
  if (2 * refused > sent) throw std::runtime_error(fmt::format("keelkv has refused {} of {} commands", refused, sent));
}

// A process writes its counts when it exits, so none may be killed.
void stop(demo::Nodes& nodes) {
  const auto deadline = std::chrono::steady_clock::now() + (3 * patience);
  for (std::size_t node = 0; node < demo::Nodes::count; ++node) {
    if (!nodes.running(node)) throw std::runtime_error("keelkv has ended by itself; see " + nodes.log(node));
    ::kill(nodes.pid(node), SIGTERM);
  }
  for (std::size_t node = 0; node < demo::Nodes::count; ++node) {
    for (; nodes.running(node); std::this_thread::sleep_for(std::chrono::milliseconds(10))) {
      if (std::chrono::steady_clock::now() > deadline)
        throw std::runtime_error("keelkv does not stop; see " + nodes.log(node));
    }
  }
}

}  // namespace

void train_keelkv(const std::filesystem::path& folder, std::chrono::milliseconds duration, const std::string& program) {
  std::filesystem::create_directories(folder);
  demo::HeldPorts ports;
  demo::Nodes nodes({program}, folder, value_or_throw(ports.take(2 * demo::Nodes::count)), std::chrono::seconds(1));
  for (std::size_t node = 0; node < demo::Nodes::count; ++node)
    value_or_throw(nodes.start(node));

  const auto deadline = std::chrono::steady_clock::now() + patience;
  std::optional<std::size_t> leader;
  for (; !(leader = demo::Nodes::leader_of(nodes.look())); std::this_thread::sleep_for(std::chrono::milliseconds(50))) {
    if (std::chrono::steady_clock::now() > deadline) throw std::runtime_error("keelkv has elected no leader");
  }

  // Most clients use the leader, and wait for each reply.
  std::vector<std::future<void>> connections;
  for (std::size_t i = 0; i < connection_count; ++i) {
    const int port = nodes.client_ports().at(i < demo::Nodes::count ? i : *leader);
    connections.push_back(std::async(std::launch::async, run_connection, port, i % 4 == 0 ? 10 + i : 1, duration * 3));
  }
  for (auto& connection : connections)
    connection.get();
  stop(nodes);
}

}  // namespace train
