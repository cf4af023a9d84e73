// Clients of a simulated cluster, whose connections break at any moment, while leaders crash or freeze and the network is
// cut. With sessions each command counts exactly once. Without them no acknowledged command is lost, and none that is called
// not applied is applied.
#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "client/dispatcher.hpp"
#include "client/service.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/sim/world.hpp"
#include "runtime/machine/session_machine.hpp"
#include "seeds.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// Counts how often it gets each command.
class Counts final : public SimpleMachine {
 public:
  Reply execute(const Command& command) override { return std::to_string(++counts_[std::string(command.text())]); }
  std::optional<std::string> save() const override {
    std::string text;
    for (const auto& [command, count] : counts_)
      text += command + " " + std::to_string(count) + "\n";
    return text;
  }
  bool load(std::string_view state) override {
    counts_.clear();
    for (std::istringstream in{std::string(state)}; !in.eof();) {
      std::string command;
      if (in >> command) in >> counts_[command];
    }
    return true;
  }
  [[nodiscard]] int count(const std::string& command) const {
    const auto found = counts_.find(command);
    return found == counts_.end() ? 0 : found->second;
  }

 private:
  std::map<std::string, int> counts_;
};

struct CountsInSessions {
  Counts counts;
  SessionMachine sessions{counts};
};

class CountingMachine final : public CountsInSessions, public ForwardingMachine {
 public:
  CountingMachine() : ForwardingMachine(sessions) {}
};

// A client, and its connections to the nodes of a World: each message takes a while, and any may be the last.
class SimClient : private client::Connections {
 public:
  SimClient(World& world, std::uint64_t seed, bool exactly_once)
      : world_(world),
        random_(seed),
        clock_(world.timeline(), Instant(), WallTime()),
        executor_(world.timeline(), clock_, 0),
        lines_(world.size()),
        dispatcher_({std::vector<std::string>(world.size(), "node"), exactly_once, seed}, *this, executor_) {}

  void submit(const std::string& command, Duration timeout) {
    dispatcher_.call({.kind = client::RequestKind::command, .body = command}, timeout,
                     [this, command](Result<client::Answer> answer) { results.emplace(command, std::move(answer)); });
  }
  std::map<std::string, Result<client::Answer>> results;
  double loss = 0.01;  // the chance that a message ends its connection

  // Its connections end with the node.
  void crash(NodeId node) {
    world_.crash(node);
    if (lines_[node.value() - 1]) lose(node);
  }

 private:
  struct Line {
    NodeId node;
    std::shared_ptr<client::Service> service = {};
  };

  void lose(NodeId node) {
    lines_[node.value() - 1].reset();
    dispatcher_.on_lost(node.value() - 1, {ErrorCode::io, "lost"});
  }

  // Runs `task` after the time that a message takes, if the connection still exists then. A paused node holds it up.
  void later(const std::shared_ptr<Line>& line, std::move_only_function<void()> task) {
    Duration delay = 100us + random_.below(random_.chance(0.02) ? Duration(100ms) : Duration(1ms));
    if (world_.is_paused(line->node)) delay += 50ms;
    executor_.at(executor_.now() + delay, [this, weak = std::weak_ptr(line), task = std::move(task)]() mutable {
      const auto open = weak.lock();
      if (!open) return;
      if (world_.is_paused(open->node)) return later(open, std::move(task));
      world_.is_up(open->node) && !random_.chance(loss) ? task() : lose(open->node);
    });
  }
  void connect(std::size_t server) override {
    lines_[server] = std::make_shared<Line>(Line{NodeId(server + 1)});
    later(lines_[server], [this, line = lines_[server].get(), server] {
      Node& node = world_.node(line->node);
      line->service = services_.emplace_back(
          std::make_shared<client::Service>(node, world_.machine(line->node), executor_, nullptr));
      dispatcher_.on_welcome(
          server, {.node = line->node, .leader = node.raft().leader(), .max_request_bytes = client::max_body_bytes});
    });
  }
  void send(std::size_t server, const client::Request& request) override {
    later(lines_[server], [this, line = std::weak_ptr(lines_[server]), server, request] {
      line.lock()->service->handle(request, [this, line, server](const client::Answer& answer) {
        const auto open = line.lock();
        if (open) later(open, [this, server, answer] { dispatcher_.on_answer(server, answer); });
      });
    });
  }
  void close(std::size_t server) override { lines_[server].reset(); }

  World& world_;
  Random random_;
  Clock clock_;
  SimExecutor executor_;
  std::vector<std::shared_ptr<Line>> lines_;
  std::vector<std::shared_ptr<client::Service>> services_;  // a node may answer after the connection is lost
  client::Dispatcher dispatcher_;
};

void disturb(World& world, SimClient& client, Random& random) {
  const NodeId node = random.pick(world.all());
  switch (random.below(10)) {
    case 0:
      if (world.leader() != nobody) client.crash(world.leader());
      break;
    case 1:
      if (world.is_up(node)) client.crash(node);
      break;
    case 2: world.network().isolate(node); break;
    case 3: world.network().cut(node, random.pick(world.all())); break;
    case 4: world.network().heal(); break;
    default:
      if (!world.is_up(node)) world.restart(node);
  }
}

struct Tally {
  int acknowledged = 0;
  int unknown = 0;
  int unknown_and_applied = 0;
  int not_applied = 0;
};

