// Node::read_applied and Node::hold_log in the simulator.
#include <set>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/port/simple_machine.hpp"
#include "keel/sim/sim_disk.hpp"
#include "keel/sim/world.hpp"
#include "node/state/hold_table.hpp"
#include "runtime/machine/session_machine.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::IsEmpty;
using Texts = std::vector<std::string>;

constexpr std::size_t tag_bytes = 16;  // that a World puts before each command

class Tally final : public SimpleMachine {
 public:
  Reply execute(const Command&) override { return std::to_string(++count_); }
  [[nodiscard]] std::optional<std::string> save() const override { return std::to_string(count_); }
  bool load(std::string_view state) override { return count_ = std::stoul(std::string(state)), true; }

 private:
  std::size_t count_ = 0;
};

struct TallyParts {
  Tally tally;
  SessionMachine sessions{tally};
};
struct TallyInSessions final : TallyParts, ForwardingMachine {
  TallyInSessions() : ForwardingMachine(sessions) {}
};

class FollowedNode : public testing::Test {
 protected:
  FollowedNode() {
    options_.node.start = Start::new_cluster;
    options_.node.snapshot_policy = [](const SnapshotSituation&) { return false; };
    options_.machine = [](NodeId) { return std::make_unique<TallyInSessions>(); };
  }
  void begin() {
    world_.emplace(options_);
    world_->elect(1);
    world_->submit("first");
    world_->settle();
  }
  template <class T, class Begin>
  Result<T> await(Begin start) {
    const auto result = std::make_shared<std::optional<Result<T>>>();
    start([result](Result<T> value) { *result = std::move(value); });
    world_->run_until({"the call has ended", [result](const World&) { return result->has_value(); }});
    return std::move(**result);
  }
  Result<AppliedEntries> read(NodeArg id, Index from, std::size_t max_bytes = 1000, Duration wait = {}) {
    return await<AppliedEntries>([&](auto done) { world_->node(id).read_applied(from, max_bytes, wait, done); });
  }
  // Up to the end of the log, or to an error, which is then the last text.
  Texts read_all(NodeArg id, Index from = Index(1)) {
    Texts texts;
    while (true) {
      const auto part = read(id, from);
      if (!part) texts.emplace_back(to_string(part.error().code));
      if (!part || part->next == from) return texts;
      for (const Entry& entry : part->entries) {
        const ByteView text = entry.payload.bytes().subspan(tag_bytes);
        texts.emplace_back(reinterpret_cast<const char*>(text.data()), text.size());
      }
      from = part->next;
    }
  }
  Result<void> hold(NodeArg id, const std::string& name, Index from) {
    return await<void>([&](auto done) { world_->node(id).hold_log(name, from, 5s, done); });
  }
  Texts write(std::size_t count, std::size_t size = 0) {
    Texts texts;
    while (texts.size() < count) {
      texts.push_back(std::to_string(++written_) + std::string(size, '.'));
      world_->submit(texts.back());
    }
    return texts;
  }
  // Two snapshots on each running node, after which the log up to here could go.
  void compact() {
    for (int round = 0; round < 2; ++round) {
      world_->submit("between");
      world_->settle();
      for (const NodeId id : world_->running())
        ASSERT_TRUE(await<Index>([&](auto done) { world_->node(id).take_snapshot(done); }));
    }
    world_->settle();
  }
  // Returns the repetition's index.
  Index submit_twice() {
    const auto send = [this](std::string_view text, SubmitOptions options) {
      const SubmittedCommand command = world_->submit_async(1, text, std::move(options));
      world_->run_until(command.is_answered());
      return command;
    };
    const std::uint64_t session = std::stoull(session_reply(send("", {.kind = EntryKind::session}).reply()).value());
    send("once", {.session = session, .sequence = session_sequence(1, 1)});
    const Index again = send("once", {.session = session, .sequence = session_sequence(1, 1)}).index();
    send("", {.kind = EntryKind::session, .session = session});
    send("expired", {.session = session, .sequence = session_sequence(2, 2)});
    return again;
  }
  Index first_of(NodeArg id) { return world_->raft(id).log().first(); }
  HoldTable consumers_of(NodeArg id) { return world_->node(id).status().consumers; }
  void restart(NodeArg id) {
    world_->crash(id);
    world_->restart(id);
    world_->settle();
  }

