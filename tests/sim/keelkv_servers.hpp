#pragma once

#include <array>
#include <deque>
#include <memory>
#include <string>
#include <string_view>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/sinks/null_sink.h>

#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "sim/operator/sim_server_core.hpp"

namespace keelkv {

using namespace std::chrono_literals;

// Three whole keelkv servers and their Redis clients, on virtual time. Nodes are numbered from 0.
class VirtualKeelkv : public sim::SimCluster {
 public:
  static constexpr std::size_t nodes = 3;
  static constexpr std::string_view closed = "(closed)";

  // Shows replies without their sizes, and with blanks between their lines: "*2 key value :1".
  class Client {
   public:
    Client(VirtualKeelkv& cluster, std::unique_ptr<net::Stream> stream)
        : cluster_(&cluster), stream_(std::move(stream)) {}

    // Sends inline commands. They must fit into the stream's window.
    void send(std::string_view commands) {
      const std::string lines = std::string(commands) + "\r\n";
      const ByteView bytes = std::as_bytes(std::span(lines));
      (void)stream_->write(std::span(&bytes, 1));
    }
    // Returns how many of the bytes the stream has taken.
    std::size_t offer(std::string_view text) {
      const ByteView bytes = std::as_bytes(std::span(text));
      return text.empty() ? 0 : stream_->write(std::span(&bytes, 1)).value_or(0);
    }
    // Up to `most` bytes, as they have arrived.
    std::string receive(std::size_t most) {
      std::string text;
      std::array<char, 4096> space{};
      while (text.size() < most) {
        const std::size_t size = stream_->read(std::as_writable_bytes(std::span(space))).value_or(0);
        if (size == 0) break;
        text.append(space.data(), size);
      }
      return text;
    }
    // All that has arrived. Ends with `closed` if the connection has ended.
    std::string take() {
      std::array<char, 4096> space{};
      Result<std::size_t> bytes;
      while ((bytes = stream_->read(std::as_writable_bytes(std::span(space)))).value_or(0) > 0)
        received_.append(space.data(), *bytes);
      std::string text;
      for (std::size_t end = 0; (end = received_.find("\r\n")) != std::string::npos; received_.erase(0, end + 2)) {
        if (!received_.starts_with('$') || received_.starts_with("$-1")) text += received_.substr(0, end) + ' ';
      }
      return bytes ? text.substr(0, text.size() - (text.empty() ? 0 : 1)) : text + std::string(closed);
    }
    std::string after(Duration time) {
      cluster_->run_for(time);
      return take();
    }
    std::string operator()(std::string_view commands) {
      send(commands);
      return after(200ms);
    }
    void end_input() { stream_->end_writing(); }
    void close() { stream_.reset(); }

   private:
    VirtualKeelkv* cluster_;
    std::unique_ptr<net::Stream> stream_;
    std::string received_;
  };

  // With `old_node`, that node reports machine version `old_version`. The cluster runs for `founding` before this
  // returns.
  explicit VirtualKeelkv(std::uint64_t seed = 1, std::size_t old_node = nodes, Duration founding = 5s,
                         std::uint32_t old_version = 1)
      : old_node_(old_node), old_version_(old_version) {
    for (std::size_t node = 0; node < nodes; ++node)
      computers_.emplace_back(environment_, host_of_node(node), sim::Random(seed * nodes + node));
    for (std::size_t node = 0; node < nodes; ++node)
      start(node, Start::new_cluster);
    run_for(founding);
  }

  void start(std::size_t node, Start how = Start::automatic) {
    auto process = std::make_unique<Process>(computers_[node], node == old_node_ ? old_version_ : 0);
    ReplicaOptions options{.cluster = "keelkv", .id = node + 1, .members = {}, .directory = "data"};
    for (std::size_t each = 0; each < nodes; ++each)
      options.members[each + 1] = host_of_node(each) + ":7101";
    options.start = how;
    options.log = [](const LogLine&) {};
    options.tune = [](ReplicaSettings& settings) {
      settings.log.segment_bytes = settings.log.first_segment_bytes = 64u << 10;
      settings.node.raft.absent_member_wait = 100ms;
    };
    if (has_slow_scripts_) process->machine.enable_yielding(process->slow_processor);
    process->host.open(options, process->versioned).value();
    process->listen(NodeId(node + 1));
    processes_[node] = std::move(process);
  }
  // From now on scripts take time, and breaks: see SlowProcessor.
  void slow_down_scripts() {
    has_slow_scripts_ = true;
    for (const auto& process : processes_)
      process->machine.enable_yielding(process->slow_processor);
  }
  void kill(std::size_t node) { processes_[node].reset(); }
  [[nodiscard]] bool runs(std::size_t node) const { return processes_[node] != nullptr; }
  [[nodiscard]] sim::SimMedia& disk(std::size_t node) { return computers_[node].media; }

