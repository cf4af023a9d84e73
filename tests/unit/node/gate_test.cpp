// Entries that refer to data outside the log (AppendGate).
#include <set>

#include <gmock/gmock.h>

#include "cluster.hpp"

namespace keel::test {
namespace {

// The command "file x" refers to the data "x". Data arrives when the test says so.
class FakeGate final : public AppendGate {
 public:
  std::map<std::string, std::string> data;
  std::vector<std::string> asked;  // each fetch, in order
  std::vector<NodeId> asked_at;
  std::vector<Index> log_starts;
  GateHost* host = nullptr;
  int stops = 0;
  bool throws = false;

  Result<void> started(GateHost& node) override {
    host = &node;
    return {};
  }
  void stopped() override { ++stops; }
  bool has(const Entry& entry) override {
    if (throws) throw std::runtime_error("a gate that throws");
    const auto name = name_in(entry);
    return !name || data.contains(*name);
  }
  void fetch(const Entry& entry, NodeId from, Completion<void> done) override {
    asked.push_back(*name_in(entry));
    asked_at.push_back(from);
    waiting_.emplace_back(*name_in(entry), std::move(done));
  }
  void read(std::string_view name, std::uint64_t offset, std::size_t max_bytes, Completion<DataPiece> done) override {
    const auto found = data.find(std::string(name));
    if (found == data.end()) return done(fail(ErrorCode::not_found, "not here"));
    done(DataPiece{found->second.size(), Payload::copy_of(bytes_of(found->second.substr(offset, max_bytes)))});
  }
  void log_starts_at(Index first) override { log_starts.push_back(first); }
  [[nodiscard]] bool is_in_use() const override { return !data.empty(); }

  void arrive(const std::string& name) {
    data[name] = "data of " + name;
    answer(name, {});
  }
  void answer(const std::string& name, const Result<void>& result) {
    for (auto& [wanted, done] : std::exchange(waiting_, {})) {
      if (wanted == name) {
        done(result);
      } else {
        waiting_.emplace_back(wanted, std::move(done));
      }
    }
  }

 private:
  static std::optional<std::string> name_in(const Entry& entry) {
    const std::string command = text_of(entry.payload.bytes());
    return command.starts_with("file ") ? std::optional(command.substr(5)) : std::nullopt;
  }
  std::vector<std::pair<std::string, Completion<void>>> waiting_;
};

class NodeGate : public ::testing::Test {
 protected:
  NodeGate() {
    for (const std::uint64_t id : {1, 2, 3}) {
      cluster.crash(id);
      cluster.servers.at(id).gate = std::make_unique<FakeGate>();
      cluster.start(id);
    }
    cluster.run();
    cluster.elect(1);
  }
  FakeGate& gate(std::uint64_t id) { return static_cast<FakeGate&>(*cluster.servers.at(id).gate); }
  [[nodiscard]] Index last(std::uint64_t id) { return cluster.node(id).raft().log().last().index; }
  [[nodiscard]] Index commit(std::uint64_t id) { return cluster.node(id).raft().commit(); }
  // The command that a node has applied at this index; empty if it has not.
  std::string applied(std::uint64_t id, Index index) {
    for (const FakeMachine::Seen& seen : cluster.machine(id).seen) {
      if (seen.index == index) return seen.bytes;
    }
    return {};
  }
  // Until it leads, though perhaps it cannot commit anything.
  void campaign(std::uint64_t id) {
    for (int tries = 0; tries < 50 && cluster.node(id).raft().role() != RoleName::leader; ++tries) {
      wait(100ms);
      cluster.node(id).expire(Timer::election);
      cluster.run();
    }
    ASSERT_EQ(cluster.node(id).raft().role(), RoleName::leader);
  }
  // Lets this much time pass, with heartbeats.
  void wait(Duration time) {
    for (Duration passed{}; passed < time; passed += 50ms) {
      cluster.executor.advance(50ms);
      cluster.run();
    }
  }