  WorldOptions options_;
  std::optional<World> world_;
  std::size_t written_ = 0;
};

TEST_F(FollowedNode, EveryMemberGivesTheSameCommandsFromCacheAndFromEitherStore) {
  for (const LogKind kind : {LogKind::write_ahead, LogKind::memory}) {
    options_.log = kind;
    options_.node.raft.log_cache_bytes = 2000;
    begin();
    Texts expected = write(20, 200);
    ASSERT_TRUE(world_->change_members({{.id = NodeId(3), .role = MemberRole::witness}}));
    world_->elect(2);
    std::ranges::copy(write(20, 200), std::back_inserter(expected));
    expected.insert(expected.begin(), "first");
    restart(1);
    ASSERT_GT(world_->raft(2).log().cache_first(), Index(20));
    for (const NodeId id : world_->all())
      EXPECT_EQ(read_all(id), expected);
  }
}

TEST_F(FollowedNode, ABatchKeepsItsBoundButALargeCommandComesAlone) {
  begin();
  const Index large = world_->submit(std::string(5000, 'x')).index();
  write(20, 36);
  EXPECT_EQ(read(1, large)->entries.size(), 1u);
  EXPECT_EQ(read(1, large.next())->entries.size(), 1000 / (Log::entry_overhead + tag_bytes + 37));
}

TEST_F(FollowedNode, WaitsForACommitAndShowsNothingUncommitted) {
  begin();
  const Index next = world_->raft(1).log().last().index.next();
  world_->network().isolate(1);
  world_->submit_async(1, "lost");
  const SimTime began = world_->now();
  const auto nothing = read(1, next, 1000, 300ms);
  EXPECT_THAT(nothing->entries, IsEmpty());
  EXPECT_EQ(nothing->next, next);
  EXPECT_EQ(world_->now() - began, 300ms);
  world_->run_until(node(2).is_ready() || node(3).is_ready());
  world_->submit("kept");
  world_->network().heal();
  EXPECT_GT(read(1, next, 1000, 1h)->next, next);
  world_->settle();
  EXPECT_THAT(read_all(1), ElementsAre("first", "kept"));
}

TEST_F(FollowedNode, LeavesOutWhatSessionsPassedOverAlsoAfterARestartFromASnapshot) {
  begin();
  submit_twice();
  world_->settle();
  ASSERT_TRUE(await<Index>([&](auto done) { world_->node(2).take_snapshot(done); }));
  restart(2);
  for (const NodeId id : world_->all())
    EXPECT_THAT(read_all(id), ElementsAre("first", "once"));
}

TEST_F(FollowedNode, AtLevelOneARestartedNodeSaysWhatItCannotKnow) {
  options_.node.start.reset();
  begin();
  submit_twice();
  world_->settle();
  const auto snapshot = await<Index>([&](auto done) { world_->node(2).take_snapshot(done); });
  restart(2);
  world_->submit("later");
  world_->settle();
  EXPECT_THAT(read_all(1), ElementsAre("first", "once", "later"));
  EXPECT_THAT(read_all(2), ElementsAre("first", "compacted"));
  const auto late = read(2, read(2, Index(1))->next);
  EXPECT_EQ(late.error().first_available, snapshot->next().value());
  EXPECT_THAT(read_all(2, snapshot->next()), ElementsAre("later"));
  EXPECT_EQ(hold(2, "export", Index(1)).error().code, ErrorCode::wrong_version);

  // The simulator compares the members' snapshots.
  ASSERT_TRUE(world_->change_members({}, {.cluster = {.format_level = 2}}));
  submit_twice();
  EXPECT_THAT(read_all(1), ElementsAre("first", "once", "later", "once"));
  compact();
  EXPECT_EQ(world_->node(1).snapshots().back().checksum, world_->node(2).snapshots().back().checksum);
}

