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

class RecipeStateAtLevelFour : public RecipeState {
 protected:
  RecipeStateAtLevelFour() { state_.follow_level(4); }

  std::uint64_t change(std::string map, std::size_t bytes = 1) {
    return execute({Operation::put_item, std::move(map), "k", std::string(bytes, 'v')}).outcome.number;
  }
  void flood(const std::string& map) {
    for (int count = 0; count < 70; ++count)
      change(map, RecipeBounds::value_bytes);
  }
  Answer changes(std::string map, std::uint64_t after) {
    return state_.answer({.operation = Operation::get_changes, .name = std::move(map), .token = after});
  }
  // Returns the number of jobs that fit.
  int fill(std::string queue) {
    const Request job{Operation::put_job, std::move(queue), "", std::string(RecipeBounds::value_bytes, 'j')};
    int jobs = 0;
    while (execute(job).outcome.status == Status::done)
      ++jobs;
    return jobs;
  }
  // Fires the timer until no deadline is left, and returns how often.
  int run_out(Milliseconds lateness = {}) {
    int timers = 0;
    for (; timers < 1000 && state_.next_deadline() != never; ++timers)
      state_.expire(Index(++index_), now_ = std::max(now_, state_.next_deadline()) + lateness);
    return timers;
  }
};

TEST_F(RecipeStateAtLevelFour, AFullQueueLeavesSpaceForAllOtherObjects) {
  EXPECT_EQ(fill("first"), 511);
  EXPECT_EQ(fill("second"), 64);
  EXPECT_EQ(put("k", RecipeBounds::value_bytes), Status::done);
  EXPECT_EQ(execute(add(1)).outcome.status, Status::done);
}

TEST_F(RecipeStateAtLevelFour, BusyMapsPushOutOnlyTheirOwnChanges) {
  const std::uint64_t start = change("quiet");
  const std::uint64_t unread = change("quiet");
  for (const char* map : {"a", "b", "c"})
    flood(map);
  const std::uint64_t latest = change("quiet");
  const Answer page = changes("quiet", start);
  ASSERT_EQ(page.items.size(), 2u);
  EXPECT_EQ(std::pair(page.items[0].version, page.items[1].version), std::pair(unread, latest));
  EXPECT_EQ(changes("unused", start).outcome.status, Status::done);
  EXPECT_EQ(changes("c", start).outcome.status, Status::compacted);
  std::vector<std::byte> saved;
  state_.save(saved);
  EXPECT_LT(saved.size(), 2 * RecipeBounds::change_bytes + (1u << 20));
}

TEST_F(RecipeStateAtLevelFour, AWatcherIsToldOfARestoreOrAForgottenMapHoweverLongAgo) {
  const std::uint64_t kept = change("quiet");
  index_ += 1'000'000;
  change("quiet");
  flood("busy");
  EXPECT_EQ(changes("quiet", kept).items.size(), 1u);
  EXPECT_EQ(changes("quiet", kept + 1).outcome.status, Status::compacted);
  for (std::size_t map = 0; map < OlderChanges::max_maps; ++map)
    change(std::to_string(map));
  flood("busy");
  EXPECT_EQ(changes("quiet", kept).outcome.status, Status::compacted);
}

TEST_F(RecipeStateAtLevelFour, ALongLeaseEndsOnTimeWithFewChecks) {
  const WallTime start = now_;
  put("k", 1, std::chrono::years(1));
  EXPECT_LT(run_out(), 140);
  EXPECT_EQ(now_, start + std::chrono::years(1));
}

TEST_F(RecipeStateAtLevelFour, ALeaseEndsAlthoughEveryCheckIsLate) {
  put("k", 1, Milliseconds(5000));
  EXPECT_LT(run_out(Milliseconds(2000)), 40);
}

TEST_F(RecipeStateAtLevelFour, AnOutageGetsItsWholeGraceHoweverSoonItFollowsAnother) {
  for (Milliseconds between{}; between < LeaseClock::grace; between += Milliseconds(100)) {
    put("k", 1, Milliseconds(500));
    state_.expire(Index(++index_), now_ += Milliseconds(1000));
    for (const WallTime end = now_ + between; now_ < end;)
      state_.expire(Index(++index_), now_ += Milliseconds(100));
    const WallTime back = now_ += std::chrono::minutes(1);
    run_out();
    ASSERT_EQ(now_, back + LeaseClock::grace) << between.count();
  }
}

