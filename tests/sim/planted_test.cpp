// Planted bugs that the simulator must find.
#include <regex>

#include <gtest/gtest.h>

#include "keel/sim/register_machine.hpp"
#include "keel/sim/shrink.hpp"
#include "keel/storage/memory_log_store.hpp"
#include "keel/storage/write_ahead_log.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

// The report of the first seed that fails, or of the last.
RunReport first_failure(std::string_view profile, const RunOptions& options, std::uint64_t seeds) {
  RunReport report;
  for (std::uint64_t seed = 1; seed <= seeds && !report.failed; ++seed)
    report = run_seed(seed, *find_profile(profile), options);
  return report;
}

// The check that it failed by.
std::string found_by(std::string_view profile, const RunOptions& options, std::uint64_t seeds) {
  const RunReport report = first_failure(profile, options, seeds);
  return report.failed ? report.check : "nothing";
}

std::string some_register_command(Random& random) {
  const std::string key = "k" + std::to_string(random.below(3));
  const std::string value = std::to_string(random.below(1000));
  return key + (random.chance(0.5) ? "=" : "+=") + value;
}

// A user's state machine with a bug.
class Wrong : public StateMachine, public Digestible {
 public:
  explicit Wrong(NodeId node) : node_(node) {}
  Index applied() override { return Index(0); }
  [[nodiscard]] std::uint64_t digest() const override { return inner_.digest(); }

 protected:
  NodeId node_;
  RegisterMachine inner_;
};

class Forgetful final : public Wrong {
 public:
  using Wrong::Wrong;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    const bool forgets = node_ == NodeId(2) && up_to.value() % 97 == 0;
    if (forgets) return done(Replies(commands.size(), "OK"));
    inner_.apply(commands, up_to, std::move(done));
  }
};

class Individual final : public Wrong {
 public:
  using Wrong::Wrong;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    inner_.apply(commands, up_to, [this, done = std::move(done)](Result<Replies> replies) mutable {
      for (Reply& reply : *replies)
        reply += " from " + std::to_string(node_.value());
      done(std::move(replies));
    });
  }
};

class Fragile final : public Wrong {
 public:
  using Wrong::Wrong;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    if (up_to > Index(50)) throw std::runtime_error("out of luck");
    inner_.apply(commands, up_to, std::move(done));
  }
};

template <class Machine>
RunOptions with_machine() {
  return {.machine = [](NodeId node) { return std::make_unique<Machine>(node); }, .command = some_register_command};
}

TEST(Planted, AGoodMachineOfOnesOwnPasses) {
  class Good final : public Wrong {
   public:
    using Wrong::Wrong;
    void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
      inner_.apply(commands, up_to, std::move(done));
    }
  };
  EXPECT_EQ(found_by("storm", with_machine<Good>(), 10), "nothing");
}

TEST(Planted, AMachineThatForgetsACommand) {
  const std::string check = found_by("calm", with_machine<Forgetful>(), 10);
  EXPECT_TRUE(check == "equal states" || check == "state machine safety") << check;
}

TEST(Planted, AMachineWhoseRepliesDependOnTheNode) {
  const RunReport report = first_failure("calm", with_machine<Individual>(), 5);
  EXPECT_EQ(report.check, "state machine safety");
  const std::regex both(R"(different replies to command "k[^"]+" at index \d+: )"
                        R"(node (\d) replied "\w+ from \1", node (\d) replied "\w+ from \2")");
  EXPECT_TRUE(std::regex_search(report.text, both)) << report.text;
}

// Ignores every fifth entry on every node, so all replicas agree.
class Lazy final : public Wrong {
 public:
  using Wrong::Wrong;
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    Replies replies(commands.size(), "OK");
    for (Command& command : commands) {
      if (command.index.value() % 5 != 0) inner_.apply({&command, 1}, up_to, [](const Result<Replies>&) {});
    }
    done(std::move(replies));
  }
};

// What a correct machine makes of the same commands.
std::string check_against_model(World& world) {
  RegisterMachine model;
  for (const AppliedCommand& applied : world.checks().applied_commands()) {
    Command command{};
    command.bytes = std::as_bytes(std::span(applied.command));
    model.apply({&command, 1}, applied.index, [](const Result<Replies>&) {});
  }
  const auto& machine = dynamic_cast<const Digestible&>(world.machine(world.running().front()));
  return machine.digest() == model.digest() ? "" : "a command had no effect";
}

TEST(Planted, ShrinksAFailureOfTheUsersOwnCheck) {
  RunOptions options = with_machine<Lazy>();
  options.command = [](Random& random) { return "k+=" + std::to_string(random.below(1000)); };
  EXPECT_EQ(found_by("calm", options, 1), "nothing");
  std::uint64_t setups = 0;
  options.check = check_against_model;
  options.setup = [&setups] { ++setups; };
  const Schedule failing = draw_schedule(1, *find_profile("calm"));
  const auto shrunk = shrink(failing, {.run = options, .max_runs = 100});
  ASSERT_TRUE(shrunk) << shrunk.error().message;
  EXPECT_EQ(shrunk->failure.check, "own check");
  EXPECT_LT(shrunk->schedule.operations.size(), failing.operations.size() / 10);
  EXPECT_EQ(setups, shrunk->runs);
}

