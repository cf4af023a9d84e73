#include "keel/storage/write_ahead_log.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/conformance/log_store.hpp"
#include "keel/sim/sim_disk.hpp"
#include "keel/storage/posix_disk.hpp"
#include "stores/storage/wal/wal_format.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"
#include "wal_life.hpp"

namespace keel {
namespace {

template <std::uint64_t segment_bytes>
struct OnSimDisk {
  std::unique_ptr<LogStore> make() {
    if (disk != nullptr) disk->stop();
    disk = std::make_unique<sim::SimDisk>(*executor, media);
    WriteAheadLogOptions options{.salt_seed = 1};
    options.segment_bytes = segment_bytes;
    return std::make_unique<WriteAheadLog>(*disk, *executor, options, test::wal_identity);
  }
  void crash(std::unique_ptr<LogStore> old) {
    disk->crash();
    old.reset();
  }
  bool run_until(const std::function<bool()>& done) { return executor->run_until(done); }
  bool fail_writes() {
    media.fail_all(sim::DiskOp::sync, true);
    return true;
  }

  std::unique_ptr<test::TestExecutor> executor = std::make_unique<test::TestExecutor>();
  sim::SimMedia media{11};
  std::unique_ptr<sim::SimDisk> disk;
};

template <std::uint64_t segment_bytes>
struct OnPosixDisk {
  std::unique_ptr<LogStore> make() {
    disk.reset();
    disk = PosixDisk::open(directory->path(), *executor).value();
    WriteAheadLogOptions options{.salt_seed = 1};
    options.segment_bytes = segment_bytes;
    return std::make_unique<WriteAheadLog>(*disk, *executor, options, test::wal_identity);
  }
  void crash(std::unique_ptr<LogStore> old) {  // only of the process: its writes survive
    disk.reset();
    old.reset();
  }
  bool run_until(const std::function<bool()>& done) { return executor->run_until(done); }
  bool fail_writes() { return false; }

  std::unique_ptr<test::TestExecutor> executor = std::make_unique<test::TestExecutor>();
  std::unique_ptr<test::TemporaryDirectory> directory = std::make_unique<test::TemporaryDirectory>();
  std::unique_ptr<PosixDisk> disk;
};

}  // namespace

namespace conformance {
INSTANTIATE_TYPED_TEST_SUITE_P(SimDiskSmall, LogStoreConformance, OnSimDisk<4096>);
INSTANTIATE_TYPED_TEST_SUITE_P(SimDiskMiddle, LogStoreConformance, OnSimDisk<65536>);
INSTANTIATE_TYPED_TEST_SUITE_P(SimDiskLarge, LogStoreConformance, OnSimDisk<(64u << 20)>);
INSTANTIATE_TYPED_TEST_SUITE_P(PosixDiskSmall, LogStoreConformance, OnPosixDisk<8192>);
INSTANTIATE_TYPED_TEST_SUITE_P(PosixDiskLarge, LogStoreConformance, OnPosixDisk<(1u << 20)>);
}  // namespace conformance

namespace {

using namespace std::chrono_literals;
using conformance::append;
using sim::DiskOp;
using sim::SimMedia;
using test::WalLife;
using testing::HasSubstr;

// hazard: H41 — a write is reported only when it is durable, also with one voter, whose own log is the majority.
TEST(WriteAheadLog, TellsNothingBeforeItIsDurable) {
  SimMedia media(1);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(append(Index(1), Index(1), Term(1))));
  media.hang(true);
  life.begin(append(Index(2), Index(2), Term(1)));
  WriteBatch vote;
  vote.hard_state = HardState{Term(2), NodeId(7)};
  life.begin(vote);
  life.executor.advance(20s);
  EXPECT_EQ(life.acknowledged, 1u);
}

// scenario: D-05
TEST(WriteAheadLog, ServesReadsFromMemoryWhileASyncTakesTenSeconds) {
  SimMedia media(1);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(append(Index(1), Index(3), Term(1))));
  media.slow_down(10s);
  life.begin(append(Index(4), Index(5), Term(1)));
  std::size_t read = 0;
  life.log->read({Index(4), Index(5)}, 10'000, [&](auto entries) { read = entries->size(); });
  life.executor.advance(9s);
  EXPECT_EQ(read, 2u);
  EXPECT_EQ(life.acknowledged, 1u);
  life.executor.advance(3s);
  EXPECT_EQ(life.acknowledged, 2u);
}

// Group commit: batches that arrive during a write form the next one.
TEST(WriteAheadLog, GathersWhatArrivesMeanwhile) {
  SimMedia media(1);
  WalLife life(media, 1u << 20);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(append(Index(1), Index(1), Term(1))));
  const std::uint64_t before = life.log->stats().syncs;
  for (std::uint64_t i = 2; i <= 501; ++i) {
    life.begin(append(Index(i), Index(i), Term(1), 256));
  }
  life.wait();
  EXPECT_EQ(life.acknowledged, 501u);
  EXPECT_EQ(life.log->stats().syncs - before, 2u);
}

