// The replicated state of the recipes alone: its limits, its memory of commands, and its bytes.
#include "recipes/state/state.hpp"

#include <gtest/gtest.h>

#include "core/base/byte_text.hpp"
#include "golden_data.hpp"

namespace keel::recipes {
namespace {

class RecipeState : public testing::Test {
 protected:
  Answer execute(Request command) {
    if (command.id == CommandId()) command = sent(std::move(command));
    return state_.execute(command, Index(++index_), now_);
  }
  Request sent(Request command) {
    command.id = {1, ++number_};
    command.sent_after = Index(index_);
    return command;
  }
  Status put(std::string key, std::size_t bytes, Milliseconds ttl = {}) {
    return execute({.operation = Operation::put_item,
                    .name = "m",
                    .key = std::move(key),
                    .value = std::string(bytes, 'v'),
                    .time = ttl})
        .outcome.status;
  }
  Status acquire(std::uint64_t claim) {
    return execute({.operation = Operation::acquire,
                    .name = "l",
                    .subject = claim,
                    .time = Milliseconds(9000),
                    .waits = true})
        .outcome.status;
  }
  static Request add(std::int64_t amount) {
    return {.operation = Operation::add_count, .name = "n", .subject = static_cast<std::uint64_t>(amount)};
  }

  State state_;
  std::uint64_t index_ = 0;
  std::uint64_t number_ = 0;
  WallTime now_{Milliseconds(1000)};
};

TEST_F(RecipeState, WhenFullRefusesOnlyWhatGrowsAndStillGrantsLocks) {
  std::uint64_t items = 0;
  while (put(std::to_string(items), RecipeBounds::value_bytes) == Status::done)
    ++items;
  EXPECT_EQ(items, RecipeBounds::state_bytes / RecipeBounds::value_bytes - 1);
  const Request job{.operation = Operation::put_job, .name = "q", .value = std::string(RecipeBounds::value_bytes, 'j')};
  EXPECT_EQ(execute(job).outcome.status, Status::full);
  EXPECT_EQ(put("0", RecipeBounds::value_bytes), Status::done);
  EXPECT_EQ(acquire(1), Status::done);
  EXPECT_EQ(execute({Operation::erase_item, "m", "1"}).outcome.status, Status::done);
  EXPECT_EQ(execute(job).outcome.status, Status::done);
}

TEST_F(RecipeState, BoundsTheLineOfALockAndTheValueOfACounter) {
  EXPECT_EQ(acquire(5000), Status::done);
  for (std::uint64_t claim = 1; claim <= RecipeBounds::waiters_per_lock; ++claim)
    ASSERT_EQ(acquire(claim), Status::waiting);
  EXPECT_EQ(acquire(5001), Status::full);
  EXPECT_EQ(acquire(1), Status::waiting);
  EXPECT_EQ(execute(add(INT64_MAX)).outcome.status, Status::done);
  EXPECT_EQ(execute(add(1)).outcome.status, Status::overflow);
  EXPECT_EQ(execute(add(-INT64_MAX)).outcome.number, 0u);
}

TEST_F(RecipeState, ALateCopyOfACommandThatWasDeclinedChangesNothing) {
  const Request swap =
      sent({.operation = Operation::put_item, .name = "m", .key = "k", .value = "late", .if_value = "v"});
  EXPECT_EQ(execute(swap).outcome.status, Status::declined);
  put("k", 1);
  EXPECT_EQ(execute(swap).outcome.status, Status::declined);
}

TEST_F(RecipeState, ACopyOfACommandThatItHasForgottenIsNotApplied) {
  const Request first = sent(add(1));
  for (std::size_t count = 0; count <= Outcomes::max_kept; ++count)
    execute(count == 0 ? first : add(0));
  EXPECT_EQ(execute(first).outcome.status, Status::forgotten);
  EXPECT_EQ(execute(add(1)).outcome.number, 2u);
}

TEST_F(RecipeState, ListsAndChangesComeInPagesAndExpiriesInSteps) {
  for (int key = 1000; key < 2500; ++key)
    put(std::to_string(key), 1, Milliseconds(5));
  const Answer page = state_.answer({Operation::list_items, "m"});
  EXPECT_TRUE(page.has_more && page.items.size() == 1000 && page.outcome.token == 1500);
  EXPECT_EQ(state_.answer({Operation::list_items, "m", "2", page.items.back().key + '\0'}).items.size(), 500u);
  const Answer changes = state_.answer({Operation::get_changes, "m"});
  EXPECT_EQ(state_.answer({.operation = Operation::get_changes, .name = "m", .token = changes.outcome.number})
                .items.at(0)
                .key,
            "2000");
  state_.expire(Index(++index_), now_ + Milliseconds(5));
  EXPECT_EQ(state_.answer({Operation::list_items, "m"}).outcome.token, 1500u - deadlines_per_step);
}

// The indexes jump in a restore, so the state has revisions before and after the ones that were lost.
TEST_F(RecipeState, ARevisionThatARestoreHasLostCountsAsCompacted) {
  put("kept", 1);
  const std::uint64_t lost = index_ + 1;
  index_ += 1'000'000;
  put("new", 1);
  EXPECT_EQ(state_.answer({.operation = Operation::get_changes, .name = "m", .token = lost}).outcome.status,
            Status::compacted);
}

TEST_F(RecipeState, DeadlinesGoBackWithTheLogTime) {
  const WallTime right = std::exchange(now_, now_ + std::chrono::years(10));
  put("brief", 1, Milliseconds(9000));
  acquire(1);
  execute({.operation = Operation::put_job, .name = "q", .value = "first"});
  execute({.operation = Operation::put_job, .name = "q", .time = Milliseconds(9000)});
  std::vector<std::byte> saved;
  state_.save(saved);
  state_ = State::load(saved).value();

  now_ = right;
  execute({.operation = Operation::put_job, .name = "q", .value = "second"});
  EXPECT_EQ(state_.next_deadline(), right + Milliseconds(9000));
  now_ += Milliseconds(9000);
  EXPECT_EQ(acquire(2), Status::done);
  EXPECT_TRUE(state_.answer({Operation::get_item, "m", "brief"}).items.empty());
  EXPECT_EQ(state_.answer({Operation::get_size, "q"}).ready, 3u);
  EXPECT_EQ(execute({.operation = Operation::take_job, .name = "q", .time = shortest_lease}).items.at(0).value,
            "first");
}

// The file has commands, each followed by its reply, and then the state after them, without the time at its end.
TEST_F(RecipeState, KeepsTheBytesOfItsFirstRelease) {
  const std::string golden = test::whole_file(KEEL_SOURCE_DIR "/tests/golden/recipes/commands-and-state");
  ByteReader in(as_bytes(golden));
  read_each(in, [&] {
    std::string command;
    std::string reply;
    read(in, command, reply);
    now_ += Milliseconds(100);
    EXPECT_EQ(encode(execute(decode_request(command).value())), reply);
  });
  EXPECT_GE(index_, 11u);
  const ByteView saved = in.bytes(in.left());
  const State loaded = State::load(saved).value();
  for (const State* each : {&std::as_const(state_), &loaded}) {
    std::vector<std::byte> bytes;
    each->save(bytes);
    EXPECT_EQ(as_text(bytes), as_text(saved));
    EXPECT_EQ(each->digest(), state_.digest());
  }
}

}  // namespace
}  // namespace keel::recipes