  // Bytes on a route that is cut wait until `heal`. Clients reach every node.
  void cut(std::size_t from, std::size_t to) { fabric_.cut(host_of_node(from), host_of_node(to)); }
  void isolate(std::size_t node) {
    for (const std::size_t other : {(node + 1) % nodes, (node + 2) % nodes}) {
      cut(node, other);
      cut(other, node);
    }
  }
  void heal() {
    for (std::size_t route = 0; route < nodes * nodes; ++route)
      fabric_.heal(host_of_node(route / nodes), host_of_node(route % nodes));
  }

  Client connect(std::size_t node) {
    Client client(*this, clients_.network().connect({{host_of_node(node), 6401}}));
    run_for(1ms);
    return client;
  }

  [[nodiscard]] KvServer& server(std::size_t node) const { return *processes_[node]->server; }
  [[nodiscard]] Node& node_of(std::size_t node) const { return processes_[node]->host.group().node(); }
  [[nodiscard]] NodeStatus status(std::size_t node) const { return processes_[node]->replica->status(); }
  // The leader of the highest term.
  [[nodiscard]] std::size_t leader() const {
    std::size_t found = nodes;
    for (std::size_t node = 0; node < nodes; ++node) {
      if (!runs(node) || status(node).raft.role != RoleName::leader) continue;
      if (found == nodes || status(node).raft.term > status(found).raft.term) found = node;
    }
    return found;
  }
  [[nodiscard]] std::size_t follower(std::size_t which = 0) const { return (leader() + 1 + which) % nodes; }
  [[nodiscard]] Index last_index() const { return status(leader()).raft.last; }

  // Makes the log of the leader start after everything that an isolated node has.
  void compact_log() {
    Client writer = connect(leader());
    for (int i = 0; i < 8; ++i)
      writer("SET filler " + std::string(50'000, 'x') + "\r\nSAVE");
  }

 private:
  class VersionedMachine final : public ForwardingMachine {
   public:
    VersionedMachine(StateMachine& machine, std::uint32_t version) : ForwardingMachine(machine), version_(version) {}
    [[nodiscard]] std::uint32_t machine_version() const override {
      return version_ > 0 ? version_ : inner().machine_version();
    }

   private:
    std::uint32_t version_;  // 0: that of the machine
  };

  // A script takes each break that it is offered, which lasts 100 ms. So 82,000 steps take a second.
  class SlowProcessor final : public Executor {
   public:
    SlowProcessor(Executor& loop, const KvMachine& machine) : loop_(loop), machine_(machine) {}

    void post(Task task) override { at(now_ + (machine_.is_inside_script() ? 100ms : 0ms), std::move(task)); }
    TimerId at(Instant when, Task task) override { return loop_.at(loop_.now() + (when - now_), std::move(task)); }
    void cancel(TimerId timer) override { loop_.cancel(timer); }
    [[nodiscard]] Instant now() const override { return now_ += 4ms; }
    [[nodiscard]] WallTime wall_now() const override { return loop_.wall_now(); }

   private:
    Executor& loop_;
    const KvMachine& machine_;
    mutable Instant now_;
  };

  struct Process {
    Process(sim::Computer& computer, std::uint32_t version) : platform(computer), versioned(machine, version) {}
    ~Process() {
      if (server) server->stop();  // first, so that clients get no more replies, as after a crash
      host.kill();
    }
    void listen(NodeId id) {
      settings.id = id;
      settings.listen = {"0.0.0.0", 6401};
      settings.protected_mode = false;
      settings.maxmemory = 0;
      replica.emplace(host.group().node(), host.guard(), host.editor(), platform.executor());
      server.emplace(platform.executor(), settings, *replica, machine, log);
      server->listen(platform.network()).value();
    }

    sim::SimPlatform platform;
    KvSettings settings;
    KvMachine machine;
    SlowProcessor slow_processor{platform.executor(), machine};
    VersionedMachine versioned;
    spdlog::logger log{"test", std::make_shared<spdlog::sinks::null_sink_st>()};
    sim::SimServerCore host{platform};
    std::optional<NodeReplica> replica;
    std::optional<KvServer> server;
  };

  static std::string host_of_node(std::size_t node) { return fmt::format("10.0.0.{}", node + 1); }

  std::size_t old_node_;
  std::uint32_t old_version_;
  bool has_slow_scripts_ = false;
  std::deque<sim::Computer> computers_;
  sim::Computer clients_computer_{environment_, "10.1.0.1", sim::Random(0)};
  sim::SimPlatform clients_{clients_computer_};
  std::array<std::unique_ptr<Process>, nodes> processes_;
};

using VirtualKeelkvTest = testing::Test;

}  // namespace keelkv
