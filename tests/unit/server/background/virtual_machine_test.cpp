// A ThreadedMachine between two executors that the test runs by hand.
#include <stdexcept>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/port/speculative_machine.hpp"
#include "keel/port/threaded_machine.hpp"
#include "machines.hpp"
#include "test_executor.hpp"

namespace keel::test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

template <class T>
using Slot = std::optional<Result<T>>;
template <class T>
Completion<T> into(Slot<T>& slot) {
  return [&slot](Result<T> result) { slot = std::move(result); };
}

template <class Inner>
struct Bench {
  void start() {
    machine.use_node_executor(&loop);
    (void)machine.applied();
    run();
  }
  void run() {
    while (worker.run_one() || loop.run_one()) {
    }
  }
  // The bytes are overwritten as soon as the call returns.
  void apply(std::uint64_t index, std::string text, Slot<Replies>& replies) {
    Command command = command_at(index, text);
    machine.apply({&command, 1}, Index(index), into(replies));
    std::ranges::fill(text, '?');
  }
  Result<std::string> read_all(std::unique_ptr<SnapshotSource> source) {
    std::string all;
    Slot<void> ended;
    read_snapshot(std::move(source), [&](std::string_view piece) { return all += piece, Result<void>(); }, into(ended));
    run();
    if (!ended.value()) return std::unexpected(ended->error());
    return all;
  }

  TestExecutor loop;
  TestExecutor worker;
  Inner inner;
  ThreadedMachine machine{inner, worker};
};

class Threaded : public testing::Test, protected Bench<Scroll> {
 protected:
  Slot<Replies> first;
  Slot<Replies> second;
};

TEST_F(Threaded, RunsOnTheWorkerWithItsOwnBytesAndAnswersOnTheLoop) {
  start();
  apply(2, "abc", first);
  loop.run_ready();
  EXPECT_EQ(inner.text, "");
  worker.run_ready();
  EXPECT_FALSE(first);
  loop.run_ready();
  EXPECT_EQ(first, Replies{"abc"});
}

// Answers when the test says so.
struct LateInMemory final : StateMachine {
  Index applied() override { return {}; }
  [[nodiscard]] bool state_is_in_memory() const override { return true; }
  void apply(std::span<Command> /*commands*/, Index up_to, Completion<Replies> done) override {
    if (throws) throw std::runtime_error("broken");
    ends.push_back(up_to.value());
    pending = std::move(done);
  }

  std::vector<std::uint64_t> ends;
  Completion<Replies> pending;
  bool throws = false;
};

class ThreadedTimers : public testing::Test, protected Bench<LateInMemory> {
 protected:
  ThreadedTimers() {
    start();
    std::vector commands{command_at(2, ""), command_at(4, ""), command_at(5, "")};
    commands[1].kind = EntryKind::timer;
    machine.apply(commands, Index(7), into(replies));
    run();
  }
  void answer(Replies part) {
    std::exchange(inner.pending, nullptr)(std::move(part));
    run();
  }

  Slot<Replies> replies;
};

TEST_F(ThreadedTimers, EachBeginsAPartWhenThePartBeforeIsAnswered) {
  EXPECT_THAT(inner.ends, ElementsAre(3u));
  answer({"a"});
  ASSERT_THAT(inner.ends, ElementsAre(3u, 7u));
  answer({"b", "c"});
  EXPECT_EQ(replies, (Replies{"a", "b", "c"}));
}

TEST_F(ThreadedTimers, AMissingReplyFailsTheBatch) {
  answer({});
  EXPECT_FALSE(replies.value());
  EXPECT_EQ(inner.ends.size(), 1u);
}

TEST_F(ThreadedTimers, AnExceptionInALaterPartFailsTheBatch) {
  inner.throws = true;
  answer({"a"});
  EXPECT_FALSE(replies.value());
}

TEST_F(ThreadedTimers, NoPartFollowsATaskThatHasThrown) {
  machine.executor().post([this] {
    std::exchange(inner.pending, nullptr)(Replies(1));
    throw std::runtime_error("broken");
  });
  run();
  EXPECT_FALSE(replies.value());
  EXPECT_EQ(inner.ends.size(), 1u);
}

TEST_F(Threaded, AQueryBehindABatchGetsThePointAfterIt) {
  start();
  apply(5, "abc", first);
  ReadPoint seen;
  bool ended = false;
  machine.run_read_query({Index(4), WallTime(4s)}, [&](ReadPoint point) { seen = point; }, [&] { ended = true; });
  worker.run_ready();
  EXPECT_EQ(seen.applied, Index(5));
  EXPECT_EQ(seen.time, WallTime(5s));
  EXPECT_FALSE(ended);
  run();
  EXPECT_TRUE(ended);

  // Raft's own entries never reach the machine.
  machine.run_read_query({Index(7), WallTime(5s)}, [&](ReadPoint point) { seen = point; }, [] {});
  run();
  EXPECT_EQ(seen.applied, Index(7));
}

