// A small LmdbLogStore is never full for good, whatever was written before and whoever else opens its file.
#include <lmdb.h>
#include <sched.h>
#include <sys/mount.h>

#include <fstream>
#include <thread>

#include <gmock/gmock.h>

#include "keel/conformance/log_store.hpp"
#include "keel/lmdb/lmdb_log_store.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

using conformance::append;
using testing::HasSubstr;

constexpr std::uint64_t small_limit = 16u << 20;

// The file as another program opens it, with LMDB's own locks.
class OtherProgram {
 public:
  explicit OtherProgram(const std::filesystem::path& file, unsigned transaction_flags = 0) {
    EXPECT_EQ(mdb_env_create(&env_), 0);
    EXPECT_EQ(mdb_env_set_maxdbs(env_, 3), 0);
    EXPECT_EQ(mdb_env_set_mapsize(env_, 1u << 30), 0);
    EXPECT_EQ(mdb_env_open(env_, file.c_str(), MDB_NOSUBDIR, 0600), 0);
    EXPECT_EQ(mdb_txn_begin(env_, nullptr, transaction_flags, &transaction_), 0);
  }
  ~OtherProgram() {
    EXPECT_EQ(mdb_txn_commit(transaction_), 0);
    mdb_env_close(env_);
  }
  OtherProgram(const OtherProgram&) = delete;
  OtherProgram& operator=(const OtherProgram&) = delete;

  void put(std::string value) {
    MDB_val key{1, value.data()};
    MDB_val stored{value.size(), value.data()};
    EXPECT_EQ(mdb_put(transaction_, database("mine", MDB_CREATE), &key, &stored, 0), 0);
  }
  void empty(const char* name) { EXPECT_EQ(mdb_drop(transaction_, database(name, 0), 0), 0); }
  MDB_dbi database(const char* name, unsigned flags) {
    MDB_dbi found = 0;
    EXPECT_EQ(mdb_dbi_open(transaction_, name, flags, &found), 0);
    return found;
  }

 private:
  MDB_env* env_ = nullptr;
  MDB_txn* transaction_ = nullptr;
};

class LmdbSpace : public testing::Test {
 protected:
  Recovered start(std::uint64_t max_bytes = small_limit) {
    log_.reset();
    log_.emplace(LmdbOptions{file(), max_bytes}, executor_,
                 LogIdentity{conformance::cluster, conformance::group, conformance::node});
    return log_->open().value();
  }
  Result<void> write(WriteBatch batch) {
    std::optional<Result<void>> ended;
    log_->write(std::move(batch), [&ended](Result<void> written) { ended = std::move(written); });
    EXPECT_TRUE(executor_.run_until([&ended] { return ended.has_value(); }));
    return *ended;
  }
  Result<void> add(std::uint64_t count, std::size_t size) {
    return write(append(stats().last.next(), stats().last + count, Term(1), size));
  }
  Result<void> compact(Index to) {
    WriteBatch batch;
    batch.compact_to = conformance::base(Term(1), to);
    return write(std::move(batch));
  }
  void expect_whole_after_restart() {
    const LogStats before = stats();
    const Recovered found = start();
    EXPECT_EQ(found.base.position.index.next(), before.first);
    EXPECT_EQ(found.last, before.last);
    EXPECT_THAT(found.untrusted, testing::IsEmpty());
  }
  // Runs `act` on a thread that sees a disk of 12 MiB in the directory, and nobody else does.
  void on_small_disk(const std::function<void()>& act) {
    bool is_mounted = false;
    std::thread([&] {
      is_mounted = ::unshare(CLONE_NEWNS) == 0 && ::mount("", "/", nullptr, MS_REC | MS_PRIVATE, nullptr) == 0 &&
                   ::mount("none", directory_.path().c_str(), "tmpfs", 0, "size=12m") == 0;
      if (!is_mounted) return;
      start(std::uint64_t{1} << 30);
      while (stats().free_bytes > 500'000 && add(4, 100'000)) {
      }
      act();
      log_.reset();
      ::umount2(directory_.path().c_str(), MNT_DETACH);
    }).join();
    if (!is_mounted) GTEST_SKIP() << "mounting needs root";
  }
  [[nodiscard]] LogStats stats() const { return log_->stats(); }
  [[nodiscard]] std::filesystem::path file() const { return directory_.path() / "log.mdb"; }
  [[nodiscard]] std::uint64_t file_bytes() const { return std::filesystem::file_size(file()); }

 private:
  test::TestExecutor executor_;
  test::TemporaryDirectory directory_;
  std::optional<LmdbLogStore> log_;
};

