// State machines whose own files are from before a restore or recovery, and fencing tokens over several recoveries.
#include "histories.hpp"
#include "keel/storage/memory_log_store.hpp"

namespace keel::test {
namespace {

class OldFiles : public Histories {
 protected:
  OldFiles() { kind_.is_on_disk = true; }

  // Node 1 is recovered with its own files, and goes on. Returns those of node 2, with commands that node 1 lacked.
  TapeFiles recover_and_diverge(const FencingOptions& fencing = {}) {
    const Cluster old = found({1, 2, 3});
    submit(*old[0], {"a"});
    old[0]->stop();
    settle({old[1], old[2]});
    submit(*old[1], {"x", "y"});
    stop(old);
    heir_ = &recover(*old[0], fencing);
    heir_->files = old[0]->files;
    serve({heir_});
    serve({heir_});  // its files still have the old history's number
    submit(*heir_, {"1", "2", "3", "4", "5", "6"});
    return old[1]->files;
  }

  void expect_refusal_beside_the_new_log() {
    const TapeFiles old = recover_and_diverge();
    serve({heir_});
    heir_->stop();
    const TapeFiles own = std::exchange(heir_->files, old);
    const Result<void> started = try_start(*heir_);
    ASSERT_FALSE(started);
    EXPECT_EQ(started.error().code, ErrorCode::wrong_cluster) << started.error().message;
    EXPECT_EQ(heir_->files.text, old.text);
    heir_->files = own;
    serve({heir_});
    EXPECT_EQ(read(*heir_), "a 1 2 3 4 5 6 ");
  }