TEST_F(Threaded, ASnapshotAndADigestShowNoLaterBatch) {
  start();
  apply(2, "a", first);
  run();
  auto source = machine.snapshot();
  EXPECT_EQ(machine.quick_digest(), StateDigest{.value = 1});
  Slot<StateDigest> digest;
  machine.compute_digest(into(digest));
  apply(3, "b", second);
  EXPECT_EQ(machine.quick_digest(), std::nullopt);
  EXPECT_EQ(read_all(std::move(source.value())), "a");
  EXPECT_EQ(digest, StateDigest{.value = 1});
}

TEST_F(Threaded, KnowsTheDigestOfARestoredState) {
  start();
  Slot<void> restored;
  machine.restore(source_of("four"), Index(9), into(restored));
  run();
  EXPECT_EQ(restored, Result<void>());
  EXPECT_EQ(machine.quick_digest(), StateDigest{.value = 4});
}

TEST_F(Threaded, AnExpensiveQuickDigestIsNotComputedAfterEveryBatch) {
  int digests = 0;
  inner.on_call = [&](const std::string& call) {
    if (call == "digest") ++digests, worker.advance(100ms);
  };
  start();
  apply(2, "a", first);
  run();
  EXPECT_EQ(digests, 1);
  worker.advance(5s);
  apply(3, "b", second);
  run();
  EXPECT_EQ(digests, 2);
}

TEST_F(Threaded, SaysAtOnceThatTheMachineHasNoDigest) {
  inner.has_digest = false;
  start();
  Slot<StateDigest> digest;
  machine.compute_digest(into(digest));
  EXPECT_EQ(digest.value().error().code, ErrorCode::unsupported);
}

TEST_F(Threaded, LearnsThatTheMachineHasNoSnapshots) {
  inner.has_snapshots = false;
  start();
  EXPECT_EQ(read_all(machine.snapshot().value()).error().code, ErrorCode::unsupported);
  EXPECT_EQ(machine.snapshot().error().code, ErrorCode::unsupported);
}

TEST_F(Threaded, AnExceptionFailsTheBatchAndNoQuerySeesTheState) {
  start();
  inner.on_call = [](const std::string&) { throw std::runtime_error("out of ink"); };
  apply(2, "a", first);
  bool asked = false;
  bool ended = false;
  machine.run_read_query({}, [&](ReadPoint) { asked = true; }, [&] { ended = true; });
  run();
  EXPECT_THAT(first.value().error().message, HasSubstr("out of ink"));
  EXPECT_FALSE(asked);
  EXPECT_TRUE(ended);
}

TEST_F(Threaded, AnExceptionFailsOnlyThatSnapshotOrRestore) {
  start();
  inner.on_call = [](const std::string&) { throw std::runtime_error("out of ink"); };
  EXPECT_THAT(read_all(machine.snapshot().value()).error().message, HasSubstr("out of ink"));
  Slot<void> restored;
  machine.restore(source_of("x"), Index(9), into(restored));
  run();
  EXPECT_THAT(restored.value().error().message, HasSubstr("out of ink"));

  inner.on_call = [](const std::string&) {};
  machine.restore(source_of("y"), Index(8), into(restored));
  run();
  apply(9, "z", first);
  run();
  EXPECT_EQ(first, Replies{"yz"});
}

TEST_F(Threaded, LooksAtTheStateForFreesSpaceOnlyWhileIdle) {
  start();
  std::optional<bool> meanwhile;
  inner.on_call = [&](const std::string&) { meanwhile = machine.frees_space({}); };
  apply(2, "a", first);
  run();
  EXPECT_EQ(meanwhile, false);
  EXPECT_TRUE(machine.frees_space({}));
}

TEST_F(Threaded, KnowsThatARepeatedCommandFreesSpaceAlthoughItIsNeverIdle) {
  start();
  std::vector<bool> answers;
  inner.on_call = [&](const std::string& call) {
    if (call == "a") answers.push_back(machine.frees_space({}));
  };
  apply(2, "a", first);
  run();
  apply(3, "a", second);
  run();
  EXPECT_THAT(answers, ElementsAre(false, true));
}

TEST_F(Threaded, CountsTheCommandsOfABatchWhileItRuns) {
  start();
  std::vector<std::uint64_t> steps;
  inner.on_call = [&](const std::string&) { steps.push_back(machine.steps_finished()); };
  std::vector commands{command_at(2, "a"), command_at(3, "b")};
  machine.apply(commands, Index(3), into(first));
  run();
  EXPECT_LT(steps.at(0), steps.at(1));
}

