#pragma once

#include <chrono>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <memory>
#include <span>
#include <stdexcept>
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "diagram.hpp"
#include "keel/sim/register_machine.hpp"
#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"

// Scenario tests: situations that a Raft cluster must survive, produced with chosen messages at chosen moments.
//
// Each test is tagged with the scenario it checks (`// scenario: E-01`, see docs/internals/testing.md) and the hazard
// it guards against (`// hazard: H12`, see docs/internals/hazards.md). Time is virtual: nothing sleeps, and equal runs
// have equal results. A World checks all Raft invariants after every step, so that a test only checks what is special
// about its scenario.
//
// By theme: election_test, prevote_test, partition_test, command_test, outcome_test, read_test, transfer_test,
// time_test, message_test, event_test, disk_test, snapshot_test, figures_test; term_inflation_test runs one story with
// each extension on and off.
//
// Each test runs with every combination of PreVote and CheckQuorum (stickiness follows CheckQuorum), and on every kind
// of log where the log matters. If a combination correctly behaves differently, the test states how and why.
//
// ./dev scenarios generates its pages from these files: each test's comment, and a diagram of its run with
// PreVote and CheckQuorum. Write the comment for readers who do not see the test.
namespace keel::sim::test {

using std::chrono::microseconds;
using std::chrono::milliseconds;
using std::chrono::seconds;

struct Combination {
  bool pre_vote;
  bool check_quorum;
  LogKind log;
};

// For scenarios whose outcome may depend on the log.
inline const std::vector<LogKind> every_log = {LogKind::memory, LogKind::write_ahead};

inline std::vector<Combination> combinations(const std::vector<LogKind>& logs = {LogKind::memory}) {
  std::vector<Combination> all;
  for (const LogKind log : logs) {
    for (const bool pre_vote : {true, false}) {
      for (const bool check_quorum : {true, false})
        all.push_back({pre_vote, check_quorum, log});
    }
  }
  return all;
}

inline std::string name_of_combination(const ::testing::TestParamInfo<Combination>& info) {
  const Combination& with = info.param;
  std::string name = with.pre_vote ? "PreVote" : "";
  if (with.check_quorum) name += "CheckQuorum";
  if (name.empty()) name = "Neither";
  return name + (with.log == LogKind::write_ahead ? "OnDisk" : "");
}

// INSTANTIATE_TEST_SUITE_P(With, Election, in_every_combination, name_of_combination);
inline const auto in_every_combination = ::testing::ValuesIn(combinations());
inline const auto with_pre_vote =
    ::testing::Values(Combination{true, true, LogKind::memory}, Combination{true, false, LogKind::memory});
inline const auto in_every_combination_on_every_log = ::testing::ValuesIn(combinations(every_log));

class Scenario : public ::testing::TestWithParam<Combination> {
 protected:
  [[nodiscard]] static bool pre_vote() { return GetParam().pre_vote; }
  [[nodiscard]] static bool check_quorum() { return GetParam().check_quorum; }

  // A cluster of `count` nodes in the tested combination.
  [[nodiscard]] static WorldOptions nodes(std::size_t count) {
    WorldOptions options;
    options.nodes = count;
    options.pre_vote = pre_vote();
    options.check_quorum = check_quorum();
    options.log = GetParam().log;
    return options;
  }
};

// Messages, by their names in the protocol.
inline Messages pre_vote_requests() { return Messages::of<VoteRequest>().pre_vote(); }
inline Messages pre_vote_replies() { return Messages::of<VoteReply>().pre_vote(); }
inline Messages vote_requests() { return Messages::of<VoteRequest>().pre_vote(false); }
inline Messages vote_replies() { return Messages::of<VoteReply>().pre_vote(false); }
inline Messages appends() { return Messages::of<AppendRequest>(); }
inline Messages append_replies() { return Messages::of<AppendReply>(); }
inline Messages heartbeats() { return Messages::of<Heartbeat>(); }
inline Messages heartbeat_replies() { return Messages::of<HeartbeatReply>(); }

// For long runs: keeps no events and no trace.
inline WorldOptions quiet(WorldOptions options) {
  options.keep_events = false;
  options.tail = 0;
  return options;
}

// The number of leader changes during `time`.
inline std::size_t leader_changes_in(World& world, Duration time) {
  const std::size_t before = world.leaderships();
  world.run_for(time);
  return world.leaderships() - before;
}

// Counts the messages sent. Construct it before the World that it is added to.
class Count final : public TraceSink {
 public:
  explicit Count(Messages which) : which_(std::move(which)) {}
  void on_trace(const TraceEvent& event) override {
    if (event.kind == TraceKind::sent && which_.matches(*event.message)) ++sent_;
  }
  void restart() { sent_ = 0; }
  [[nodiscard]] std::size_t sent() const { return sent_; }

