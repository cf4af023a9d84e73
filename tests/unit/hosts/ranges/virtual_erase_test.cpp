// RangeBatch::erase_range, and scans in pages.
#include "batch_model.hpp"
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

TEST(RangeBatchRule, ErasedSpansAndPagesAgreeWithAMap) {
  sim::SimRanges files(1);
  multi::RangeTable table(files.opener()({.directory = {}, .may_create = true}).value());
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    SCOPED_TRACE(seed);
    BatchModel(table, seed).run(100);
  }
}

TEST(RangeBatchRule, ErasingASpanIsOneChangeWhateverItsSize) {
  sim::SimRanges files(1);
  multi::RangeTable table(files.opener()({.directory = {}, .may_create = true}).value());
  const KeyRange all;
  multi::RangeAccess access(table, multi::KeySpace(1), all);
  for (int key = 0; key < 1000; ++key) {
    const std::string stored = multi::stored_key(multi::RangeTag::data, 1, std::to_string(key));
    ASSERT_TRUE(table.write({{RangeDatabase::Change::Kind::put, stored, "old"}}));
    access.put(std::to_string(key), "value");
  }
  access.erase_range("5", std::string(2 * max_written_bytes, 'z'));
  access.erase_range("0", "5");
  access.put("7", "new");
  EXPECT_TRUE(access.status());
  access.end_command(true);
  RangeDatabase::Changes changes;
  EXPECT_EQ(access.take_writes(changes), 4u);
  EXPECT_EQ(changes.size(), 2u);
  for (std::size_t count = 0; count <= max_written_bytes / max_key_bytes; ++count)
    access.erase_range(std::string(max_key_bytes, 'a'), "b");
  EXPECT_EQ(access.status().error().code, ErrorCode::rejected);
}

class ErasedSpans : public RangesTest {
 protected:
  void SetUp() override {
    found(3, [](HostOptions& options) {
      with_ranges(8u << 10)(options);
      options.ranges->execute = [](RangeBatch& batch, const Command& command) {
        if (command.text().starts_with("before ")) batch.erase_range(batch.range().begin, command.text().substr(7));
        return execute_range_command(batch, command);
      };
    });
    ASSERT_TRUE(create(new_range(1)));
  }
  void write(int key) { ASSERT_EQ(run(1, 1, fmt::format("set {} {}", key, std::string(1000, 'v'))), ""); }
  Result<void> pause(bool is_paused) {
    return wait<void>([&](auto done) { host(1).parts().placer.set_paused(is_paused, 20s, std::move(done)); });
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, ErasedSpans, testing::Values(std::size_t{1}));

TEST_P(ErasedSpans, KeepARangeWithRetentionFromSplitting) {
  for (int key = 100; key < 140; ++key) {
    write(key);
    ASSERT_EQ(run(1, 1, fmt::format("before {}", key - 3)), "");
    run_for(200ms);
  }
  restart_all();
  run_for(5s);
  EXPECT_EQ(run(1, 1, "list 0"), "136,137,138,139,");
  EXPECT_EQ(list(1).in_cluster, 1u);
  EXPECT_EQ(verify_range(*this, 1, 1), CheckOutcome::equal);
}

TEST_P(ErasedSpans, CancelASplitThatHadToWait) {
  ASSERT_TRUE(pause(true));
  for (int key = 100; key < 112; ++key)
    write(key);
  run_for(10s);
  ASSERT_EQ(run(1, 1, "before 111"), "");
  ASSERT_TRUE(pause(false));
  run_for(30s);
  EXPECT_EQ(list(1).in_cluster, 1u);
}

}  // namespace
}  // namespace keel::test
