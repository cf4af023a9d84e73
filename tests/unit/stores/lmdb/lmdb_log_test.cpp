// LmdbLogStore: the contract of every log store, its limit, and what it refuses to open.
#include <lmdb.h>
#include <sys/resource.h>

#include <csignal>
#include <fstream>

#include <gmock/gmock.h>

#include "keel/conformance/log_store.hpp"
#include "keel/lmdb/lmdb_log_store.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

using conformance::append;
using testing::HasSubstr;

constexpr LogIdentity owner{conformance::cluster, conformance::group, conformance::node};

struct OnLmdb {
  std::unique_ptr<LogStore> make() { return std::make_unique<LmdbLogStore>(LmdbOptions{file}, *executor, owner); }
  void crash(std::unique_ptr<LogStore> old) { old.reset(); }
  bool run_until(const std::function<bool()>& done) { return executor->run_until(done); }
  // No file of this process may grow any more, and this one has no page to reuse.
  bool fail_writes() {
    std::signal(SIGXFSZ, SIG_IGN);
    ::getrlimit(RLIMIT_FSIZE, &before);
    const rlimit none{0, before.rlim_max};
    ::setrlimit(RLIMIT_FSIZE, &none);
    return true;
  }
  ~OnLmdb() {
    if (before.rlim_cur != 0) ::setrlimit(RLIMIT_FSIZE, &before);
  }

  rlimit before{};
  std::unique_ptr<test::TestExecutor> executor = std::make_unique<test::TestExecutor>();
  std::unique_ptr<test::TemporaryDirectory> directory = std::make_unique<test::TemporaryDirectory>();
  std::filesystem::path file = directory->path() / "log.mdb";
};

class LmdbLogTest : public testing::Test {
 protected:
  [[nodiscard]] std::unique_ptr<LogStore> make(std::uint64_t max_bytes = std::uint64_t{1} << 30) {
    return std::make_unique<LmdbLogStore>(LmdbOptions{file_, max_bytes}, executor_, owner);
  }
  Result<void> write(LogStore& log, WriteBatch batch) {
    std::optional<Result<void>> ended;
    log.write(std::move(batch), [&ended](Result<void> written) { ended = std::move(written); });
    EXPECT_TRUE(executor_.run_until([&ended] { return ended.has_value(); }));
    return *ended;
  }
  // Opens the log once, and reports why it cannot.
  Error error() {
    const auto found = make()->open();
    return found ? Error{} : found.error();
  }

  test::TestExecutor executor_;
  test::TemporaryDirectory directory_;
  std::filesystem::path file_ = directory_.path() / "log.mdb";
};

TEST_F(LmdbLogTest, WhatItPromisesToHoldFits) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) {
    std::filesystem::remove(file_);
    const auto log = make(16u << 20);
    ASSERT_TRUE(log->open());
    Random random(seed);
    const std::size_t most = seed == 1 ? 100 : seed == 2 ? 2100 : seed == 3 ? 30'000 : 600'000;
    std::uint64_t compactions = 0;
    while (compactions < 8) {
      const LogStats stats = log->stats();
      WriteBatch batch;
      std::uint64_t bytes = 0;
      while (bytes < 300'000) {
        batch.entries.push_back(
            conformance::entry(stats.last + (batch.entries.size() + 1), Term(1), random.below(most)));
        bytes += batch.entries.back().payload.frame().size();
      }
      if (bytes > stats.free_bytes) {
        batch = {};
        batch.compact_to = conformance::base(Term(1), stats.first + (stats.last - stats.first) * random.below(11) / 10);
        ++compactions;
      }
      const auto written = write(*log, std::move(batch));
      ASSERT_TRUE(written) << "seed " << seed << ", compactions " << compactions << ": " << written.error().message;
      ASSERT_FALSE(log->stats().disk_limits);
    }
  }
}