TEST_F(Threaded, RunsAndAnswersNothingAfterTheNodeHasStoppedAndServesTheNext) {
  start();
  apply(2, "a", first);
  worker.run_ready();
  apply(3, "b", second);
  machine.use_node_executor(nullptr);
  run();
  EXPECT_FALSE(first);
  EXPECT_FALSE(second);

  machine.use_node_executor(&loop);
  apply(3, "c", second);
  run();
  EXPECT_EQ(second, Replies{"ac"});
}

TEST_F(Threaded, RefusesToStartWithoutTheNodesExecutor) { EXPECT_THROW(machine.applied(), std::logic_error); }

struct LateMachine final : StateMachine {
  Index applied() override { return {}; }
  void apply(std::span<Command> batch, Index, Completion<Replies> done) override {
    commands = batch;
    end = std::move(done);
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    return make_snapshot_source([left = 1000]() mutable { return left-- > 0 ? "x" : ""; });
  }
  [[nodiscard]] bool wants_appended() const override { return true; }
  void appended(std::span<Command>, IndexRange) override { ++announced; }
  void truncated(IndexRange) override { throw std::runtime_error("cannot undo"); }

  std::span<Command> commands;
  Completion<Replies> end;
  int announced = 0;
};

class ThreadedLate : public testing::Test, protected Bench<LateMachine> {
 protected:
  ThreadedLate() { start(); }
  Slot<Replies> replies;
};

TEST_F(ThreadedLate, QueriesWaitUntilTheBatchIsDoneAndItCountsOnce) {
  apply(2, "a", replies);
  bool asked = false;
  machine.run_read_query({}, [&](ReadPoint) { asked = true; }, [] {});
  run();
  EXPECT_FALSE(asked);
  EXPECT_EQ(inner.commands[0].text(), "a");
  inner.end(Replies{"first"});
  inner.end(Replies{"second"});
  run();
  EXPECT_TRUE(asked);
  EXPECT_EQ(replies, Replies{"first"});
}

TEST_F(ThreadedLate, SmallPiecesOfASnapshotTravelTogether) {
  const auto source = machine.snapshot().value();
  Slot<std::vector<std::byte>> piece;
  source->read(600, into(piece));
  run();
  EXPECT_EQ(piece.value()->size(), 600u);
}

TEST_F(ThreadedLate, AnnouncementsThatWaitAreBounded) {
  const std::string large(8u << 20, 'x');
  for (std::uint64_t index = 2; index < 22; ++index) {
    Command command = command_at(index, large);
    machine.appended({&command, 1}, {Index(index), Index(index)});
  }
  run();
  EXPECT_EQ(inner.announced, 8);
}

TEST_F(ThreadedLate, TheNextBatchReportsAnExceptionOfTruncated) {
  machine.truncated({Index(2), Index(2)});
  apply(2, "a", replies);
  run();
  EXPECT_THAT(replies.value().error().message, HasSubstr("cannot undo"));
}

TEST(ThreadedTask, AnExceptionEndsTheReadOfASnapshot) {
  struct Silent final : SnapshotSource {
    void read(std::size_t, Completion<std::vector<std::byte>>) override {}
  };
  struct SilentScroll final : Scroll {
    Result<std::unique_ptr<SnapshotSource>> snapshot() override { return std::make_unique<Silent>(); }
  };
  Bench<SilentScroll> bench;
  bench.start();
  const auto source = bench.machine.snapshot().value();
  Slot<std::vector<std::byte>> piece;
  source->read(1, into(piece));
  bench.run();
  bench.machine.executor().post([] { throw std::runtime_error("out of ink"); });
  bench.run();
  EXPECT_THAT(piece.value().error().message, HasSubstr("out of ink"));
}

TEST(ThreadedSpeculation, KeepsTheOrderOfAllCalls) {
  struct Steps final : UndoableMachine {
    Reply execute(const Command& command) override { return seen.emplace_back(command.text()); }
    void undo() override { seen.emplace_back("undo"); }
    void confirm() override { seen.emplace_back("confirm"); }
    std::vector<std::string> seen;
  } steps;
  TestExecutor executor;
  SpeculativeMachine speculative(steps);
  ThreadedMachine machine(speculative, executor);
  machine.use_node_executor(&executor);
  Command lost = command_at(1, "lost");
  Command kept = command_at(1, "kept");
  machine.appended({&lost, 1}, {Index(1), Index(1)});
  machine.truncated({Index(1), Index(1)});
  machine.appended({&kept, 1}, {Index(1), Index(1)});
  machine.apply({&kept, 1}, Index(1), [](const Result<Replies>&) {});
  EXPECT_THAT(steps.seen, ElementsAre());
  executor.run_ready();
  EXPECT_THAT(steps.seen, ElementsAre("lost", "undo", "kept", "confirm"));
}

}  // namespace
}  // namespace keel::test