 private:
  Messages which_;
  std::size_t sent_ = 0;
};

// A query for `key` in a RegisterMachine.
inline World::Query value_of(std::string key) {
  return [key = std::move(key)](StateMachine& machine) { return dynamic_cast<RegisterMachine&>(machine).get(key); };
}

// Starts a transfer without waiting for its end, which is reported as an event.
inline void begin_transfer(World& world, NodeArg from, NodeArg to) {
  world.node(from).transfer_leadership(to.id, [](const Result<void>&) {});
  world.run_now();
}

// `to` receives this message from a non-member.
inline void say(World& world, NodeId non_member, NodeArg to, Term term, MessageBody body) {
  const GroupId group = world.raft(to).options().group;
  const Sender sender{world.raft(to).genesis()->cluster_id(), Incarnation(1), {1, 1}, {}, {}};
  world.node(to).receive({group, non_member, to.id, Message{group, non_member, to.id, term, std::move(body)}, sender},
                         [](const PeerMessage&) {});
  world.run_now();
}

// A register machine that can be told to fail at the next command, or to delay it.
enum class Breaks : std::uint8_t { never, throws, fails };
class FragileMachine final : public StateMachine {
 public:
  Breaks breaks = Breaks::never;
  void hold() { held_ = true; }
  void release() {
    held_ = false;
    if (waiting_) std::exchange(waiting_, nullptr)();
  }

  Index applied() override { return Index(0); }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    if (breaks == Breaks::throws) throw std::runtime_error("broken");
    if (breaks == Breaks::fails) return done(fail(ErrorCode::io, "broken"));
    if (!held_) return inner_.apply(commands, up_to, std::move(done));
    waiting_ = [this, commands, up_to, done = std::move(done)]() mutable {
      inner_.apply(commands, up_to, std::move(done));
    };
  }

 private:
  RegisterMachine inner_;
  bool held_ = false;
  Task waiting_;
};

inline WorldOptions with_fragile_machines(WorldOptions options) {
  options.machine = [](NodeId) { return std::make_unique<FragileMachine>(); };
  return options;
}
inline FragileMachine& fragile(World& world, NodeArg node) {
  return dynamic_cast<FragileMachine&>(world.machine(node));
}

// While all messages are held: `candidate` starts an election. With PreVote it first gets a pre-vote from `voter`.
inline void campaign(World& world, NodeArg candidate, NodeArg voter) {
  world.fire_timer(candidate, Timer::election);
  if (!world.raft(candidate).options().pre_vote) return;
  world.deliver_one(pre_vote_requests().from(candidate).to(voter));
  world.deliver_one(pre_vote_replies().from(voter).to(candidate));
}

// While all messages are held: `candidate` asks `voter` for its vote and receives the reply.
inline void vote(World& world, NodeArg voter, NodeArg candidate) {
  world.deliver_one(vote_requests().from(candidate).to(voter));
  world.deliver_one(vote_replies().from(voter).to(candidate));
}

inline void elect_by_hand(World& world, NodeArg candidate, NodeArg voter) {
  campaign(world, candidate, voter);
  vote(world, voter, candidate);
}

// Restarts these nodes after a power cut. They forget the leader and lose messages in flight, but keep logs and votes.
inline void power_cut(World& world, std::initializer_list<NodeArg> nodes) {
  for (const NodeArg node : nodes)
    world.crash(node);
  world.run_for(milliseconds(2));
  for (const NodeArg node : nodes)
    world.restart(node);
  world.run_for(milliseconds(5));  // they reconnect: nodes ignore a node that may be a copy
}

// Flips a bit of the last `text` in each file of a node.
inline void flip(World& world, NodeArg node, std::string_view text) {
  SimMedia& disk = world.disk(node);
  for (const std::string& name : disk.files()) {
    const std::vector<std::byte> bytes = disk.contents(name);
    const std::string_view all(reinterpret_cast<const char*>(bytes.data()), bytes.size());
    if (const auto at = all.rfind(text); at != std::string_view::npos) disk.flip(name, at, 0);
  }
  world.checks().expect(node.id, Trouble::storage_rots);
}

// The end of every test: once all faults are gone the cluster serves commands, and every earlier result was correct.
inline void all_is_well(World& world) {
  world.story_ends();
  world.release();
  world.network().heal();
  world.settle();
  EXPECT_TRUE(world.submit("all=well").applied_everywhere());
  world.check_commands();
  EXPECT_FALSE(world.checks().violation()) << world.checks().violation()->text;
}

}  // namespace keel::sim::test