// hazard: H42 — entries are overwritten during their write: reads, now and after a restart, return what was written
// last.
TEST(WriteAheadLog, OverwritesWhatIsStillBeingWritten) {
  SimMedia media(1);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(append(Index(1), Index(5), Term(1))));
  life.begin(append(Index(6), Index(9), Term(1)));  // in progress
  WriteBatch over = append(Index(7), Index(8), Term(2));
  over.truncate_from = Index(7);
  life.begin(over);
  WriteBatch deeper = append(Index(4), Index(4), Term(3));
  deeper.truncate_from = Index(4);
  life.begin(deeper);
  for (int i = 0; i < 2; ++i) {
    const auto read = life.read(Index(1), Index(9));
    ASSERT_TRUE(read) << read.error().message;
    ASSERT_EQ(read->size(), 4u);
    EXPECT_EQ(read->back(), conformance::entry(Index(4), Term(3)));
    EXPECT_EQ(life.log->stats().last, Index(4));
    life.wait();
  }
  EXPECT_EQ(life.acknowledged, 4u);
}

// The next segment cannot be created during a write: that write reports the failure, and its own result is ignored.
// hazard: H50
TEST(WriteAheadLog, FailsWhileAWriteIsUnderWay) {
  for (const bool with_vote : {false, true}) {
    SimMedia media(1);
    WalLife life(media);
    ASSERT_TRUE(life.open());
    media.fail(DiskOp::create, 1);  // the second segment's, requested together with the first write
    ASSERT_TRUE(life.write(append(Index(1), Index(1), Term(1))));
    media.hang(true);
    WriteBatch batch = append(Index(2), Index(2), Term(1));
    if (with_vote) batch.hard_state = HardState{Term(2), NodeId(2)};
    life.begin(batch);
    life.executor.advance(1s);
    ASSERT_TRUE(life.failure);
    EXPECT_EQ(life.ended, 2u);
    media.hang(false);
    life.executor.advance(1s);
    EXPECT_EQ(life.acknowledged, 1u);
    EXPECT_EQ(life.ended, 2u);
  }
}

// A crash left an incomplete file that has the next segment's name and cannot be removed.
TEST(WriteAheadLog, FailsWhenTheNextSegmentsNameCannotBeHad) {
  SimMedia media(1);
  {
    WalLife life(media);
    ASSERT_TRUE(life.open());
    ASSERT_TRUE(life.write(append(Index(1), Index(1), Term(1))));
    life.disk.stop();
  }
  media.put(segment_name(2), std::vector<std::byte>(4096));
  media.fail_all(DiskOp::remove, true);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  life.begin(append(Index(2), Index(31), Term(1), 300));
  life.executor.advance(1s);
  ASSERT_TRUE(life.failure);
  EXPECT_EQ(life.failure->code, ErrorCode::io);
  EXPECT_THAT(life.failure->message, HasSubstr("remove " + segment_name(2)));
  EXPECT_LT(media.ops(DiskOp::remove), 3u);
}

