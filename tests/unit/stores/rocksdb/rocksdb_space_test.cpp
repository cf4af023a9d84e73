// The disk space and the memory that a RocksdbStore needs.
#include <malloc.h>
#include <rocksdb/file_system.h>

#include <cstdlib>
#include <fstream>
#include <iostream>

#include "script.hpp"
#include "seeds.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using test::ScriptLife;

// Reports the free space of a disk of this size that has nothing but the database.
class SmallDisk final : public test::UnsyncedFiles {
 public:
  explicit SmallDisk(std::uint64_t bytes) : bytes_(bytes) {}
  [[nodiscard]] bool was_full() const { return was_full_; }

  [[nodiscard]] const char* Name() const override { return "SmallDisk"; }
  rocksdb::IOStatus GetFreeSpace(const std::string& path, const rocksdb::IOOptions&, std::uint64_t* free,
                                 rocksdb::IODebugContext*) override {
    *free = bytes_;
    for (const auto& file : std::filesystem::directory_iterator(path)) {
      std::error_code removed;
      const std::uint64_t size = file.file_size(removed);
      if (!removed) *free -= std::min(*free, size);
    }
    if (*free == 0) was_full_ = true;
    return rocksdb::IOStatus::OK();
  }
  // A compaction needs the most just before it deletes its input.
  rocksdb::IOStatus DeleteFile(const std::string& path, const rocksdb::IOOptions& options,
                               rocksdb::IODebugContext* context) override {
    std::uint64_t free = 0;
    GetFreeSpace(std::filesystem::path(path).parent_path(), options, &free, context).PermitUncheckedError();
    return FileSystemWrapper::DeleteFile(path, options, context);
  }

 private:
  std::uint64_t bytes_;
  std::atomic<bool> was_full_ = false;
};

TEST(RocksdbSpaceTest, CompactingTheLogFreesASmallDiskWithoutFurtherWrites) {
  const test::TemporaryDirectory directory;
  const auto disk = std::make_shared<SmallDisk>(12u << 20);
  const auto env = rocksdb::NewCompositeEnv(disk);
  ScriptLife life(directory.path(), {"a"}, [&env](rocksdb::Options& options) { options.env = env.get(); });
  for (int round = 0; round < 3; ++round) {
    while (life.log->stats().free_bytes > 1u << 20) {
      const Index next = life.log->stats().last.next();
      life.write(conformance::append(next, next + 3, Term(1), 100'000));
      life.apply_at(2, {"fill a k 100000"});
      ASSERT_TRUE(life.wait()) << life.error->message;
    }
    WriteBatch compaction;
    compaction.compact_to = conformance::base(Term(1), life.log->stats().last);
    life.write(std::move(compaction));
    ASSERT_TRUE(life.wait()) << life.error->message;
    ASSERT_TRUE(life.executor.run_until([&life] { return life.log->stats().free_bytes > 5u << 20; }));
  }
  EXPECT_FALSE(disk->was_full());
}

TEST(RocksdbSpaceTest, ALongLogIsReplacedAsAWhole) {
  const test::TemporaryDirectory directory;
  {
    ScriptLife life(directory.path());
    life.write(conformance::append(Index(1), Index(21'000), Term(1), 1));
    WriteBatch batch = conformance::append(Index(6), Index(7), Term(2));
    batch.reset_to = conformance::base(Term(2), Index(5));
    life.write(std::move(batch));
    const auto read = life.await<std::vector<Entry>>(
        [&life](auto done) { life.log->read({Index(6), Index(9)}, 1u << 20, std::move(done)); });
    EXPECT_EQ(read.value().size(), 2u);
  }
  const ScriptLife life(directory.path());
  EXPECT_EQ(life.found.value().last, Index(7));
}

// How far the resident memory of this process rises while `act` runs, in MiB.
std::uint64_t peak_rise(const std::function<void()>& act) {
  const auto peak = [] {
    std::ifstream status("/proc/self/status");
    std::string word;
    while (status >> word && word != "VmHWM:") {
    }
    std::uint64_t kib = 0;
    status >> kib;
    return kib >> 10;
  };
  ::malloc_trim(0);
  std::ofstream("/proc/self/clear_refs") << "5";  // resets the peak
  const std::uint64_t before = peak();
  act();
  return std::max(peak(), before) - before;
}

class FileSource final : public SnapshotSource {
 public:
  explicit FileSource(const std::filesystem::path& path) : file_(path, std::ios::binary) {}
  void read(std::size_t max_bytes, Completion<SnapshotBytes> done) override {
    SnapshotBytes piece(max_bytes);
    file_.read(reinterpret_cast<char*>(piece.data()), static_cast<std::streamsize>(max_bytes));
    piece.resize(static_cast<std::size_t>(file_.gcount()));
    done(std::move(piece));
  }

 private:
  std::ifstream file_;
};

// KEEL_SNAPSHOT_MIB sets the size of the state.
TEST(RocksdbSpaceTest, ASnapshotNeedsLittleMemoryOnBothSides) {
  if (!all_seeds) GTEST_SKIP() << "sanitizers keep freed memory";
  const char* const wanted = std::getenv("KEEL_SNAPSHOT_MIB");
  const std::uint64_t mib = wanted != nullptr ? std::stoull(wanted) : 80;
  const test::TemporaryDirectory from;
  const test::TemporaryDirectory to;
  ScriptLife sender(from.path(), {"a", "b"}, {}, [](RocksdbBatch& batch, const Command& command) -> Result<Reply> {
    Random random(command.index.value());
    std::array<std::uint64_t, 128> value{};
    for (int i = 0; i < 1024; ++i) {
      std::ranges::generate(value, [&random] { return random.next(); });
      batch.put(i % 2 == 0 ? "a" : "b", std::to_string(random.next()), {reinterpret_cast<char*>(value.data()), 1024});
    }
    return "";
  });
  for (std::uint64_t i = 0; i < mib; ++i)
    sender.apply_at(2, {""});
  const std::uint64_t saving = peak_rise([&] {
    std::ofstream file(from.path() / "snapshot", std::ios::binary);
    const auto source = sender.store.snapshot().value();
    SnapshotBytes piece;
    do {
      piece = sender.await<SnapshotBytes>([&](auto done) { source->read(1u << 20, std::move(done)); }).value();
      file.write(reinterpret_cast<const char*>(piece.data()), static_cast<std::streamsize>(piece.size()));
    } while (!piece.empty());
  });
  const StateDigest digest = sender.digest();
  sender.log->close();

  ScriptLife receiver(to.path());
  const std::uint64_t loading = peak_rise([&] {
    EXPECT_TRUE(receiver.await<void>([&](auto done) {
      receiver.store.restore(std::make_unique<FileSource>(from.path() / "snapshot"), Index(mib), std::move(done));
    }));
  });
  EXPECT_EQ(receiver.digest(), digest);
  std::cout << mib << " MiB: saving took " << saving << " MiB, loading " << loading << " MiB\n";
  EXPECT_LE(saving, 64u);
  EXPECT_LE(loading, 64u);
}

}  // namespace
}  // namespace keel