  // Below format level 5 the gate is not recorded, so a member without one can run.
  TestCluster cluster{3, [](NodeOptions& options) { options.internal.max_automatic_format = 4; }};
};

TEST_F(NodeGate, FollowerAcknowledgesEntryOnlyWithItsData) {
  gate(1).data["a"] = "";
  const Index before = last(1);
  const auto plain = cluster.submit(1, "plain");
  const auto file = cluster.submit(1, "file a");
  const auto later = cluster.submit(1, "later");
  cluster.run();
  EXPECT_TRUE(plain->ok());
  EXPECT_EQ(file->times + later->times, 0);
  EXPECT_EQ(last(2), before.next());
  EXPECT_EQ(gate(2).asked, std::vector<std::string>{"a"});
  EXPECT_EQ(gate(2).asked_at, std::vector<NodeId>{NodeId(1)});

  gate(2).arrive("a");
  cluster.run();
  EXPECT_TRUE(file->ok()) << file->text();
  EXPECT_TRUE(later->ok()) << later->text();
  EXPECT_EQ(last(2), last(1));
  EXPECT_EQ(last(3), before.next()) << "node 3 still waits";
}

TEST_F(NodeGate, LateDataCostsTheLeaderNoRepetitions) {
  gate(1).data["a"] = "";
  std::size_t entries = 0;
  cluster.network.lose = [&](const PeerMessage& message) {
    const auto* inner = std::get_if<Message>(&message.body);
    const auto* append = inner == nullptr ? nullptr : std::get_if<AppendRequest>(&inner->body);
    if (append != nullptr && message.to == NodeId(3)) entries += append->entries.size();
    return false;
  };
  const auto file = cluster.submit(1, "file a");
  cluster.run();
  gate(2).arrive("a");
  cluster.run();
  ASSERT_TRUE(file->ok());
  for (int i = 0; i < 20; ++i) {
    (void)cluster.submit(1, "more");
    wait(200ms);
  }
  EXPECT_EQ(entries, 21u) << "each entry is sent once";
  EXPECT_EQ(cluster.node(1).status().raft.role, RoleName::leader);

  gate(3).arrive("a");
  wait(200ms);
  EXPECT_EQ(commit(3), commit(1));
  EXPECT_EQ(entries, 21u);
}

TEST_F(NodeGate, DataThatNeverComesStopsOnlyThatFollower) {
  gate(1).data["a"] = gate(2).data["a"] = "";
  const Term term = cluster.node(1).raft().term();
  ASSERT_TRUE((cluster.submit(1, "file a"), cluster.run(), true));
  for (int i = 0; i < 10; ++i) {
    gate(3).answer("a", fail(ErrorCode::not_found, "nobody has it"));
    const auto more = cluster.submit(1, "more");
    wait(1100ms);
    EXPECT_TRUE(more->ok());
  }
  EXPECT_EQ(cluster.node(1).raft().term(), term);
  EXPECT_EQ(cluster.node(3).raft().leader(), NodeId(1));
  EXPECT_GT(gate(3).asked.size(), 5u) << "it tries again";
  EXPECT_EQ(cluster.observer(3).count("DataMissing"), 1u);
}

// Node 3 votes for the only node that has all committed entries. Then it gets the data, and the new leader can go on.
TEST_F(NodeGate, VotesDoNotWaitForData) {
  gate(1).data["a"] = gate(2).data["a"] = "";
  const auto file = cluster.submit(1, "file a");
  cluster.run();
  ASSERT_TRUE(file->ok());
  cluster.crash(1);
  campaign(2);
  EXPECT_EQ(cluster.node(3).raft().leader(), NodeId(2));
  const auto next = cluster.submit(2, "next");
  wait(3s);
  EXPECT_EQ(cluster.node(2).raft().role(), RoleName::leader);
  EXPECT_EQ(next->times, 0);
  gate(3).arrive("a");
  wait(300ms);
  EXPECT_TRUE(next->ok()) << next->text();
}

TEST_F(NodeGate, OnlyCopyGoneWithItsLeader) {
  gate(1).data["a"] = "";
  const auto file = cluster.submit(1, "file a");
  cluster.run();
  const Index lost = last(1);
  EXPECT_EQ(file->times, 0);
  cluster.crash(1);
  cluster.elect(2);
  const auto next = cluster.submit(2, "next");
  cluster.run();
  EXPECT_TRUE(next->ok());
  EXPECT_EQ(applied(2, lost), "") << "the next leader does not have the entry";

  cluster.start(1);
  wait(500ms);
  EXPECT_EQ(last(1), last(2));
  EXPECT_EQ(commit(1), commit(2));
}

// The crash has taken the data, but not the log, which is the longest. So this node wins the elections.
TEST_F(NodeGate, LeaderWithoutDataOfItsLogMakesWay) {
  gate(1).data["a"] = "";
  (void)cluster.submit(1, "file a");
  cluster.run();
  cluster.crash(1);
  gate(1).data.clear();
  cluster.start(1);
  campaign(1);
  for (int i = 0; i < 200 && commit(2) < last(1); ++i) {
    for (const std::uint64_t id : {1, 2, 3})
      gate(id).answer("a", fail(ErrorCode::not_found, "nobody has it"));
    wait(100ms);
  }
  const std::uint64_t leader = cluster.node(2).raft().leader().value();
  EXPECT_NE(leader, 1u);
  const auto next = cluster.submit(leader, "next");
  wait(200ms);
  EXPECT_TRUE(next->ok());
  EXPECT_EQ(commit(1), commit(leader));
}

TEST_F(NodeGate, DataLostInACrashIsFetchedBeforeItsEntryIsApplied) {
  for (const std::uint64_t id : {1, 2, 3})
    gate(id).data["a"] = "";
  const auto file = cluster.submit(1, "file a");
  const auto later = cluster.submit(1, "later");
  wait(200ms);
  ASSERT_TRUE(later->ok());
  cluster.crash(3);
  gate(3).data.clear();
  cluster.start(3);
  wait(500ms);
  EXPECT_EQ(commit(3), commit(1));
  EXPECT_EQ(applied(3, file->result->value().position.index), "");
  gate(3).arrive("a");
  wait(200ms);
  EXPECT_EQ(applied(3, file->result->value().position.index), "file a");
  EXPECT_EQ(applied(3, later->result->value().position.index), "later");
}

TEST_F(NodeGate, LeaderFetchesDataBeforeItAppendsACommand) {
  const Index before = last(1);
  const auto file = cluster.submit(1, "file a");
  const auto other = cluster.submit(1, "other");
  cluster.run();
  EXPECT_EQ(last(1), before.next()) << "only the other";
  EXPECT_TRUE(other->ok());
  for (const std::uint64_t id : {1, 2, 3})
    gate(id).arrive("a");
  cluster.run();
  EXPECT_TRUE(file->ok()) << file->text();
}

TEST_F(NodeGate, CommandWithoutDataIsNotAppended) {
  const Index before = last(1);
  const auto refused = cluster.submit(1, "file a");
  const auto late = cluster.submit(1, "file b", {.deadline = cluster.clock.now() + 1s});
  const auto stopped = cluster.submit(1, "file c");
  cluster.run();
  gate(1).answer("a", fail(ErrorCode::not_found, "nobody has it"));
  cluster.run();
  EXPECT_EQ(refused->code(), ErrorCode::no_data);
  EXPECT_EQ(outcome_of(ErrorCode::no_data), Outcome::not_appended);
  wait(1100ms);
  EXPECT_EQ(late->code(), ErrorCode::no_data);
  EXPECT_EQ(last(1), before);
  cluster.node(1).stop();
  EXPECT_EQ(stopped->code(), ErrorCode::stopping);
  EXPECT_EQ(gate(1).stops, 1);
}

TEST_F(NodeGate, LeaderFetchesDataOfAForwardedCommandWhereItWasSubmitted) {
  gate(2).data["a"] = "";
  const auto file = cluster.submit(2, "file a");
  const auto lost = cluster.submit(2, "file b");
  cluster.run();
  EXPECT_EQ(gate(1).asked, (std::vector<std::string>{"a", "b"}));
  EXPECT_EQ(gate(1).asked_at, (std::vector<NodeId>{NodeId(2), NodeId(2)}));
  gate(1).arrive("a");
  gate(1).answer("b", fail(ErrorCode::not_found, "nobody has it"));
  cluster.run();
  EXPECT_TRUE(file->ok()) << file->text();
  EXPECT_EQ(lost->code(), ErrorCode::no_data);
}

TEST_F(NodeGate, GatesReadFromEachOther) {
  gate(2).data["a"] = "0123456789";
  EXPECT_EQ(gate(3).host->sources(), (std::vector<NodeId>{NodeId(2), NodeId(1)})) << "the leader is last";
  std::string got;
  gate(3).host->read_from(NodeId(2), "a", 3, 4, [&](const Result<DataPiece>& piece) {
    ASSERT_TRUE(piece);
    EXPECT_EQ(piece->size, 10u);
    got = text_of(piece->bytes.bytes());
  });
  std::optional<ErrorCode> missing;
  std::optional<ErrorCode> silent;
  gate(3).host->read_from(NodeId(1), "a", 0, 4, [&](const Result<DataPiece>& p) { missing = p.error().code; });
  cluster.run();
  EXPECT_EQ(got, "3456");
  EXPECT_EQ(missing, ErrorCode::not_found);
  cluster.crash(2);
  gate(3).host->read_from(NodeId(2), "a", 0, 4, [&](const Result<DataPiece>& p) { silent = p.error().code; });
  cluster.run();
  EXPECT_EQ(silent, std::nullopt);
  wait(1100ms);
  EXPECT_EQ(silent, ErrorCode::timed_out);
}

TEST_F(NodeGate, HeldBackEntriesOfAnEarlierLeaderAreForgotten) {
  gate(1).data["a"] = "";
  (void)cluster.submit(1, "file a");
  cluster.run();
  cluster.crash(1);
  cluster.elect(2);
  gate(3).arrive("a");
  wait(300ms);
  EXPECT_EQ(cluster.node(3).raft().log().last(), cluster.node(2).raft().log().last());
  EXPECT_EQ(cluster.machine(3).commands(), std::vector<std::string>{});
}

TEST_F(NodeGate, GateThatThrowsFailsItsNode) {
  gate(1).throws = true;
  const auto file = cluster.submit(1, "file a");
  cluster.run();
  EXPECT_EQ(file->times, 1);
  EXPECT_EQ(cluster.node(1).status().state, NodeState::failed);
}

TEST_F(NodeGate, HearsWhereTheLogStarts) { EXPECT_EQ(gate(1).log_starts, std::vector<Index>{Index(1)}); }

// Node 3 is a witness without a gate. It leads because it alone has the last entry, and stays while node 2 cannot get it.
TEST_F(NodeGate, WitnessWithoutGateAcceptsNoCommands) {
  const auto demoted = cluster.change(1, {{.id = NodeId(3), .role = MemberRole::witness}});
  wait(1s);
  ASSERT_TRUE(demoted->ok()) << demoted->text();
  cluster.crash(3);
  cluster.servers.at(3).gate = nullptr;
  cluster.start(3);
  wait(1s);
  cluster.network.lose = [](const PeerMessage& message) {
    return message.to == NodeId(2) && is<AppendRequest>(message);
  };
  cluster.submit(1, "last");
  cluster.run();
  cluster.crash(1);
  campaign(3);
  wait(200ms);
  const auto own = cluster.submit(3, "file lost");
  const auto forwarded = cluster.submit(2, "file lost");
  cluster.run();
  EXPECT_EQ(own->code(), ErrorCode::no_leader) << own->text();
  EXPECT_EQ(forwarded->code(), ErrorCode::no_leader) << forwarded->text();

  cluster.network.heal();
  wait(5s);
  const auto later = cluster.submit(2, "later");
  cluster.run();
  EXPECT_TRUE(later->ok()) << later->text();
}

TEST_F(NodeGate, VoterWithoutGateAcceptsNoCommandsAndHandsOver) {
  cluster.crash(3);
  cluster.servers.at(3).gate = nullptr;
  cluster.start(3);
  wait(1s);
  cluster.network.lose = [](const PeerMessage& message) {
    return message.from == NodeId(3) && is<TimeoutNow>(message);
  };
  cluster.transfer(1, 3);
  cluster.run();
  ASSERT_EQ(cluster.node(3).raft().role(), RoleName::leader);
  wait(1500ms);  // its first attempt to hand over has ended
  const auto refused = cluster.submit(3, "file lost");
  cluster.run();
  EXPECT_THAT(refused->text(), testing::HasSubstr("has no gate"));

  cluster.network.heal();
  wait(5s);
  EXPECT_NE(cluster.node(3).raft().role(), RoleName::leader);
  const auto later = cluster.submit(3, "later");
  cluster.run();
  EXPECT_TRUE(later->ok()) << later->text();
}

TEST_F(NodeGate, CommandsAreAcceptedWhenTheLastGateIsGone) {
  for (const std::uint64_t id : {3, 2, 1}) {
    cluster.crash(id);
    cluster.servers.at(id).gate = nullptr;
    cluster.start(id);
    wait(4s);
  }
  for (const std::uint64_t id : {1, 2, 3}) {
    const auto command = cluster.submit(id, "plain");
    cluster.run();
    EXPECT_TRUE(command->ok()) << command->text();
  }
}

// A cluster of format level 5 that was founded without a gate.
class GateRecord : public ::testing::Test {
 protected:
  GateRecord() {
    cluster.elect(1);
    const auto raised = cluster.change(1, {}, {.cluster = {.format_level = format_with_tagged_fields}});
    wait();
    EXPECT_TRUE(raised->ok()) << raised->text();
  }
  void wait() {
    for (int i = 0; i < 80; ++i) {
      cluster.executor.advance(50ms);
      cluster.run();
    }
  }
  Result<void> restart(std::uint64_t id, bool with_gate) {
    cluster.crash(id);
    cluster.servers.at(id).gate = with_gate ? std::make_unique<FakeGate>() : nullptr;
    auto started = cluster.try_start(id);
    wait();
    return started;
  }
  void store_a_file(std::uint64_t id) {
    static_cast<FakeGate&>(*cluster.servers.at(id).gate).data["a"] = "";
    wait();
  }
  bool is_recorded(std::uint64_t id) { return cluster.node(id).raft().configurations().current()->has_gate; }
  bool runs(std::uint64_t id) { return cluster.node(id).status().state == NodeState::running; }
  std::uint64_t leader() { return cluster.node(1).raft().leader().value(); }

