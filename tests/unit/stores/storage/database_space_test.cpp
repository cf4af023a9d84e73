// A log in a database frees space, and notices free space, while nothing is written.
#include <atomic>
#include <map>

#include <gtest/gtest.h>

#include "keel/conformance/log_store.hpp"
#include "stores/storage/database/rounds.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

// A database in memory, on a disk whose free space the test sets.
class MapDatabase final : public LogDatabase {
 public:
  explicit MapDatabase(std::filesystem::path path) : path_(std::move(path)) {}
  void set_free_bytes(std::uint64_t bytes) { free_bytes_ = bytes; }

  [[nodiscard]] const std::filesystem::path& path() const override { return path_; }
  Result<bool> open() override { return true; }
  void begin(Face) override {}
  bool commit() override { return true; }
  [[nodiscard]] Space space() const override { return {free_bytes_, true}; }
  void append(Index index, ByteView frame) override { frames_[index].assign(frame.begin(), frame.end()); }
  std::uint64_t remove(IndexRange range) override {
    std::uint64_t bytes = 0;
    for (auto at = frames_.lower_bound(range.first); at != frames_.end() && at->first <= range.last;) {
      bytes += at->second.size();
      at = frames_.erase(at);
    }
    return bytes;
  }
  void scan(IndexRange range, const Take& take) override {
    for (auto at = frames_.lower_bound(range.first); at != frames_.end() && at->first <= range.last; ++at) {
      if (!take(at->first, at->second)) return;
    }
  }
  void save(std::string_view name, ByteView value) override {
    values_[std::string(name)].assign(value.begin(), value.end());
  }
  std::vector<std::byte> load(std::string_view name) override { return values_[std::string(name)]; }

 private:
  std::filesystem::path path_;
  std::atomic<std::uint64_t> free_bytes_ = 0;
  std::map<Index, std::vector<std::byte>> frames_;
  std::map<std::string, std::vector<std::byte>> values_;
};

class DatabaseSpace : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(rounds_->open({conformance::cluster, conformance::group, conformance::node})); }
  void write(WriteBatch batch) {
    bool is_written = false;
    rounds_->write(std::move(batch), [&](const Result<void>& written) { is_written = written.has_value(); });
    ASSERT_TRUE(executor_.run_until([&] { return is_written; }));
  }
  MapDatabase& database() { return *database_; }
  [[nodiscard]] LogStats stats() const { return rounds_->stats(); }
  bool eventually(const std::function<bool()>& holds) { return executor_.run_until(holds); }

 private:
  test::TestExecutor executor_;
  test::TemporaryDirectory directory_;
  std::shared_ptr<MapDatabase> database_ = std::make_shared<MapDatabase>(directory_.path() / "log");
  std::shared_ptr<LogRounds> rounds_ = std::make_shared<LogRounds>(database_, executor_);
};

TEST_F(DatabaseSpace, IsNoticedWithoutAWrite) {
  ASSERT_EQ(stats().free_bytes, 0u);
  database().set_free_bytes(50'000'000);
  EXPECT_TRUE(eventually([this] { return stats().free_bytes == 50'000'000; }));
}

TEST_F(DatabaseSpace, AllCompactedEntriesAreRemovedWithoutAnotherWrite) {
  WriteBatch entries;
  for (std::uint64_t index = 1; index <= 3500; ++index)
    entries.entries.push_back(conformance::entry(Index(index), Term(1), 10));
  write(std::move(entries));
  ASSERT_GT(stats().bytes, 0u);
  WriteBatch compaction;
  compaction.compact_to = conformance::base(Term(1), Index(3500));
  write(std::move(compaction));
  EXPECT_TRUE(eventually([this] { return stats().bytes == 0; }));
}

}  // namespace
}  // namespace keel