TEST_F(RecipeStateAtLevelFour, ARepetitionRestartsOnlyTheLeaseThatItsCommandGave) {
  constexpr Milliseconds lease{8000};
  const auto time_left_after = [&](const Request& repetition) {
    const WallTime repeated = now_ += Milliseconds(200);
    execute(repetition);
    run_out();
    return (now_ - repeated).count();
  };
  const Request item = sent({.operation = Operation::put_item, .name = "m", .key = "k", .time = lease});
  execute(item);
  EXPECT_EQ(time_left_after(item), 8000);
  EXPECT_EQ(time_left_after(item), 0);
  put("k", 1, Milliseconds(1000));
  EXPECT_EQ(time_left_after(item), 800);

  execute({Operation::put_job, "q"});
  const Request take = sent({.operation = Operation::take_job, .name = "q", .time = lease});
  const Outcome job = execute(take).outcome;
  EXPECT_EQ(time_left_after(take), 8000);
  EXPECT_EQ(time_left_after(take), 0);
  const Request extension = sent({Operation::extend_job, "q", "", "", job.number, job.token, 2 * lease});
  execute(extension);
  EXPECT_EQ(time_left_after(extension), 16'000);
  execute(sent(extension));
  EXPECT_EQ(time_left_after(take), 15'800);
}

TEST_F(RecipeStateAtLevelFour, CommandsThatALeaderCannotCommitDoNotUseUpALease) {
  put("k", 1, Milliseconds(2000));
  const Index last_applied(index_);
  for (int count = 0; count < 100; ++count) {
    now_ += Milliseconds(100);
    Request stalled = sent(add(1));
    stalled.sent_after = last_applied;
    execute(stalled);
  }
  EXPECT_EQ(state_.answer({Operation::get_item, "m", "k"}).items.size(), 1u);
}

TEST_F(RecipeStateAtLevelFour, ALeaseOutlastsAJumpOfTheLogTimeAndItsRepair) {
  const WallTime right = now_;
  acquire(1);
  now_ += std::chrono::years(10);
  EXPECT_EQ(state_.answer({Operation::get_holder, "l"}).due, right + Milliseconds(9000));
  execute(add(1));
  now_ = right;
  execute(add(1));
  run_out();
  EXPECT_EQ(now_, right + Milliseconds(9000) * 7 / 8);
}

TEST_F(RecipeState, ASnapshotInPiecesShowsNoLaterCommand) {
  const auto change = [&](int number) {
    const std::string name = std::to_string(number % 3);
    const std::string key = std::to_string(number * 7 % 200);
    const std::string value(3000, static_cast<char>(number));
    execute({.operation = Operation::put_item, .name = name, .key = key, .value = value});
    execute({.operation = Operation::erase_item, .name = name, .key = std::to_string(number % 50)});
    execute({.operation = Operation::put_job, .name = name, .value = value});
    execute({.operation = Operation::add_count, .name = key, .subject = 1});
    const Outcome job = execute({.operation = Operation::take_job, .name = "1", .time = Milliseconds(9000)}).outcome;
    execute({.operation = Operation::acknowledge, .name = name, .subject = job.number, .token = job.token});
  };
  int changes = 0;
  while (changes < 300)
    change(changes++);
  std::vector<std::byte> expected;
  state_.save(expected);

  Draft draft;
  EXPECT_EQ(state_.save(draft), expected.size());
  std::string bytes;
  int pieces = 0;
  for (; !draft.empty(); ++pieces) {
    if (pieces == 3) now_ -= Milliseconds(500);  // which rebuilds the queues
    for (int count = 0; count < 20; ++count)
      change(changes++);
    bytes += draft.take_piece().bytes;
  }
  EXPECT_GE(pieces, 6);
  EXPECT_TRUE(bytes == as_text(expected));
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