// After a compaction that frees many segments, one is used again before the others are removed.
TEST(WriteAheadLog, DoesNotWaitForTheRemovalOfOldSegments) {
  SimMedia media(1);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  Index last{0};
  const auto write = [&] {
    WriteBatch batch = append(last.next(), last + 5, Term(1), 400);
    last += 5;
    return batch;
  };
  for (int i = 0; i < 30; ++i)
    ASSERT_TRUE(life.write(write()));
  WriteBatch compaction = write();
  compaction.compact_to = conformance::base(Term(1), last - 10);
  ASSERT_TRUE(life.write(std::move(compaction)));
  for (int i = 0; i < 3; ++i)
    ASSERT_TRUE(life.write(write()));
  EXPECT_LT(media.ops(DiskOp::remove), 10u) << "of some 25";
  SimMedia killed = media.copy(2);  // now, with a gap in the names of the files
  WalLife next(killed);
  ASSERT_TRUE(next.open());
  EXPECT_EQ(next.found.recovered.last, last);
  EXPECT_TRUE(next.read_all());
  life.executor.advance(10s);
  EXPECT_GT(media.ops(DiskOp::remove), 20u);
}

TEST(WriteAheadLog, ALargeBatchDoesNotWaitForTheRemovalOfOldSegments) {
  SimMedia media(1);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  Index last{0};
  for (int i = 0; i < 30; ++i, last += 5)
    ASSERT_TRUE(life.write(append(last.next(), last + 5, Term(1), 400)));
  WriteBatch compaction;
  compaction.compact_to = conformance::base(Term(1), last - 5);
  ASSERT_TRUE(life.write(std::move(compaction)));
  ASSERT_TRUE(life.write(append(last.next(), last + 100, Term(1), 400)));
  EXPECT_LT(media.ops(DiskOp::remove), 10u) << "of some 25";
}

// Segments freed by compaction are reused: the directory does not grow, and no more files are created.
TEST(WriteAheadLog, RecyclesItsSegments) {
  SimMedia media(1);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  Index last{0};
  std::uint64_t created = 0;
  for (int round = 0; round < 200; ++round) {
    WriteBatch batch = append(last.next(), last + 4, Term(1), 200);
    last += 4;
    if (round % 2 == 1) batch.compact_to = conformance::base(Term(1), last - 8);
    ASSERT_TRUE(life.write(batch));
    if (round == 50) created = media.ops(DiskOp::create);
  }
  EXPECT_EQ(media.ops(DiskOp::create), created);
  EXPECT_LE(media.used_bytes(), 8u * 4096 + vote_file_size + notes_file_size);
  EXPECT_GT(media.ops(DiskOp::rename), 50u);
}

// Notes need no space beyond that allocated at the first open.
TEST(WriteAheadLog, KeepsNotesOnAFullDisk) {
  SimMedia media(1);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(append(Index(1), Index(4), Term(1), 500)));
  media.set_capacity(media.used_bytes());
  const WriteBatch notes = conformance::notes(1, max_notes_bytes);
  for (int i = 0; i < 20; ++i) {
    ASSERT_TRUE(life.write(notes));
  }
  life.disk.crash();
  WalLife next(media);
  ASSERT_TRUE(next.open());
  EXPECT_EQ(next.found.recovered.notes, *notes.notes);
}

