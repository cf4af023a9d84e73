#pragma once

#include <array>
#include <memory>
#include <string>
#include <string_view>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <spdlog/sinks/null_sink.h>

#include "keelkv/server/kv_connection.hpp"
#include "keelkv/server/kv_server.hpp"
#include "replica_farm.hpp"

namespace keelkv {

using namespace std::chrono_literals;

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

struct KvMachines {
  KvMachines(Executor& loop, std::uint32_t version) : slow_processor(loop, inner), versioned(inner, version) {}
  StateMachine& outermost() { return versioned; }
  void slow_down_scripts() { inner.enable_yielding(slow_processor); }

  KvMachine inner;
  SlowProcessor slow_processor;
  VersionedMachine versioned;
};

// Three whole keelkv servers and their Redis clients, on virtual time. Nodes are numbered from 0.
class VirtualKeelkv : public test::ReplicaFarm<test::ReplicaServer<KvMachines>> {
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
      : ReplicaFarm({.make_machine = [this](Server& own, sim::SimPlatform& on) { return make_machines(own, on); },
                     .tune = tune,
                     .started = listen}),
        old_node_(old_node),
        old_version_(old_version) {
    for (std::size_t node = 0; node < nodes; ++node)
      add_server(node + 1, ids_up_to(nodes), address_of(node + 1), sim::Random(seed * nodes + node));
    for (Server& each : servers_)
      start_as_founder(each);
    run_for(founding);
  }
  ~VirtualKeelkv() { kill_all(); }

  void start(std::size_t node) { ReplicaFarm::start(servers_[node]); }
  // From now on scripts take time, and breaks: see SlowProcessor.
  void slow_down_scripts() {
    has_slow_scripts_ = true;
    for (const Server& each : servers_)
      each.process->machine.slow_down_scripts();
  }
  void kill(std::size_t node) { servers_[node].stop(); }
  [[nodiscard]] bool runs(std::size_t node) const { return servers_[node].process != nullptr; }
  [[nodiscard]] sim::SimMedia& disk(std::size_t node) { return servers_[node].computer.media; }

  // Bytes on a route that is cut wait until `heal`. Clients reach every node.
  void cut(std::size_t from, std::size_t to) { fabric_.cut(address_of(from + 1), address_of(to + 1)); }
  void isolate(std::size_t node) { set_isolated(servers_[node], true); }

  Client connect(std::size_t node) {
    Client client(*this, clients_.network().connect({{address_of(node + 1), 6401}}));
    run_for(1ms);
    return client;
  }

  [[nodiscard]] KvServer& server(std::size_t node) const { return port(node).server; }
  [[nodiscard]] Node& node_of(std::size_t node) const { return servers_[node].node(); }
  [[nodiscard]] NodeStatus status(std::size_t node) const { return port(node).replica.status(); }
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
  struct Port {
    Port(Process& process, NodeId id)
        : host(process.host),
          settings(settings_of(id)),
          replica(host.group().node(), host.guard(), host.editor(), process.platform.executor()),
          server(process.platform.executor(), settings, replica, process.machine.inner, log) {}
    ~Port() {
      server.stop();  // first, so that clients get no more replies, as after a crash
      host.kill();
    }

    sim::SimServerCore& host;
    KvSettings settings;
    spdlog::logger log{"test", std::make_shared<spdlog::sinks::null_sink_st>()};
    NodeReplica replica;
    KvServer server;
  };

  static KvSettings settings_of(NodeId id) {
    KvSettings settings;
    settings.id = id;
    settings.listen = {"0.0.0.0", 6401};
    settings.protected_mode = false;
    settings.maxmemory = 0;
    return settings;
  }
  static void tune(Server& own) {
    own.options.cluster = "keelkv";
    own.options.exactly_once = false;
    test::add_tuning(own.options, [](ReplicaSettings& settings) { settings.node.raft.absent_member_wait = 100ms; });
  }
  std::unique_ptr<KvMachines> make_machines(const Server& own, sim::SimPlatform& platform) const {
    auto made = std::make_unique<KvMachines>(platform.executor(), own.options.id == old_node_ + 1 ? old_version_ : 0);
    if (has_slow_scripts_) made->slow_down_scripts();
    return made;
  }
  static void listen(Server& own) {
    const auto made = std::make_shared<Port>(*own.process, NodeId(own.options.id));
    own.process->own_port = made;
    made->server.listen(own.process->platform.network()).value();
  }
  [[nodiscard]] Port& port(std::size_t node) const {
    return *static_cast<Port*>(servers_[node].process->own_port.get());
  }

  std::size_t old_node_;
  std::uint32_t old_version_;
  bool has_slow_scripts_ = false;
  sim::Computer clients_computer_{environment_, "10.1.0.1", sim::Random(0)};
  sim::SimPlatform clients_{clients_computer_};
};

using VirtualKeelkvTest = testing::Test;

}  // namespace keelkv
