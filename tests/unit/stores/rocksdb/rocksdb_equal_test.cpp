// Replicas of a RocksdbStore stay equal whatever they list, however they group commands, and whatever fails on one of them.
#include <rocksdb/file_system.h>
#include <sys/mman.h>

#include <atomic>
#include <fstream>
#include <set>

#include <gmock/gmock.h>

#include "script.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using test::ScriptLife;
using testing::ElementsAre;
using testing::HasSubstr;

class RocksdbEqual : public testing::Test {
 protected:
  std::filesystem::path place(const char* name) {
    std::filesystem::create_directory(directory_.path() / name);
    return directory_.path() / name;
  }

 private:
  test::TemporaryDirectory directory_;
};

TEST_F(RocksdbEqual, AReplicaThatDoesNotListAFamilyStoresItAnyway) {
  ScriptLife all(place("all"), {"c", "b", "bb", "a"});
  std::optional<ScriptLife> lacking(std::in_place, place("lacking"), std::vector<std::string>{"a", "c"});
  const std::vector<std::string> scripts{"get b k scan b - - 9", "put a k 1 put b k 2 put b - 3 put bb k 4 put c k 5",
                                         "put b gone 6 fail", "scan b - - 9 erase b - get b -"};
  const Replies replies = all.apply_at(2, scripts);
  EXPECT_THAT(replies, ElementsAre("k=none,", "", "failed after ", "=3,k=2,=none,"));
  EXPECT_EQ(lacking->apply_at(2, scripts), replies);
  EXPECT_EQ(lacking->whole_snapshot(), all.whole_snapshot());

  for (const std::vector<std::string>& listed : {std::vector<std::string>{"a", "c"}, {"a", "b", "c"}}) {
    lacking.reset();
    ASSERT_TRUE(lacking.emplace(place("lacking"), listed).found);
    EXPECT_EQ(lacking->keys_of("b"), "k=2,");
    EXPECT_EQ(lacking->digest(), all.digest());
  }
}

TEST_F(RocksdbEqual, AtLevelOneAFamilyMustBeListed) {
  ScriptLife life(place("one"));
  EXPECT_THAT(life.apply_at(1, {"put a k 1 put c k 1"}), ElementsAre(HasSubstr("no column family 'c'")));
  EXPECT_EQ(life.keys_of("a"), "");
  EXPECT_THAT(life.apply_at(2, {"put keel k 1", "get default k", "get - k"}),
              testing::Each(HasSubstr("no column family")));
}

TEST_F(RocksdbEqual, ASnapshotMayHaveOtherFamiliesFromLevelTwoOn) {
  ScriptLife sender(place("sender"), {"a", "b"});
  ScriptLife receiver(place("receiver"), {"a", "c"});
  receiver.apply_at(2, {"put c k old put d k old"});
  sender.apply_at(1, {"put a k 1 put b k 2"});
  EXPECT_THAT(receiver.restore(sender.whole_snapshot(), Index(1)).error().message,
              HasSubstr("no column family 'b': add it"));
  EXPECT_EQ(receiver.store.reader()->status().error().code, ErrorCode::conflict) << "the state is not complete";
  sender.store.use_format_level(2);
  ASSERT_TRUE(receiver.restore(sender.whole_snapshot(), Index(1)));
  EXPECT_EQ(receiver.keys_of("b"), "k=2,");
  EXPECT_EQ(receiver.digest(), sender.digest());
}

SnapshotBytes golden_snapshot(const char* name) {
  std::ifstream file(std::filesystem::path(KEEL_SOURCE_DIR) / "tests/golden/rocksdb" / name, std::ios::binary);
  const std::string text(std::istreambuf_iterator<char>(file), {});
  const auto bytes = std::as_bytes(std::span(text));
  return {bytes.begin(), bytes.end()};
}

