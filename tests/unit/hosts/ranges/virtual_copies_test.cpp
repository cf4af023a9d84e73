// The copy that a consumer of keys keeps stays exact when one command erases many keys.
#include <sstream>

#include "virtual_consumers.hpp"

namespace keel::test {
namespace {

class KeyCopies : public KeyConsumerTest {
 protected:
  // "cut FIRST END" erases this range's share of those keys.
  static Result<Reply> execute_or_cut(RangeBatch& batch, const Command& command) {
    if (!command.text().starts_with("cut")) return execute_range_command(batch, command);
    const KeyRange keys = cut_by(command.text()).intersection(batch.range());
    batch.erase_range(keys.begin, keys.end);
    return "";
  }
  static KeyRange cut_by(std::string_view command) {
    KeyRange keys;
    std::istringstream(std::string(command.substr(4))) >> keys.begin >> keys.end;
    return keys;
  }

  // The ranges from h and from p on can be merged, and the consumer has read both.
  void begin_with_two_ranges(const KeyFollowOptions& options) {
    found(3, [](HostOptions& each) {
      with_ranges()(each);
      each.ranges->execute = execute_or_cut;
      each.log_bytes = 64u << 20;
    });
    ASSERT_TRUE(create(new_range(1)));
    client_ = &add_client(true);
    ASSERT_TRUE(split(1, {.child = automatic_id(1), .key = "h"}));
    write("i", "1");
    write("x", "1");
    ASSERT_TRUE(split(automatic_id(1), {.child = automatic_id(2), .key = "p"}));
    catch_up(options);
    ASSERT_EQ(copy_.size(), 2u);
  }
  // The range with `slow_key` has a long log, so that its part reaches the merge last.
  void merge_and_cut(const std::string& slow_key) {
    for (int count = 0; count < 20; ++count)
      write(slow_key, std::string(100, 'v'));
    cut("h", "p");
    cut("p", "z");
    ASSERT_TRUE(poll_until([this] { return list(1).in_cluster == 2; }, 5min));
    for (const std::string key : {"j", "k", "q", "y"})
      write(key, "2");
    cut("k", "r");
  }
  void cut(const std::string& first, const std::string& end) {
    ASSERT_EQ(run(*client_, first, fmt::format("cut {} {}", first, end)), "");
  }
  void apply(const KeyBatch& batch) {
    const auto erase = [this](const KeyRange& keys) {
      std::erase_if(copy_, [&](const auto& each) { return keys.contains(each.first); });
    };
    std::ranges::for_each(batch.cleared, erase);
    copy_.insert(batch.pairs.begin(), batch.pairs.end());
    for (const FollowedCommand& command : batch.commands) {
      const std::string key = key_in(command.text());
      if (command.text().starts_with("set")) copy_[key] = command.text().substr(5 + key.size());
      if (command.text().starts_with("cut")) erase(cut_by(command.text()).intersection(batch.keys));
      EXPECT_EQ(std::ranges::count(batch.positions, batch.keys, &RangePosition::keys), 1);
    }
  }
  // With a new consumer for each few batches.
  void catch_up(KeyFollowOptions options, int batches_per_consumer = 1000) {
    options.max_bytes = 100;
    run_for(1s);
    KeyConsumer consumer = follow({"h", ""}, options);
    for (int count = 1;; ++count) {
      const auto batch = wait<KeyBatch>([&](auto done) { consumer.next(std::move(done)); });
      ASSERT_TRUE(batch) << batch.error().message;
      ASSERT_LT(count, 1000);
      apply(*batch);
      stored_ = consumer.positions();
      if (batch->is_empty()) return;
      if (count % batches_per_consumer == 0) consumer = follow({"h", ""}, options);
    }
  }

  const Values after_cut_{{"j", "2"}, {"y", "2"}};
  Values copy_;
};
INSTANTIATE_TEST_SUITE_P(Threads, KeyCopies, one_thread_and_three);

TEST_P(KeyCopies, StayExactIfTheLowerRangeReachesAMergeFirst) {
  begin_with_two_ranges({.name = "copy"});
  merge_and_cut("x");
  catch_up({.name = "copy"});
  EXPECT_EQ(copy_, after_cut_);
  EXPECT_EQ(stored_.size(), 1u);
}

TEST_P(KeyCopies, StayExactIfTheUpperRangeReachesAMergeFirstAndTheConsumerRestartsThere) {
  begin_with_two_ranges({.name = "copy"});
  merge_and_cut("i");
  catch_up({.name = "copy"}, 3);
  EXPECT_EQ(copy_, after_cut_);
}

TEST_P(KeyCopies, StayExactIfOneParentOfAMergeIsGone) {
  begin_with_two_ranges({.name = "copy"});
  merge_and_cut("x");
  ASSERT_TRUE(remove(automatic_id(1)));
  catch_up({.loads_state = true, .name = "copy"});
  EXPECT_EQ(copy_, after_cut_);
  EXPECT_EQ(stored_.size(), 1u);
}

// The state of the lower keys comes from their present range, which has skipped the command that has erased q.
TEST_P(KeyCopies, StayExactIfOneParentOfAMergeIsGoneAndTheRangeWasSplitAgain) {
  begin_with_two_ranges({.name = "copy"});
  merge_and_cut("x");
  ASSERT_TRUE(split(list(1).groups.back().info.id, {.child = 2, .key = "p"}));
  ASSERT_TRUE(remove(automatic_id(1)));
  catch_up({.loads_state = true, .name = "copy"});
  EXPECT_EQ(copy_, after_cut_);
}

TEST_P(KeyCopies, JoinTwoPositionsInOneLogAndGetEachCommandOnce) {
  begin();
  for (const std::string key : {"a", "x"})
    write(key, "1");
  KeyConsumer consumer = follow({"m", ""});
  ASSERT_EQ(take_all(consumer), "");
  for (const std::string key : {"a", "x"})
    write(key, "2");
  consumer = follow({});
  ASSERT_EQ(take_all(consumer), "");
  EXPECT_EQ(got_, (Values{{"a", " 1 2"}, {"x", " 1 2"}}));
  EXPECT_EQ(stored_.size(), 1u);
}

}  // namespace
}  // namespace keel::test