TEST_F(LmdbSpace, ALargeEntryFitsRightAfterACompaction) {
  std::ofstream(file().string() + "-new") << "left by a crash";
  start();
  while (stats().free_bytes > 500'000)
    ASSERT_TRUE(add(4, 100'000));
  ASSERT_TRUE(compact(stats().last - 3));
  const auto written = add(1, stats().free_bytes - 1000);
  ASSERT_TRUE(written) << written.error().message;
  EXPECT_LE(file_bytes(), small_limit);
  EXPECT_FALSE(std::filesystem::exists(file().string() + "-new"));
  expect_whole_after_restart();
}

TEST_F(LmdbSpace, ThePromiseHoldsForEntriesOfTheWorstSize) {
  start();
  const std::size_t overhead = conformance::entry(Index(1), Term(1), 0).payload.frame().size();
  for (const std::size_t frame : {2016u, 2024u, 4088u}) {
    ASSERT_GT(stats().free_bytes, 7'000'000u);
    ASSERT_TRUE(add(stats().free_bytes / frame, frame - overhead)) << frame;
    WriteBatch batch;
    batch.reset_to = conformance::base(Term(1), stats().last);
    ASSERT_TRUE(write(std::move(batch)));
  }
}

TEST_F(LmdbSpace, ATransactionMayReuseWhatItRemoves) {
  start();
  ASSERT_TRUE(add(12, 1'000'000));
  WriteBatch batch = append(Index(3), Index(13), Term(2), 1'000'000);
  batch.truncate_from = Index(3);
  batch.hard_state = HardState{Term(2), NodeId(7)};
  ASSERT_TRUE(write(std::move(batch)));
  expect_whole_after_restart();
  const Recovered found = start();
  EXPECT_EQ(found.hard_state.vote, NodeId(7));
  EXPECT_EQ(found.terms.size(), 2u);
}

TEST_F(LmdbSpace, ALogOverALoweredLimitCanVoteAndCompactAndThenShrinks) {
  start(2 * small_limit);
  ASSERT_TRUE(add(24, 1'000'000));
  start();
  EXPECT_EQ(stats().free_bytes, 0u);
  WriteBatch vote = append(Index(25), Index(25), Term(2), 50'000);
  vote.hard_state = HardState{Term(2), NodeId(7)};
  ASSERT_TRUE(write(std::move(vote)));
  ASSERT_TRUE(compact(Index(22)));
  EXPECT_GT(stats().free_bytes, 5u << 20);
  EXPECT_LE(file_bytes(), small_limit);
  expect_whole_after_restart();
}

TEST_F(LmdbSpace, ACompactionGivesSpaceBackToAFullDisk) {
  on_small_disk([this] {
    ASSERT_TRUE(compact(stats().last - 1));
    EXPECT_LT(file_bytes(), 1u << 20);
    EXPECT_GT(stats().free_bytes, 5u << 20);
    expect_whole_after_restart();
  });
}

TEST_F(LmdbSpace, FreePagesAreUsedWhenTheDiskHasNoSpaceForACopy) {
  on_small_disk([this] {
    std::ofstream(file().string() + "-other") << std::string(4u << 20, 'x');
    ASSERT_TRUE(compact(stats().last - 1));
    ASSERT_GT(stats().free_bytes, 3'000'000u);
    EXPECT_TRUE(add(3, 990'000));
    expect_whole_after_restart();
  });
}

TEST_F(LmdbSpace, AReaderInAnotherProgramHoldsNothingBack) {
  start();
  const OtherProgram reader(file(), MDB_RDONLY);
  for (int round = 0; round < 6; ++round) {
    ASSERT_TRUE(add(4, 1'000'000));
    ASSERT_TRUE(compact(stats().last));
  }
}

TEST_F(LmdbSpace, ContinuesInAMapThatAnotherProgramHasGrown) {
  start();
  ASSERT_TRUE(add(2, 100));
  OtherProgram(file()).put(std::string(small_limit, 'x'));
  ASSERT_TRUE(add(2, 100));
  ASSERT_TRUE(compact(Index(3)));
  expect_whole_after_restart();
  OtherProgram(file()).database("mine", 0);  // no copy has dropped it
}

TEST_F(LmdbSpace, StopsWhenAnotherProgramHasRemovedEntries) {
  start();
  ASSERT_TRUE(add(2, 100));
  OtherProgram(file()).empty("keel_log");
  EXPECT_THAT(add(1, 100).error().message, HasSubstr("another program has changed the log"));
}

}  // namespace
}  // namespace keel
