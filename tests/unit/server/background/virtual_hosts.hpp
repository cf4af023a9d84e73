// Whole replicas on virtual time, each with a ThreadedMachine.
#pragma once

#include <deque>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "keel/port/session_machine.hpp"
#include "keel/port/threaded_machine.hpp"
#include "machines.hpp"
#include "sim/operator/sim_server_core.hpp"

namespace keel::test {

// A task that ends when the test says so.
struct Puppet final : LeaderWork::Runner {
  explicit Puppet(std::vector<std::uint64_t>& all_tokens) : tokens(all_tokens) {}
  void start(const Leadership& leadership, Completion<void> done) override {
    EXPECT_FALSE(runs()) << "two runs at once";
    EXPECT_TRUE(tokens.empty() || leadership.token > tokens.back());
    tokens.push_back(leadership.token);
    ended = std::move(done);
    must_stop = false;
  }
  void ask_to_stop() override { must_stop = true; }
  void retire() override { must_stop = true; }
  void end(Result<void> result = {}) { std::exchange(ended, nullptr)(std::move(result)); }
  [[nodiscard]] bool runs() const { return ended != nullptr; }

  std::vector<std::uint64_t>& tokens;
  Completion<void> ended;
  bool must_stop = false;
};

enum class Layout : std::uint8_t { plain, sessions_inside, sessions_outside };

class Hosts : public testing::Test, public sim::SimCluster {
 protected:
  struct Process {
    Process(sim::Computer& computer, StateMachine& inner, Layout layout)
        : platform(computer),
          worker(computer),
          inside(inner),
          threaded(layout == Layout::sessions_inside ? inside : inner, worker.executor()),
          outside(threaded),
          machine(layout == Layout::sessions_outside ? static_cast<StateMachine&>(outside) : threaded) {}

    sim::SimPlatform platform;
    sim::SimPlatform worker;  // a paused one is a thread that is busy
    SessionMachine inside;
    ThreadedMachine threaded;
    SessionMachine outside;
    StateMachine& machine;
    sim::SimServerCore host{platform};
  };
  struct Server {
    sim::Computer computer;
    ReplicaOptions options = {};
    Scroll scroll = {};
    std::shared_ptr<Puppet> task = {};
    std::unique_ptr<Process> process = {};

    [[nodiscard]] Node& node() const { return process->host.group().node(); }
    [[nodiscard]] CallQueue& calls() const { return process->host.group().calls(); }
    [[nodiscard]] sim::SimExecutor& worker() const { return process->worker.executor(); }
  };

  Hosts() : SimCluster({}, 1min) {}

  void found(std::uint64_t size) {
    for (std::uint64_t id = 1; id <= size; ++id) {
      Server& server =
          servers_.emplace_back(sim::Computer(environment_, fmt::format("10.0.0.{}", id), sim::Random(id)));
      server.options = {.cluster = "shop", .id = id, .members = {}, .directory = "data"};
      for (std::uint64_t each = 1; each <= size; ++each)
        server.options.members[each] = fmt::format("10.0.0.{}:7101", each);
      server.options.log = [this](const LogLine& line) { log_.append(line.text).append("\n"); };
      server.options.max_machine_stall = max_machine_stall_;
      server.options.tune = [this](ReplicaSettings& settings) {
        settings.node.snapshot_log_bytes = snapshot_log_bytes_;
        settings.log.segment_bytes = settings.log.first_segment_bytes = 64u << 10;
      };
      server.options.start = Start::new_cluster;
      start(server);
      server.options.start = Start::automatic;
    }
    leader();
    run_for(2s);
  }
  void start(Server& server) {
    server.process.reset();
    server.scroll = model_;
    server.process = std::make_unique<Process>(server.computer, inner_ != nullptr ? *inner_ : server.scroll, layout_);
    const auto opened = server.process->host.open(server.options, server.process->machine);
    ASSERT_TRUE(opened) << opened.error().message;
    server.task = std::make_shared<Puppet>(tokens_);
    server.process->host.leader_work().add(server.task);
  }
  Server& leader() {
    const auto leads = [](const Server& each) { return each.process && each.node().raft().status().ready; };
    EXPECT_TRUE(run_until([&] { return std::ranges::any_of(servers_, leads); })) << log_;
    const auto found = std::ranges::find_if(servers_, leads);
    return found == servers_.end() ? servers_.front() : *found;
  }
  Server& after(const Server& server) { return servers_[server.options.id % servers_.size()]; }
  Result<Applied> submit(const Server& server, std::string command) {
    return await<Applied>([&](auto done) { server.calls().submit(std::move(command), 10s, std::move(done)); });
  }
  Result<void> hand_over(const Server& from, const Server& to) {
    return await<void>([&](auto done) { from.node().transfer_leadership(NodeId(to.options.id), std::move(done)); });
  }

  Layout layout_ = Layout::plain;
  Duration max_machine_stall_ = ReplicaOptions().max_machine_stall;
  std::uint64_t snapshot_log_bytes_ = NodeOptions{.raft = {.seed = 0}}.snapshot_log_bytes;
  Scroll model_;
  DurableCounter counter_;
  StateMachine* inner_ = nullptr;  // in place of a server's Scroll
  std::string log_;
  std::vector<std::uint64_t> tokens_;
  std::deque<Server> servers_;
};

}  // namespace keel::test
