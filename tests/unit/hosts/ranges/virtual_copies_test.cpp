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
    found(3, [denied = denied_](HostOptions& each) {
      with_ranges()(each);
      each.ranges->execute = execute_or_cut;
      each.log_bytes = 64u << 20;
      each.authorize = [denied](const AccessRequest& request) {
        return request.kind != AccessRequest::Kind::follow || !denied->contains(request.group);
      };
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
    options.max_bytes = max_bytes_;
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

  // One consumer reads while `authorize` refuses it this group, and goes on after that.
  void catch_up_after_refusals(std::uint64_t group, std::size_t errors) {
    denied_->insert(group);
    KeyConsumer consumer = follow({"h", ""}, {.name = "copy", .max_bytes = 100});
    for (int count = 0; count < 1000; ++count) {
      const auto batch = wait<KeyBatch>([&](auto done) { consumer.next(std::move(done)); });
      if (!batch) {
        ASSERT_EQ(batch.error().code, ErrorCode::denied);
        if (--errors == 0) denied_->clear();
        run_for(20ms);
        continue;
      }
      apply(*batch);
      if (batch->is_empty() && denied_->empty()) return;
    }
    FAIL() << "the consumer has not caught up";
  }

  // One consumer reads all, and `meddle` gets its second question about merges, which the faster part asks at the merge.
  void catch_up_with_odd_answer(KeyFollowOptions options, const client::ConsumerName::Call& meddle) {
    const auto log_of = [&](GroupId group) {
      return std::make_unique<client::RemoteSource>(client_->connector, group);
    };
    int questions = 0;
    const auto call = [&](client::Request request, Duration timeout, Completion<client::Answer> done) {
      if (request.sequence == client::sequence_of_merge_questions && ++questions == 2)
        return meddle(std::move(request), timeout, std::move(done));
      client_->router.call(std::move(request), timeout, std::move(done));
    };
    options.key_of = key_in;
    options.positions = stored_;
    options.wait = {};
    options.max_bytes = max_bytes_;
    KeyConsumer consumer =
        client::KeyConsumerCore::follow(client_->consumers, {log_of, call, client_->connector, 1}, {"h", ""}, options);
    for (int count = 0; count < 1000; ++count) {
      const auto batch = wait<KeyBatch>([&](auto done) { consumer.next(std::move(done)); });
      if (batch) apply(*batch);
      if (batch && batch->is_empty()) return;
    }
    FAIL() << "the consumer has not caught up";
  }

  const std::shared_ptr<std::set<std::uint64_t>> denied_ = std::make_shared<std::set<std::uint64_t>>();
  const Values after_cut_{{"j", "2"}, {"y", "2"}};
  Values copy_;
  std::size_t max_bytes_ = 100;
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

// It restarts while one position is at the merge. The first batch of the merged range then has the command that erases.
TEST_P(KeyCopies, StayExactIfTheProgramDoesNotStoreTheHistory) {
  begin_with_two_ranges({.name = "copy"});
  merge_and_cut("x");
  KeyConsumer consumer = follow({"h", ""}, {.name = "copy", .max_bytes = 100});
  while (consumer.positions().front().group == automatic_id(1))
    apply(wait<KeyBatch>([&](auto done) { consumer.next(std::move(done)); }).value());
  stored_ = consumer.positions();
  consumer.close();
  ASSERT_EQ(stored_.back().group, automatic_id(2));
  for (RangePosition& each : stored_)
    each.history = {};
  max_bytes_ = 1u << 20;
  catch_up({.name = "copy"});
  EXPECT_EQ(copy_, after_cut_);
}

// Each range is then read by itself.
TEST_P(KeyCopies, StayExactIfAHostHasJustRefusedAPoll) {
  begin_with_two_ranges({.name = "copy"});
  merge_and_cut("x");
  catch_up_after_refusals(automatic_id(2), 1);
  EXPECT_EQ(copy_, after_cut_);
}

TEST_P(KeyCopies, StayExactIfOneParentOfAMergeIsRefusedForAWhile) {
  begin_with_two_ranges({.name = "copy"});
  merge_and_cut("x");
  catch_up_after_refusals(automatic_id(2), 200);
  EXPECT_EQ(copy_, after_cut_);
}

TEST_P(KeyCopies, StayExactIfTheHostsRefuseTheClientAtAMerge) {
  begin_with_two_ranges({.name = "copy"});
  merge_and_cut("x");
  catch_up_with_odd_answer({}, [](const client::Request&, Duration, Completion<client::Answer> done) {
    done(fail(ErrorCode::invalid, "no server accepts this client"));
  });
  EXPECT_EQ(copy_, after_cut_);
}

// The range from t on is merged with one that a merge has made, or the other way round.
TEST_P(KeyCopies, StayExactThroughTwoMergesInARowWithARestartAfterEveryOtherBatch) {
  begin_with_two_ranges({.name = "copy"});
  ASSERT_TRUE(split(automatic_id(2), {.child = automatic_id(3), .key = "t"}));
  catch_up({.name = "copy"});
  for (int count = 0; count < 20; ++count)
    write("q", std::string(100, 'v'));
  for (const std::string first : {"h", "p", "t"})
    cut(first, "z");
  ASSERT_TRUE(poll_until([this] { return list(1).in_cluster == 2; }, 10min));
  for (const std::string key : {"j", "k", "q", "u", "y"})
    write(key, "2");
  cut("k", "v");
  catch_up({.name = "copy"}, 2);
  EXPECT_EQ(copy_, after_cut_);
  EXPECT_EQ(stored_.size(), 1u);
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

TEST_P(KeyCopies, ThatLoadNoStateGoOnWithTheOtherKeysIfOneParentOfAMergeIsGone) {
  begin_with_two_ranges({.name = "copy"});
  merge_and_cut("x");
  ASSERT_TRUE(remove(automatic_id(2)));
  KeyConsumer consumer = follow({"h", ""}, {.name = "copy"});
  EXPECT_TRUE(poll_until([&] { return take(consumer).has_value() && got_.contains("j"); }));
  EXPECT_EQ(take_all(consumer), "not_found");
}

// The new range has lower indexes than the merge, but does not lead to it.
TEST_P(KeyCopies, DoNotWaitAtAMergeForARangeThatWasCreatedLater) {
  begin_with_two_ranges({.name = "copy"});
  merge_and_cut("x");
  ASSERT_TRUE(split(list(1).groups.back().info.id, {.child = 2, .key = "p"}));
  ASSERT_TRUE(remove(2));
  ASSERT_TRUE(create(new_range(3, {"p"})));
  ASSERT_TRUE(remove(automatic_id(2)));
  catch_up({.loads_state = true, .name = "copy"});
  EXPECT_EQ(copy_, (Values{{"j", "2"}}));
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