  Server* heir_ = nullptr;
};
INSTANTIATE_TEST_SUITE_P(Level, OldFiles, format_levels());

TEST_P(OldFiles, AJoinerWithoutSnapshotsIsRefusedAndKeepsThem) {
  kind_.has_snapshots = false;
  const TapeFiles old = recover_and_diverge();
  Server& joiner = add_server(2, {});
  joiner.files = old;
  for (int starts = 0; starts < 2; ++starts) {
    const Result<void> started = try_start(joiner);
    ASSERT_FALSE(started);
    EXPECT_THAT(started.error().message, HasSubstr("state machine has applied entry"));
  }
  EXPECT_EQ(joiner.files.text, "a x y ");
  joiner.files = {};
  serve({&joiner});
  EXPECT_EQ(read(joiner), "a 1 2 3 4 5 6 ");
}

TEST_P(OldFiles, AJoinerReplacesThemWithASnapshotWheneverItRestarts) {
  const TapeFiles old = recover_and_diverge({.keep_position = true});
  for (const Duration first_run : {0ms, 5ms, 20ms, 50ms, 100ms, 200ms, 2000ms}) {
    SCOPED_TRACE(first_run.count());
    Server& joiner = add_server(2, {});
    joiner.files = old;
    start({&joiner});
    run_for(first_run);
    serve({&joiner});
    EXPECT_EQ(read(joiner), "a 1 2 3 4 5 6 ");
    joiner.log.clear();
    serve({&joiner});
    EXPECT_THAT(joiner.log, testing::Not(HasSubstr("snapshot"))) << "its files are trusted from now on";
    must(await<Index>([&](auto done) {
      heir_->node().change_members({{.id = NodeId(2), .role = MemberRole::none, .hold = false}}, {}, std::move(done));
    }));
    joiner.stop();
    settle({heir_});
  }
}

TEST_P(OldFiles, AJoinerReplacesThemAgainIfAPowerCutHasBroughtThemBack) {
  const TapeFiles old = recover_and_diverge({.keep_position = true});
  Server& joiner = add_server(2, {});
  for (int starts = 0; starts < 2; ++starts) {
    joiner.stop();
    joiner.files = old;
    serve({&joiner});
    EXPECT_EQ(read(joiner), "a 1 2 3 4 5 6 ");
  }
}

TEST_P(OldFiles, AJoinerThatIsRecoveredBeforeItHasReplacedThemIsRefused) {
  const TapeFiles old = recover_and_diverge({.keep_position = true});
  kind_.has_snapshots = false;  // so the leader never sends one
  serve({heir_});
  kind_.has_snapshots = true;
  Server& joiner = add_server(2, {});
  joiner.files = old;
  start({&joiner});
  ASSERT_TRUE(run_until([&] { return joiner.node().raft().log().stable() > old.applied; }));
  heir_->stop();
  Server& heir = recover(joiner);
  heir.files = joiner.files;
  ASSERT_EQ(heir.files.text, old.text);
  const Result<void> started = try_start(heir);
  ASSERT_FALSE(started);
  EXPECT_THAT(started.error().message, testing::EndsWith("move its files aside and start again"));
  heir.files = {};
  serve({&heir});
  EXPECT_THAT(read(heir), testing::StartsWith("a 1 "));
}

TEST_P(OldFiles, ARestoredMemberLoadsTheBackupEvenIfTheyHaveTheSameIndex) {
  Server& source = *found({9})[0];
  submit(source, {"saved"});
  const Backup backup = back_up(source);
  source.stop();
  Server& member = *restore(backup, {1}, {1}, {.keep_position = true})[0];
  member.files = {"foreign ", backup.info.snapshot.base.position.index};
  serve({&member});
  EXPECT_EQ(read(member), "saved ");
}

TEST_P(OldFiles, AMachineThatStoresItsHistoryIsRefusedInAnother) {
  kind_ = {.has_snapshots = false, .is_on_disk = true, .stores_history = true};
  expect_refusal_beside_the_new_log();
}

TEST_P(OldFiles, ADurableMachineStoresItsHistoryByItself) {
  kind_ = {.has_snapshots = false, .is_on_disk = true, .stores_values = true};
  expect_refusal_beside_the_new_log();
  EXPECT_FALSE(heir_->files.values.empty());
}

using RecoveryIntoAStore = Histories;
INSTANTIATE_TEST_SUITE_P(Level, RecoveryIntoAStore, format_levels());

// The recovered directory has a write-ahead log, which the first start moves into the store.
TEST_P(RecoveryIntoAStore, StartsWhereverInASectorItsLogEnds) {
  for (std::size_t size = 1; size <= 512; size += 8) {
    SCOPED_TRACE(size);
    const Cluster old = found({1, 2, 3});
    submit(*old[0], {std::string(size, 'a')});
    stop(old);
    Server& heir = recover(*old[0]);
    heir.options.make_log = [image = std::make_shared<LogImage>()](Executor& executor, const LogIdentity&) {
      return std::make_unique<MemoryLogStore>(executor, image);
    };
    serve({&heir});
    EXPECT_EQ(read(heir).size(), size + 1);
    heir.stop();
  }
}

class RepeatedRecovery : public Histories {
 protected:
  // The position of a command in a cluster that is recovered from `survivor`, after some elections.
  LogPosition recover_and_use(Server& survivor, const FencingOptions& fencing = {}) {
    heir_ = &recover(survivor, fencing);
    for (int starts = 0; starts < elections_; ++starts)
      serve({heir_});
    elections_ = std::max(elections_ - 1, 1);
    const LogPosition position = submit(*heir_, {"new"});
    heir_->stop();
    return position;
  }

  Server* heir_ = nullptr;
  int elections_ = 4;
};
INSTANTIATE_TEST_SUITE_P(Level, RepeatedRecovery, format_levels());

TEST_P(RepeatedRecovery, RaisesTheTermAlsoWithoutSnapshots) {
  kind_.has_snapshots = false;
  const Cluster old = found({1, 2, 3});
  submit(*old[0], {"a"});
  stop(old);
  const LogPosition first = recover_and_use(*old[0]);
  const LogPosition second = recover_and_use(*old[0]);
  EXPECT_GT(second.term, first.term);
  const Term after_wrong_clock = second.term + 1'000'000;
  EXPECT_GT(recover_and_use(*old[1], {.above_term = after_wrong_clock}).term, after_wrong_clock);
}

TEST_P(RepeatedRecovery, RaisesIndexAndTermEachTime) {
  const Cluster old = found({1, 2, 3});
  LogPosition last = submit(*old[0], {"a"});
  stop(old);
  for (Server* survivor : {old[0], old[0], old[1]}) {
    const LogPosition next = recover_and_use(*survivor);
    EXPECT_GT(next.index, last.index);
    EXPECT_GT(next.term, last.term);
    last = next;
  }
}

}  // namespace
}  // namespace keel::test