TEST_F(FollowedNode, AConsumerThatIsTooLateLearnsTheFirstAvailableIndex) {
  begin();
  compact();
  const auto late = read(2, Index(1));
  ASSERT_FALSE(late);
  EXPECT_EQ(late.error().code, ErrorCode::compacted);
  EXPECT_EQ(late.error().first_available, first_of(2).value());
  EXPECT_THAT(read_all(2, first_of(2)), ElementsAre("between"));
}

TEST_F(FollowedNode, AWaitingReadDoesNotJumpOverASnapshotFromTheLeader) {
  begin();
  world_->crash(3);
  const Index missed = world_->submit("missed").index();
  compact();
  world_->restart(3);
  EXPECT_EQ(read(3, missed, 1000, 1h).error().code, ErrorCode::compacted);
}

TEST_F(FollowedNode, ADamagedEntryIsAnErrorUntilItIsRepaired) {
  options_.node.raft.log_cache_bytes = 1000;
  begin();
  world_->submit("damage me");
  write(40, 4000);
  ASSERT_TRUE(hold(1, "export", Index(1)));
  compact();
  world_->checks().expect(NodeId(2), Trouble::storage_rots);
  SimMedia& disk = world_->disk(2);
  for (const std::string& file : disk.files()) {
    const auto bytes = disk.contents(file);
    const auto at = std::string_view(reinterpret_cast<const char*>(bytes.data()), bytes.size()).find("damage me");
    if (at != std::string_view::npos) disk.flip(file, at, 0);
  }
  EXPECT_THAT(read_all(2), ElementsAre("first", "corrupt"));
  world_->run_for(5s);
  EXPECT_EQ(read_all(2), read_all(1));
}

TEST_F(FollowedNode, ARemovedOrStoppedMemberEndsItsConsumersCalls) {
  begin();
  ASSERT_TRUE(world_->change_members({{.id = NodeId(3), .role = MemberRole::none}}));
  world_->run_for(5s);
  EXPECT_THAT(read_all(3), ElementsAre("first", "failed"));
  const auto stopped = await<AppliedEntries>([&](auto done) {
    world_->node(2).read_applied(Index(1000), 1000, 1h, done);
    world_->stop(2);
  });
  EXPECT_EQ(stopped.error().code, ErrorCode::stopping);
}

TEST_F(FollowedNode, ANameKeepsTheLogOnAllMembersOverRestartsUntilItIsReleased) {
  begin();
  const Index from = world_->submit("needed").index();
  ASSERT_TRUE(hold(2, "export", from));
  ASSERT_TRUE(world_->change_members({{.id = NodeId(3), .role = MemberRole::witness}}));
  compact();
  for (const NodeId id : world_->all())
    restart(id);
  compact();
  for (const NodeId id : world_->all()) {
    EXPECT_EQ(consumers_of(id), (HoldTable{{"export", from}}));
    EXPECT_EQ(first_of(id), from);
    EXPECT_EQ(world_->node(id).status().log_holder, "the consumer export");
    EXPECT_THAT(read_all(id, from), ElementsAre("needed", "between", "between", "between", "between"));
  }

  ASSERT_TRUE(hold(1, "export", from + 6));
  restart(2);
  EXPECT_EQ(first_of(2), from + 6);
  EXPECT_EQ(world_->node(2).status().members->find(NodeId(3))->role, MemberRole::witness);

  ASSERT_TRUE(hold(3, "export", Index(0)));
  world_->settle();
  for (const NodeId id : world_->all()) {
    EXPECT_THAT(consumers_of(id), IsEmpty());
    EXPECT_EQ(world_->node(id).status().log_holder, "");
    EXPECT_EQ(first_of(id), world_->node(id).snapshots().front().base.position.index.next());
  }
}

TEST_F(FollowedNode, ANameIsNotRefusedForGoodWhileTheClusterIsFounded) {
  world_.emplace(options_);
  world_->fire_timer(1, Timer::election);
  std::set<ErrorCode> errors;
  while (consumers_of(2).empty()) {
    world_->node(2).hold_log("export", Index(1), 5s, [&](const Result<void>& held) {
      if (!held) errors.insert(held.error().code);
    });
    world_->run_for(100us);
  }
  EXPECT_THAT(errors, ElementsAre(ErrorCode::no_leader));
  world_.reset();
}