  TestCluster cluster{3};
};

TEST_F(GateRecord, RollingRestartStopsNobodyAndCanBeUndoneUntilItIsComplete) {
  ASSERT_TRUE(restart(1, true));
  ASSERT_TRUE(restart(2, true));
  EXPECT_TRUE(runs(3));
  ASSERT_TRUE(restart(2, false));
  ASSERT_TRUE(restart(2, true));
  ASSERT_TRUE(restart(3, true));
  EXPECT_TRUE(is_recorded(2));
  const auto refused = restart(2, false);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().message, testing::HasSubstr("has no gate"));
  EXPECT_TRUE(restart(2, true));
}

TEST_F(GateRecord, WitnessWithoutGateStopsWhenTheGateIsUsed) {
  const auto demoted = cluster.change(1, {{.id = NodeId(3), .role = MemberRole::witness}});
  wait();
  ASSERT_TRUE(demoted->ok()) << demoted->text();
  ASSERT_TRUE(restart(1, true));
  ASSERT_TRUE(restart(2, true));
  store_a_file(1);
  store_a_file(2);
  EXPECT_FALSE(runs(3));
  const auto file = cluster.submit(1, "file a");
  wait();
  EXPECT_TRUE(file->ok()) << file->text();
  EXPECT_TRUE(restart(3, true));
  EXPECT_TRUE(runs(3));
}

TEST_F(GateRecord, NeverStopsAMemberThatTheMajorityNeeds) {
  ASSERT_TRUE(restart(1, true));
  ASSERT_TRUE(restart(2, true));
  cluster.crash(2);
  wait();
  store_a_file(1);
  ASSERT_EQ(leader(), 1u);
  EXPECT_FALSE(is_recorded(1));
  const auto plain = cluster.submit(1, "plain");
  wait();
  EXPECT_TRUE(plain->ok()) << plain->text();
}

TEST_F(GateRecord, JoinerWithoutGateStopsBeforeItVotes) {
  for (const std::uint64_t id : {1, 2, 3})
    ASSERT_TRUE(restart(id, true));
  cluster.join(4);
  (void)cluster.change(leader(), {{.id = NodeId(4), .directory = cluster.node(4).status().directory}});
  wait();
  EXPECT_FALSE(runs(4));
  EXPECT_FALSE(cluster.node(leader()).raft().cluster().is_voter(NodeId(4)));
}

}  // namespace
}  // namespace keel::test