TEST_F(RocksdbEqual, LoadsAndWritesTheSnapshotOfVersion020) {
  ScriptLife life(place("one"), {"b", "empty", "a"});
  ASSERT_TRUE(life.restore(golden_snapshot("snapshot-0.2.0"), Index(1)));
  EXPECT_EQ(life.keys_of("a") + life.keys_of("b"), "=no-key,k=1,no-value=,k=2,");
  life.store.use_format_level(1);
  EXPECT_EQ(life.whole_snapshot(), golden_snapshot("snapshot-0.2.0"));
  life.store.use_format_level(2);
  EXPECT_EQ(life.whole_snapshot(), golden_snapshot("snapshot-level-2"));
  EXPECT_EQ(life.digest(), (StateDigest{1, 0xd86d85058fff01e8})) << "another value needs another method";
}

TEST_F(RocksdbEqual, AReaderKeepsItsStateWhileASnapshotIsRestored) {
  ScriptLife(place("one")).run("put a k old");
  ScriptLife life(place("one"));  // now in a file
  const auto reader = life.store.reader();
  ASSERT_TRUE(life.restore({}, Index(1)));
  EXPECT_EQ(reader->get("a", "k"), "old");
  EXPECT_EQ(life.keys_of("a"), "");
}

TEST_F(RocksdbEqual, TheDigestTellsStatesApartButNotHistories) {
  ScriptLife life(place("one"));
  const StateDigest empty = life.digest();
  std::set<std::uint64_t> values{empty.value};
  for (const char* const script : {"put a - -", "put a x -", "put a - x", "put b x -", "put a xy z", "put a x yz",
                                   "put a x 1 put a y 2", "put a x 2 put a y 1"}) {
    life.apply_at(2, {script});
    EXPECT_TRUE(values.insert(life.digest().value).second) << script;
    life.apply_at(2, {"erase a - erase a x erase a y erase a xy erase b x"});
    EXPECT_EQ(life.digest(), empty);
  }
}

TEST_F(RocksdbEqual, TheDigestDoesNotShowLaterCommands) {
  ScriptLife life(place("one"));
  life.apply_at(2, {"fill a 1 300000 fill a 2 300000 fill a 3 300000 put b k 1"});
  const StateDigest before = life.digest();
  std::optional<StateDigest> during;
  life.store.compute_digest([&during](Result<StateDigest> done) { during = done.value(); });
  life.apply_at(2, {"erase a 3 put b k 2 put c k 3"});
  ASSERT_TRUE(life.executor.run_until([&during] { return during.has_value(); }));
  EXPECT_EQ(during, before);
  EXPECT_NE(life.digest(), before);
}

TEST_F(RocksdbEqual, ReportsTheVersionsOfItsOptions) {
  const RocksdbStore store(
      {.directory = place("one"), .column_families = {}, .execute = {}, .versions = {3, [](ByteView command) {
                                                                                       return command.empty() ? 2u : 3u;
                                                                                     }}});
  EXPECT_EQ(store.machine_version(), 3u);
  EXPECT_EQ(store.version_needed_for({}), 2u);
}

TEST_F(RocksdbEqual, AReaderWithinACommandSeesEarlierCommandsOfTheRound) {
  RocksdbStore* store = nullptr;
  ScriptLife life(place("one"), {"a"}, {}, [&store](RocksdbBatch& batch, const Command& command) -> Result<Reply> {
    Reply before = store->reader()->get("a", "k").value_or("none");
    batch.put("a", "k", command.text());
    return before;
  });
  store = &life.store;
  EXPECT_THAT(life.apply_at(1, {"1", "2", "3"}), ElementsAre("none", "1", "2"));
}

TEST_F(RocksdbEqual, ABatchThatIsKeptBeyondItsCommandChangesNothing) {
  RocksdbBatch* kept = nullptr;
  ScriptLife life(place("one"), {"a"}, {}, [&kept](RocksdbBatch& batch, const Command& command) {
    kept = &batch;
    return test::run_script(batch, command);
  });
  life.apply_at(1, {""});
  kept->put("a", "k", "late");
  kept->put("unknown", "k", "late");
  EXPECT_EQ(kept->status().error().code, ErrorCode::invalid);
  EXPECT_THAT(life.apply_at(1, {"get a k"}), ElementsAre("k=none,"));
}