// Sealed segments are not read through at open: it takes two reads for each, whatever its contents.
TEST(WriteAheadLog, OpensFromFooters) {
  SimMedia media(1);
  {
    WalLife life(media, 64u << 10);
    ASSERT_TRUE(life.open());
    for (std::uint64_t i = 1; i <= 4000; i += 50) {
      ASSERT_TRUE(life.write(append(Index(i), Index(i + 49), Term(i), 200)));
    }
    life.log->close();
  }
  std::uint64_t segments = 0;
  for (const std::string& file : media.files()) {
    segments += file.starts_with("log-") ? 1 : 0;
  }
  ASSERT_GT(segments, 15u);
  const std::uint64_t before = media.ops(DiskOp::read);
  WalLife life(media, 64u << 10);
  ASSERT_TRUE(life.open());
  EXPECT_LE(media.ops(DiskOp::read) - before, 2 * segments + 10);
  EXPECT_EQ(life.found.recovered.last, Index(4000));
  EXPECT_EQ(life.found.recovered.terms.size(), 80u);
  EXPECT_TRUE(life.read_all());
}

// scenario: D-04 — a full disk shows as room 0, never as a failed write; later there is room again.
TEST(WriteAheadLog, AFullDiskIsNoRoomAndThenRoomAgain) {
  SimMedia media(1);
  media.set_capacity(20 * 65536);
  WalLife life(media, 65536);
  ASSERT_TRUE(life.open());
  const std::size_t payload = 500;
  Index last{0};
  const auto fill = [&] {
    int written = 0;
    while (life.log->stats().free_bytes > payload + 64) {
      EXPECT_TRUE(life.write(append(last.next(), last.next(), Term(1), payload))) << life.failure->message;
      ++last;
      if (++written > 10'000 || life.failure) break;
    }
    return written;
  };
  EXPECT_GT(fill(), 500);
  EXPECT_LT(media.used_bytes(), 20u * 65536);
  life.executor.advance(5s);
  fill();  // a last segment may have been in preparation
  life.executor.advance(5s);
  EXPECT_LT(life.log->stats().free_bytes, payload + 64);
  EXPECT_TRUE(life.log->stats().disk_limits);

  for (std::uint64_t term = 2; term < 40; ++term) {  // elections continue
    WriteBatch vote;
    vote.hard_state = HardState{Term(term), nobody};
    ASSERT_TRUE(life.write(vote));
  }
  media.set_capacity(30 * 65536);
  life.executor.advance(5s);
  EXPECT_GT(fill(), 200) << "there is room again, without a restart";

  WriteBatch compact;
  compact.compact_to = conformance::base(Term(1), last - 2);
  ASSERT_TRUE(life.write(compact));
  life.executor.advance(1s);
  EXPECT_GT(fill(), 500) << "and after a compaction";
  EXPECT_FALSE(life.failure);
}

// The writer stops and compacts as a node with a tiny state would.
TEST(WriteAheadLog, KeepsGoingOnADiskOfAnySize) {
  for (std::uint64_t capacity = 4u << 20; capacity <= 10u << 20; capacity += 512u << 10) {
    SimMedia media(1);
    media.set_capacity(capacity);
    WalLife life(media, 4u << 20);
    ASSERT_TRUE(life.open());
    for (Index last(1); last < Index(200); ++last) {
      const std::uint64_t before = life.log->stats().left;
      ASSERT_GT(std::min(before, media.free_bytes()), 512u << 10) << capacity;
      ASSERT_TRUE(life.write(append(last, last, Term(1), 50'000)));
      for (int step = 0; step < 50; ++step, life.executor.advance(100us))
        ASSERT_GT(life.log->stats().left + (512u << 10), before) << "a segment in preparation counts as free";
      if (life.log->stats().bytes < before) continue;
      WriteBatch compact;
      compact.compact_to = conformance::base(Term(1), last);
      ASSERT_TRUE(life.write(compact));
      life.executor.advance(1s);
    }
  }
}

// scenario: D-04 — a write that must succeed and finds no space fails the log, and the error shows that this can pass.
TEST(WriteAheadLog, AFirstWriteOnAFullDiskFailsAsOne) {
  SimMedia media(1);
  WalLife life(media, 65536);
  ASSERT_TRUE(life.open());
  media.set_capacity(media.used_bytes());
  EXPECT_FALSE(life.write(append(Index(1), Index(1), Term(1))));
  ASSERT_TRUE(life.failure);
  EXPECT_EQ(life.failure->code, ErrorCode::overloaded);
  EXPECT_TRUE(life.log->stats().disk_limits);
}

WriteBatch vote_in(Term term) {
  WriteBatch batch;
  batch.hard_state = HardState{term, NodeId(7)};
  return batch;
}

// scenario: D-04 — the writes at start need no new space: here after a vote that only the log has, then after more
// entries, then after no change.
TEST(WriteAheadLog, StartsAgainOnAFullDisk) {
  SimMedia media(1);
  {
    WalLife life(media, 65536);
    ASSERT_TRUE(life.open());
    ASSERT_TRUE(life.write(vote_in(Term(1))));
    media.crash_at(2);  // the first write is the log's
    life.begin(vote_in(Term(2)));
    life.wait();
    ASSERT_FALSE(life.disk.alive());
  }
  media.set_capacity(media.used_bytes());
  {
    WalLife life(media, 65536);
    const auto opened = life.open();
    ASSERT_TRUE(opened) << opened.error().message;
    EXPECT_EQ(life.found.recovered.hard_state, vote_in(Term(2)).hard_state);
    ASSERT_TRUE(life.write(append(Index(1), Index(3), Term(2))));
    life.disk.crash();
  }
  for (const std::uint64_t writes : {4, 3}) {  // the notes, twice, the vote, and an end not yet in the vote file
    const std::uint64_t before = media.ops(DiskOp::write);
    WalLife life(media, 65536);
    ASSERT_TRUE(life.open());
    EXPECT_EQ(life.found.recovered.last, Index(3));
    EXPECT_EQ(media.ops(DiskOp::write) - before, writes);
  }
}

// A node that sees too little room stops writing, so the log itself must notice when there is more.
TEST(WriteAheadLog, SeesRoomComeBackWithoutBeingWrittenTo) {
  SimMedia media(1);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(append(Index(1), Index(1), Term(1))));
  media.set_capacity(media.used_bytes() + 2 * 4096);  // enough for the next segment, and little more
  ASSERT_TRUE(life.write(append(Index(2), Index(11), Term(1), 300)));
  life.executor.advance(1s);
  ASSERT_LT(life.log->stats().free_bytes, 1u << 20);
  media.set_capacity(SimMedia::ample);
  life.executor.advance(2s);
  EXPECT_GT(life.log->stats().free_bytes, 1u << 20);
}

TEST(WriteAheadLog, TheLogIsBounded) {
  SimMedia media(1);
  WalLife life(media);
  life.options.max_log_bytes = 16 * 4096;
  ASSERT_TRUE(life.open());
  Index last{0};
  while (life.log->stats().free_bytes > 200) {
    ASSERT_TRUE(life.write(append(last.next(), last.next(), Term(1), 100)));
    ++last;
    ASSERT_LT(last, Index(1000));
  }
  EXPECT_LE(media.used_bytes(), 16u * 4096 + vote_file_size + notes_file_size);
  EXPECT_GT(life.log->stats().left, life.log->stats().free_bytes);
  EXPECT_FALSE(life.log->stats().disk_limits);
  EXPECT_GT(last, Index(100));
  // A batch beyond the limit is still written: the node is responsible for respecting it.
  EXPECT_TRUE(life.write(append(last.next(), last + 20, Term(1), 100)));
}

// scenario: D-06
TEST(WriteAheadLog, RefusesAnothersFilesAndASecondProcess) {
  SimMedia media(1);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(append(Index(1), Index(1), Term(1))));
  WalLife second(media);
  EXPECT_EQ(second.open().error().code, ErrorCode::locked);
  life.disk.stop();

  const auto open_as = [&](LogIdentity identity) {
    test::TestExecutor executor;
    sim::SimDisk disk(executor, media);
    WriteAheadLog log(disk, executor, {.salt_seed = 1}, identity);
    return log.open().error();
  };
  EXPECT_EQ(open_as({ClusterId(9), conformance::group, conformance::node}).code, ErrorCode::wrong_cluster);
  EXPECT_EQ(open_as({conformance::cluster, GroupId(9), conformance::node}).code, ErrorCode::wrong_node);
  const Error wrong = open_as({conformance::cluster, conformance::group, NodeId(9)});
  EXPECT_EQ(wrong.code, ErrorCode::wrong_node);
  EXPECT_THAT(wrong.message, HasSubstr("belongs to node 2"));
}

TEST(WriteAheadLog, RefusesOptionsThatCannotBe) {
  const auto open_with = [](WriteAheadLogOptions options) {
    SimMedia media(1);
    test::TestExecutor executor;
    sim::SimDisk disk(executor, media);
    return WriteAheadLog(disk, executor, options, test::wal_identity).open();
  };
  for (const std::uint64_t bytes : {0u, 4095u, 4097u, (1u << 30) + 4096}) {
    WriteAheadLogOptions options{.salt_seed = 1};
    options.segment_bytes = bytes;
    const auto refused = open_with(options);
    EXPECT_EQ(refused.error().code, ErrorCode::invalid);
    EXPECT_THAT(refused.error().message, HasSubstr("segment_bytes is " + std::to_string(bytes) + "; allowed is 4096"));
  }
  WriteAheadLogOptions options{.salt_seed = 1};
  options.max_log_bytes = 2 * options.segment_bytes;
  EXPECT_THAT(open_with(options).error().message, HasSubstr("max_log_bytes"));
  EXPECT_TRUE(open_with({.salt_seed = 1}));
}

// The segment size may change at each start.
TEST(WriteAheadLog, TakesSegmentsOfAnySize) {
  SimMedia media(1);
  Index last{0};
  for (const std::uint64_t bytes : {4096u, 65536u, 8192u, 1u << 20, 4096u}) {
    WalLife life(media, bytes);
    ASSERT_TRUE(life.open());
    EXPECT_EQ(life.found.recovered.last, last);
    ASSERT_TRUE(life.read_all());
    for (int i = 0; i < 20; ++i, last += 3) {
      ASSERT_TRUE(life.write(append(last.next(), last + 3, Term(1), 400)));
    }
    life.disk.crash();
  }
}

// Closed and reopened on the same disk while the old log's next segment is still being created.
TEST(WriteAheadLog, IsOpenedAgainAtOnce) {
  SimMedia media(1);
  test::TestExecutor executor;
  sim::SimDisk disk(executor, media);
  Index last{0};
  for (int life = 0; life < 30; ++life) {
    WriteAheadLogOptions options{.salt_seed = 1};
    options.segment_bytes = 4096;
    WriteAheadLog log(disk, executor, options, test::wal_identity);
    const auto opened = log.open();
    ASSERT_TRUE(opened) << opened.error().message;
    ASSERT_EQ(opened->last, last);
    std::optional<Result<void>> ended;
    log.write(append(last.next(), last + 2, Term(1), 700), [&](auto result) { ended = std::move(result); });
    executor.run_until([&] { return ended.has_value(); });
    ASSERT_TRUE(*ended) << ended->error().message;
    last += 2;
  }
}

TEST(WriteAheadLog, MayBeDestroyedByACompletion) {
  SimMedia media(1);
  test::TestExecutor executor;
  sim::SimDisk disk(executor, media);
  auto log = std::make_unique<WriteAheadLog>(disk, executor, WriteAheadLogOptions{.salt_seed = 1}, test::wal_identity);
  ASSERT_TRUE(log->open());
  bool second = false;
  log->write(append(Index(1), Index(1), Term(1)), [&](auto) { log.reset(); });
  log->write(append(Index(2), Index(2), Term(1)), [&](auto) { second = true; });
  executor.run_until_idle();
  EXPECT_EQ(log, nullptr);
  EXPECT_FALSE(second);
}

}  // namespace
}  // namespace keel
