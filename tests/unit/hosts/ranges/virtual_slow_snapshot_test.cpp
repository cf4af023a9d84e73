// Snapshots on demand that take long, or that their replica cannot drop.
#include "keel/port/snapshot_source.hpp"
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

// What a test does to one host's machine.
struct CounterTrouble {
  Duration time_to_save = {};
  bool fails_to_flush = false;
  bool never_ends_flush = false;
  bool fails_to_apply = false;
};

// Gives its one piece after a delay.
class DelayedSource final : public SnapshotSource {
 public:
  DelayedSource(VirtualHosts& hosts, Duration delay, std::string text)
      : hosts_(hosts), delay_(delay), text_(std::move(text)) {}

  void read(std::size_t max_bytes, Completion<std::vector<std::byte>> done) override {
    waiting_ = std::make_shared<Completion<std::vector<std::byte>>>(std::move(done));
    hosts_.later(std::exchange(delay_, {}), [this, max_bytes, weak = std::weak_ptr(waiting_)] {
      const auto waiting = weak.lock();
      if (waiting == nullptr) return;
      const ByteView bytes = multi::bytes_in(text_).first(std::min(max_bytes, text_.size()));
      std::vector piece(bytes.begin(), bytes.end());
      text_.erase(0, piece.size());
      (*waiting)(std::move(piece));
    });
  }

 private:
  VirtualHosts& hosts_;
  Duration delay_;
  std::string text_;
  std::shared_ptr<Completion<std::vector<std::byte>>> waiting_;
};

// Counts its commands. Its snapshot is larger than the host's budget. A restart loses its state.
class TroubledCounter final : public StateMachine, public Flushable {
 public:
  TroubledCounter(VirtualHosts& hosts, const CounterTrouble& trouble) : hosts_(hosts), trouble_(trouble) {}

  Index applied() override { return applied_; }
  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    if (trouble_.fails_to_apply) return done(fail(ErrorCode::io, "no write"));
    Replies replies(commands.size());
    for (Reply& reply : replies)
      reply = std::to_string(++count_);
    applied_ = up_to;
    done(std::move(replies));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    return std::make_unique<DelayedSource>(hosts_, trouble_.time_to_save, fmt::format("{:<40000}", count_));
  }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    const auto text = std::make_shared<std::string>();
    read_snapshot(
        std::move(source), [text](std::string_view piece) { return *text += piece, Result<void>(); },
        [this, text, index, done = std::move(done)](const Result<void>& read) mutable {
          if (read) count_ = std::stoull(*text), applied_ = index;
          done(read);
        });
  }
  void flush(Completion<Index> done) override {
    if (trouble_.never_ends_flush) return;
    done(trouble_.fails_to_flush ? fail(ErrorCode::io, "no sync") : Result<Index>(applied_));
  }

 private:
  VirtualHosts& hosts_;
  const CounterTrouble& trouble_;
  std::uint64_t count_ = 0;
  Index applied_;
};

// Host 3 is down, and needs a snapshot of group 1 from `leader_`.
class SlowSnapshots : public RangesTest {
 protected:
  void SetUp() override {
    found(3, [this](HostOptions& options) {
      options.ranges = range_test_options();
      options.exactly_once = false;
      options.make_machine = [this, id = options.id](const GroupInfo&) {
        return std::make_unique<TroubledCounter>(static_cast<VirtualHosts&>(*this), troubles_[id]);
      };
    });
    ASSERT_TRUE(create({1, {1, 2, 3}}));
    run_for(2s);
    kill(3);
    run_for(3s);
    write_for(4s);
    run_for(2s);
    leader_ = leader_of(1);
    ASSERT_GT(replica(leader_, 1)->raft()->log().base().index, Index(5));
  }
  void write_for(Duration time) {
    for (const auto end = now() + time; now() < end; run_for(300ms))
      ASSERT_THAT(add(1, 1, std::string(8000, ' ')), testing::MatchesRegex("[0-9]+"));
  }
  void start_and_await_snapshot() {
    start(3);
    ASSERT_TRUE(run_until([this] { return !replica(leader_, 1)->node()->snapshots().empty(); }));
  }
  void expect_that_another_group_can_leave() {
    ASSERT_TRUE(create(new_range(2, {}, {leader_})));
    ASSERT_EQ(run(leader_, 2, "add a"), "1");
    outlast_log(leader_, 2, "filler");
    ASSERT_TRUE(move(2, {leader_, 3}, 1min));
    EXPECT_EQ(run(3, 2, "add a"), "2");
  }

  std::map<std::uint64_t, CounterTrouble> troubles_;  // by host
  std::uint64_t leader_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Threads, SlowSnapshots, testing::Values(std::size_t{1}));

TEST_P(SlowSnapshots, LogContinuesASnapshotWhoseSavingOutlastsTwoRounds) {
  troubles_[1].time_to_save = troubles_[2].time_to_save = 4s;
  start(3);
  write_for(60s);
  const Raft& leader = *replica(leader_, 1)->raft();
  EXPECT_GT(replica(3, 1)->raft()->commit() + 3, leader.commit());
  EXPECT_GT(leader.log().first() + 20, leader.commit());
}

TEST_P(SlowSnapshots, ReplicaThatCannotFlushDelaysOthersOnlyForAWhile) {
  troubles_[leader_].fails_to_flush = true;
  write_for(1s);
  start_and_await_snapshot();
  expect_that_another_group_can_leave();
}

TEST_P(SlowSnapshots, FlushThatNeverEndsCausesAWarning) {
  run_for(70s);
  EXPECT_THAT(log, testing::Not(testing::HasSubstr("flush")));
  troubles_[leader_].never_ends_flush = true;
  write_for(3s);
  run_for(70s);
  EXPECT_THAT(log, testing::HasSubstr("has not finished its flush"));
}

TEST_P(SlowSnapshots, ReplicaThatHasFailedDelaysOthersOnlyForAWhile) {
  start_and_await_snapshot();
  troubles_[leader_].fails_to_apply = true;
  ASSERT_THAT(add(leader_, 1, ""), testing::StartsWith("failed"));
  expect_that_another_group_can_leave();
}

}  // namespace
}  // namespace keel::test