TEST_F(LmdbLogTest, AtItsLimitItSaysWhatToDo) {
  auto log = make(16u << 20);
  ASSERT_TRUE(log->open());
  Result<void> written;
  Index acknowledged;
  while (written) {
    acknowledged = log->stats().last;
    written = write(*log, append(acknowledged.next(), acknowledged + 8, Term(1), 100'000));
  }
  EXPECT_EQ(written.error().code, ErrorCode::overloaded);
  EXPECT_THAT(written.error().message, HasSubstr("raise LmdbOptions::max_bytes and start again"));
  log.reset();
  log = make(32u << 20);
  EXPECT_EQ(log->open().value().last, acknowledged);
  EXPECT_TRUE(write(*log, append(acknowledged.next(), acknowledged + 8, Term(1), 100'000)));
}

TEST_F(LmdbLogTest, OnlyOneMayBeOpen) {
  const auto log = make();
  ASSERT_TRUE(log->open());
  EXPECT_EQ(error().code, ErrorCode::locked);
}

TEST_F(LmdbLogTest, RefusesTheFileOfAnotherNodeOrProgram) {
  ASSERT_TRUE(make()->open());
  EXPECT_EQ(LmdbLogStore({file_}, executor_, {conformance::cluster, conformance::group, NodeId(7)}).open().error().code,
            ErrorCode::wrong_node);

  std::ofstream(file_) << std::string(10'000, 'x');
  EXPECT_EQ(error().code, ErrorCode::invalid);
  EXPECT_THAT(error().message, HasSubstr("not an LMDB file: use another file"));

  std::filesystem::remove(file_);
  MDB_env* env = nullptr;
  MDB_txn* transaction = nullptr;
  MDB_dbi main = 0;
  ASSERT_EQ(mdb_env_create(&env), 0);
  ASSERT_EQ(mdb_env_open(env, file_.c_str(), MDB_NOSUBDIR | MDB_NOLOCK, 0644), 0);
  ASSERT_EQ(mdb_txn_begin(env, nullptr, 0, &transaction), 0);
  ASSERT_EQ(mdb_dbi_open(transaction, nullptr, 0, &main), 0);
  MDB_val word{4, const_cast<char*>("mine")};
  ASSERT_EQ(mdb_put(transaction, main, &word, &word, 0), 0);
  ASSERT_EQ(mdb_txn_commit(transaction), 0);
  mdb_env_close(env);
  EXPECT_THAT(error().message, HasSubstr("has data but no log of Keel: use another file"));
}

TEST_F(LmdbLogTest, FindsWhatWasCutOffOrChanged) {
  {
    const auto log = make();
    ASSERT_TRUE(log->open());
    for (std::uint64_t i = 1; i <= 20; ++i)
      ASSERT_TRUE(write(*log, append(Index(i), Index(i), Term(1), 3000)));
  }
  const auto whole = directory_.path() / "whole";
  std::filesystem::copy_file(file_, whole);
  const std::uint64_t size = std::filesystem::file_size(whole);
  std::size_t noticed = 0;
  for (std::uint64_t cut = 4096 * 2; cut < size; cut += 4096) {
    std::filesystem::copy_file(whole, file_, std::filesystem::copy_options::overwrite_existing);
    std::filesystem::resize_file(file_, cut);
    const auto found = make()->open();
    if (found && found->untrusted.empty()) {
      EXPECT_EQ(found->last, Index(20)) << "cut at " << cut;  // only unused pages are missing
      continue;
    }
    ++noticed;
    if (!found) {
      EXPECT_EQ(found.error().code, ErrorCode::corrupt) << found.error().message;
      EXPECT_THAT(found.error().message, HasSubstr("treat this node's data as lost"));
    }
  }
  EXPECT_GT(noticed, 10u);
}

}  // namespace

namespace conformance {
INSTANTIATE_TYPED_TEST_SUITE_P(Lmdb, LogStoreConformance, OnLmdb);
}  // namespace conformance
}  // namespace keel