TEST_F(RocksdbEqual, AValueThatNoSnapshotCouldHoldFailsItsCommand) {
  constexpr std::size_t size = (std::size_t{1} << 32) - 2;
  void* const zeros = ::mmap(nullptr, size, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
  ASSERT_NE(zeros, MAP_FAILED);
  ScriptLife life(place("one"), {"a"}, {}, [zeros](RocksdbBatch& batch, const Command&) -> Result<Reply> {
    batch.put("a", "small", "1");
    batch.put("a", "large", {static_cast<const char*>(zeros), size});
    return "done";
  });
  EXPECT_THAT(life.apply_at(1, {""}), ElementsAre(HasSubstr("use less than 4 GiB")));
  EXPECT_EQ(life.keys_of("a"), "");
  ::munmap(zeros, size);
}

// A file system whose reads of tables end as `outcome` says, while it is set.
class FailingReads final : public test::UnsyncedFiles {
 public:
  using Outcome = rocksdb::IOStatus (*)();
  void set(Outcome outcome) { outcome_ = outcome; }

  [[nodiscard]] const char* Name() const override { return "FailingReads"; }
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* context) override {
    auto status = FileSystemWrapper::NewRandomAccessFile(path, options, file, context);
    if (status.ok()) *file = std::make_unique<File>(std::move(*file), outcome_);
    return status;
  }

 private:
  class File final : public rocksdb::FSRandomAccessFileOwnerWrapper {
   public:
    File(std::unique_ptr<rocksdb::FSRandomAccessFile> file, const std::atomic<Outcome>& outcome)
        : FSRandomAccessFileOwnerWrapper(std::move(file)), outcome_(outcome) {}
    rocksdb::IOStatus Read(std::uint64_t offset, std::size_t size, const rocksdb::IOOptions& options,
                           rocksdb::Slice* result, char* scratch, rocksdb::IODebugContext* context) const override {
      const Outcome outcome = outcome_;
      return outcome != nullptr ? outcome() : target()->Read(offset, size, options, result, scratch, context);
    }

   private:
    const std::atomic<Outcome>& outcome_;
  };

  std::atomic<Outcome> outcome_ = nullptr;
};

TEST_F(RocksdbEqual, AFailedReadStopsTheNodeEvenIfTheCommandHidesIt) {
  const auto files = std::make_shared<FailingReads>();
  const auto env = rocksdb::NewCompositeEnv(files);
  const auto hide = [](RocksdbBatch& batch, const Command& command) -> Result<Reply> {
    try {
      return test::run_script(batch, command).value_or("hidden");
    } catch (...) {
      return "hidden";
    }
  };
  ScriptLife(place("one")).run("put a k 1");
  const std::array<FailingReads::Outcome, 3> outcomes{[] { return rocksdb::IOStatus::IOError("bad sector"); },
                                                      [] { return rocksdb::IOStatus::Corruption("bad bytes"); },
                                                      [] { return rocksdb::IOStatus::InvalidArgument("unaligned"); }};
  for (const FailingReads::Outcome outcome : outcomes) {
    for (const char* const script : {"put b k 1 get a k", "put b k 1 scan a - - 9"}) {
      ScriptLife life(place("one"), {"a", "b"}, [&env](rocksdb::Options& options) { options.env = env.get(); }, hide);
      ASSERT_EQ(life.store.applied(), Index(1));
      ASSERT_EQ(life.keys_of("b"), "");
      files->set(outcome);
      EXPECT_THAT(life.apply_at(1, {script}), testing::IsEmpty()) << outcome().ToString();
      files->set(nullptr);
    }
  }
}

}  // namespace
}  // namespace keel