WorldOptions counting_world(std::uint64_t seed) {
  WorldOptions options;
  options.seed = seed;
  options.node.snapshot_log_bytes = 3000;
  options.keep_events = false;
  options.tail = 0;
  options.machine = [](NodeId) { return std::make_unique<CountingMachine>(); };
  return options;
}

// Checks what a client was told about each of its commands.
Tally run_client(std::uint64_t seed, bool exactly_once, Duration timeout) {
  World world(counting_world(seed));
  Random random(seed);
  SimClient client(world, seed, exactly_once);
  constexpr std::size_t commands = 300;
  for (std::size_t i = 0; i < commands; ++i) {
    client.submit(std::to_string(i), timeout);
    if (const NodeId leader = world.leader(); i % 150 == 75 && leader != nobody) {
      world.pause(leader);  // with this command on its way
      world.run_for(random.below(Duration(3s)));
      world.resume(leader);
    }
    world.run_for(random.below(Duration(20ms)));
    if (i % 10 == 0) disturb(world, client, random);
  }
  world.network().heal();
  for (const NodeId node : world.all()) {
    if (!world.is_up(node)) world.restart(node);
  }
  for (int i = 0; client.results.size() < commands; ++i) {
    if (i > 10'000) world.fail("progress", "the client did not get all results");
    world.run_for(10ms);
  }
  world.settle();

  Tally tally;
  const Counts& counts = static_cast<CountingMachine&>(world.machine(world.leader())).counts;
  for (const auto& [command, result] : client.results) {
    const int count = counts.count(command);
    const Outcome outcome = result ? Outcome::unknown : outcome_of(result.error().code);
    if (result) {
      ++tally.acknowledged;
      EXPECT_EQ(count, 1) << "seed " << seed << ", command " << command;
      EXPECT_EQ(result->body, "1");
    } else if (outcome == Outcome::unknown) {
      ++tally.unknown;
      tally.unknown_and_applied += count;
      EXPECT_LE(count, 1) << "seed " << seed << ", command " << command;
    } else {
      ++tally.not_applied;
      EXPECT_EQ(count, 0) << "seed " << seed << ", command " << command << ": " << result.error().message;
    }
  }
  for (const NodeId node : world.all())
    client.crash(node);  // before the client is destroyed, which they may still answer
  return tally;
}

TEST(Clients, WithSessionsEachCommandCountsOnce) {
  for (std::uint64_t seed = 1; seed <= seed_count(60); ++seed)
    EXPECT_EQ(run_client(seed, true, 1h).acknowledged, 300) << "seed " << seed;
}

TEST(Clients, WithoutSessionsTheyAreToldTheTruth) {
  Tally all;
  for (std::uint64_t seed = 1; seed <= seed_count(60); ++seed) {
    const Tally one = run_client(seed, false, 300ms);
    all.unknown += one.unknown;
    all.unknown_and_applied += one.unknown_and_applied;
    all.not_applied += one.not_applied;
  }
  EXPECT_GT(all.not_applied, 0);
  EXPECT_GT(all.unknown_and_applied, 0);
  EXPECT_GT(all.unknown, all.unknown_and_applied);
}

// Sessions that end at a timeout must not let an old attempt through as another command's.
TEST(Clients, WithSessionsAndShortTimeoutsToo) {
  for (std::uint64_t seed = 1; seed <= seed_count(60); ++seed)
    run_client(seed, true, 300ms);
}

// A client submits one command after the other, and its leader freezes. Returns how much later than the cluster the client
// recovers.
Duration delay_after_freeze(std::uint64_t seed, bool exactly_once) {
  World world(counting_world(seed));
  SimClient client(world, seed, exactly_once);
  client.loss = 0;
  const NodeId frozen = world.elect();
  Duration without_success{};  // while there is a leader that runs
  const auto succeeds = [&] {
    const std::string command = std::to_string(client.results.size());
    client.submit(command, 1min);
    while (!client.results.contains(command)) {
      world.run_for(10ms);
      if (world.leader() != frozen && world.leader() != nobody) without_success += 10ms;
    }
    return client.results.at(command).has_value();
  };
  for (int i = 0; i < 50; ++i)
    EXPECT_TRUE(succeeds());
  world.pause(frozen);
  for (int failures = 1; !succeeds(); ++failures) {
    if (exactly_once || failures > 3) world.fail("client", "commands fail");
  }
  world.resume(frozen);
  world.settle();

  const Counts& counts = static_cast<CountingMachine&>(world.machine(world.leader())).counts;
  for (const auto& [command, result] : client.results) {
    EXPECT_TRUE(result || outcome_of(result.error().code) == Outcome::unknown);
    EXPECT_TRUE(counts.count(command) == 1 || (!result && counts.count(command) == 0)) << "command " << command;
  }
  for (const NodeId node : world.all())
    client.crash(node);
  return without_success;
}

TEST(Clients, GoOnSoonAfterAFrozenLeaderIsReplaced) {
  for (std::uint64_t seed = 1; seed <= seed_count(30); ++seed) {
    SCOPED_TRACE(seed);
    EXPECT_LE(delay_after_freeze(seed, false) / 1ms, 700);
    EXPECT_LE(delay_after_freeze(seed, true) / 1ms, 700);
  }
}

}  // namespace
}  // namespace keel::sim