TEST(Planted, AMachineThatThrows) { EXPECT_EQ(found_by("calm", with_machine<Fragile>(), 5), "unexpected event"); }

// Reports a write as durable while it is still pending, except the first one, which bootstrapping waits for.
class HastyLog final : public LogStore {
 public:
  HastyLog(std::unique_ptr<LogStore> inner, Executor& executor) : inner_(std::move(inner)), executor_(executor) {}
  Result<Recovered> open() override {
    Result<Recovered> found = inner_->open();
    hasty_ = found && found->last > Index(0);
    return found;
  }
  void write(WriteBatch batch, Completion<void> done) override {
    if (!hasty_) return inner_->write(std::move(batch), std::move(done));
    executor_.post([done = std::move(done)]() mutable { done({}); });
    inner_->write(std::move(batch), [](const Result<void>&) {});
  }
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    inner_->read(range, max_bytes, std::move(done));
  }
  [[nodiscard]] LogStats stats() const override { return inner_->stats(); }
  void close() override { inner_->close(); }

 private:
  std::unique_ptr<LogStore> inner_;
  Executor& executor_;
  bool hasty_ = false;
};

// hazard: H12, H41
TEST(Planted, ALogThatAcknowledgesBeforeItIsDurable) {
  std::map<NodeId, std::shared_ptr<LogImage>> images;
  RunOptions options;
  options.make_log = [&images](NodeId node, Disk&, Executor& executor) {
    auto& image = images[node];
    if (image == nullptr) image = std::make_shared<LogImage>();
    auto slow = std::make_unique<MemoryLogStore>(executor, image);
    slow->set_latency(5ms);
    return std::make_unique<HastyLog>(std::move(slow), executor);
  };
  options.setup = [&images] { images.clear(); };
  EXPECT_EQ(found_by("crash", options, 20), "recovery");
}

// hazard: H34
TEST(Planted, ReadsThatAskNobody) {
  EXPECT_EQ(found_by("network", {.reads = ReadLevel::local}, 20), "linearizability");
}

// Protocol bugs, planted by changing messages in transit.
class PlantedOnTheWay : public testing::Test {
 protected:
  // Runs until a check fails, and returns its name.
  static std::string failure(World& world, Duration budget) {
    try {
      world.run_for(budget);
    } catch (const Failed& failed) {
      return failed.check();
    }
    return "nothing";
  }
};

TEST_F(PlantedOnTheWay, VotersThatSayYesToEverybody) {
  World world({.nodes = 5, .pre_vote = false});
  world.network().alter(Messages::of<VoteReply>().refused(), [](PeerMessage& message) {
    std::get<VoteReply>(std::get<Message>(message.body).body).granted = true;
  });
  std::string check = "nothing";
  for (int round = 0; round < 50 && check == "nothing"; ++round) {
    try {
      for (const NodeId id : world.all())
        world.fire_timer(id, Timer::election);
      world.run_for(20ms);
    } catch (const Failed& failed) {
      check = failed.check();
    }
  }
  EXPECT_EQ(check, "invariants");  // two leaders in one term
}

TEST_F(PlantedOnTheWay, AcknowledgementsOfWhatIsNotThere) {
  World world({.link = {}, .log = LogKind::memory});
  const NodeId leader = world.elect();
  world.drop(Messages::of<AppendRequest>().from(leader).with_entries());
  world.network().pass(Messages::of<AppendRequest>().from(leader).first(2));
  world.network().alter(Messages::of<AppendReply>(), [](PeerMessage& message) {
    auto& reply = std::get<AppendReply>(std::get<Message>(message.body).body);
    reply = {.accepted = true, .index = reply.index + 1, .hint = {}};
  });
  std::string check;
  try {
    world.submit_async(leader, "x=1");
    check = failure(world, 5s);
  } catch (const Failed& failed) {
    check = failed.check();
  }
  EXPECT_TRUE(check == "commit" || check == "unexpected event" || check == "invariants") << check;
}

// The entry is on two of five nodes, and a heartbeat tells one of them that it is committed.
// hazard: H4
TEST_F(PlantedOnTheWay, AHeartbeatThatCommitsTooMuch) {
  World world({.nodes = 5, .log = LogKind::memory});
  const NodeId leader = world.elect();
  const NodeId follower = world.some_follower();
  world.settle();
  world.drop(Messages::of<AppendRequest>() && !Messages::any().to(follower));
  world.submit_async(leader, "x=1");
  world.network().alter(Messages::of<Heartbeat>().to(follower), [](PeerMessage& message) {
    auto& beat = std::get<Heartbeat>(std::get<Message>(message.body).body);
    beat.commit += 1;
  });
  EXPECT_EQ(failure(world, 1s), "commit");
}

}  // namespace
}  // namespace keel::sim