TEST_F(FollowedNode, ANameHoldsNoMoreThanTheBound) {
  options_.node.max_held_log_bytes = 20'000;
  begin();
  ASSERT_TRUE(hold(1, "export", Index(1)));
  write(60, 900);
  compact();
  const std::uint64_t held = world_->node(2).snapshots().front().base.position.index.next() - first_of(2);
  EXPECT_THAT(held, testing::AllOf(testing::Ge(18u), testing::Le(22u)));
}

TEST_F(FollowedNode, ANameDoesNotFillTheDisk) {
  options_.node.snapshot_policy = {};
  options_.node.snapshot_log_bytes = 200'000;
  options_.node.min_free_bytes = 20'000;
  options_.node.raft.max_entry_bytes = 20'000;
  begin();
  for (const NodeId id : world_->all())
    world_->disk(id).set_capacity(world_->disk(id).used_bytes() + 4'000'000);
  ASSERT_TRUE(hold(1, "export", Index(1)));
  for (int i = 0; i < 1000; ++i)
    ASSERT_TRUE(world_->submit(std::string(10'000, 'x')).ok()) << i;
}

TEST_F(FollowedNode, AMemberThatGetsASnapshotLearnsOfTheNamesThatItMissed) {
  begin();
  ASSERT_TRUE(hold(1, "old", Index(1)));
  world_->settle();
  world_->crash(3);
  ASSERT_TRUE(hold(1, "old", Index(0)));
  ASSERT_TRUE(hold(1, "new", Index(1000)));
  compact();
  world_->restart(3);
  world_->run_for(5s);
  ASSERT_EQ(world_->events_of<SnapshotRestored>(3).size(), 1u);
  EXPECT_EQ(consumers_of(3), (HoldTable{{"new", Index(1000)}}));
  const Index last = world_->raft(1).log().last().index;
  world_->run_for(1min);
  EXPECT_EQ(world_->raft(1).log().last().index, last);
}

TEST_F(FollowedNode, ASnapshotBringsTheNamesAlsoIfItsSenderDiesAndItsReceiverLeadsNext) {
  begin();
  world_->crash(3);
  ASSERT_TRUE(hold(1, "kept", Index(1000)));
  compact();
  world_->crash(2);
  world_->restart(3);
  world_->run_until(
      {"node 3 is getting the snapshot", [this](const World&) { return world_->node(3).status().restoring; }});
  world_->crash(1);
  world_->run_for(100ms);
  world_->restart(2);
  world_->elect(3);
  ASSERT_TRUE(hold(3, "other", Index(2000)));
  world_->settle();
  EXPECT_EQ(consumers_of(2), (HoldTable{{"kept", Index(1000)}, {"other", Index(2000)}}));
}

TEST_F(FollowedNode, NamesThatAreRecordedTogetherAllCountUpToTheLimit) {
  begin();
  for (std::size_t i = 0; i < max_consumer_names; ++i)
    world_->node(1 + (i % 3)).hold_log(std::string(60, 'n') + std::to_string(i), Index(1), 5s, {});
  world_->run_for(1s);
  restart(2);
  EXPECT_EQ(consumers_of(2).size(), max_consumer_names);
  EXPECT_EQ(hold(2, "more", Index(1)).error().code, ErrorCode::too_large);
  EXPECT_EQ(hold(2, "no spaces", Index(1)).error().code, ErrorCode::invalid);
  EXPECT_EQ(hold(2, std::string(65, 'n'), Index(1)).error().code, ErrorCode::invalid);
  const SubmittedCommand forged = world_->submit_async(1, "", {.kind = EntryKind::hold});
  world_->run_until(forged.is_answered());
  EXPECT_EQ(forged.error(), ErrorCode::invalid);
}

}  // namespace
}  // namespace keel::sim
