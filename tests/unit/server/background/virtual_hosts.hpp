// Whole replicas on virtual time, each with a ThreadedMachine.
#pragma once

#include <gtest/gtest.h>

#include "keel/port/threaded_machine.hpp"
#include "machines.hpp"
#include "replica_farm.hpp"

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

// Runs a machine on a thread of its own.
class ThreadedStack {
 public:
  ThreadedStack(sim::Computer& computer, StateMachine& inner)
      : worker_(computer), threaded_(inner, worker_.executor()) {}

  StateMachine& outermost() { return threaded_; }
  // A paused worker is a thread that is busy.
  sim::SimExecutor& worker() { return worker_.executor(); }

 private:
  sim::SimPlatform worker_;
  ThreadedMachine threaded_;
};

struct ScrollServer : ReplicaServer<ThreadedStack> {
  using ReplicaServer::ReplicaServer;
  Scroll scroll = {};
  std::shared_ptr<Puppet> task = {};

  [[nodiscard]] sim::SimExecutor& worker() const { return process->machine.worker(); }
};

class Hosts : public testing::Test, public ReplicaFarm<ScrollServer> {
 protected:
  Hosts()
      : ReplicaFarm({.make_machine = [this](Server& server, auto&) { return make_machine(server); },
                     .tune = [this](Server& server) { tune(server.options); },
                     .started = [this](Server& server) { add_task(server); },
                     .longest_block = 1min}) {}
  ~Hosts() override { kill_all(); }

  void found(std::uint64_t size) {
    start_founders(size);
    leader();
    run_for(2s);
  }
  Server& after(const Server& server) { return servers_[server.options.id % servers_.size()]; }
  Result<Applied> submit(const Server& server, std::string command) {
    return await<Applied>([&](auto done) { server.calls().submit(std::move(command), 10s, std::move(done)); });
  }
  Result<void> hand_over(const Server& from, const Server& to) {
    return await<void>([&](auto done) { from.node().transfer_leadership(NodeId(to.options.id), std::move(done)); });
  }

  Duration max_machine_stall_ = ReplicaOptions().max_machine_stall;
  std::uint64_t snapshot_log_bytes_ = NodeOptions{.raft = {.seed = 0}}.snapshot_log_bytes;
  Scroll model_;
  DurableCounter counter_;
  StateMachine* inner_ = nullptr;  // in place of a server's Scroll
  std::vector<std::uint64_t> tokens_;

 private:
  std::unique_ptr<ThreadedStack> make_machine(Server& server) {
    server.scroll = model_;
    return std::make_unique<ThreadedStack>(server.computer, inner_ != nullptr ? *inner_ : server.scroll);
  }
  void tune(ReplicaOptions& options) {
    options.max_machine_stall = max_machine_stall_;
    add_tuning(options, [this](ReplicaSettings& settings) { settings.node.snapshot_log_bytes = snapshot_log_bytes_; });
  }
  void add_task(Server& server) {
    server.task = std::make_shared<Puppet>(tokens_);
    server.process->host.leader_work().add(server.task);
  }
};

}  // namespace keel::test
