// The table of timers, its snapshots and its values, without a node.
#include <algorithm>
#include <map>

#include <gtest/gtest.h>

#include "keel/port/snapshot_source.hpp"
#include "keel/sim/random.hpp"
#include "runtime/machine/timer_format.hpp"
#include "runtime/machine/timer_table.hpp"

namespace keel {
namespace {

WallTime at_ms(std::uint64_t ms) { return WallTime(std::chrono::milliseconds(ms)); }

std::unique_ptr<SnapshotSource> pieces_of(std::string text, std::size_t size) {
  return make_snapshot_source([text = std::move(text), size, at = std::size_t{0}]() mutable {
    return text.substr(std::exchange(at, std::min(at + size, text.size())), size);
  });
}

std::string one_piece(SnapshotSource& source, std::size_t size) {
  std::string text;
  source.read(size, [&](Result<std::vector<std::byte>> piece) {
    text.assign(reinterpret_cast<const char*>(piece.value().data()), piece.value().size());
  });
  return text;
}

std::string whole(SnapshotSource& source) {
  std::string text;
  for (std::string piece; !(piece = one_piece(source, 4096)).empty();)
    text += piece;
  return text;
}

std::string saved_with(const std::shared_ptr<TimerTable>& table, const std::string& state) {
  return whole(*with_timers(table, pieces_of(state, 100)));
}

// The machine's part of the snapshot.
Result<std::string> loaded_into(const std::shared_ptr<TimerTable>& table, std::string snapshot, std::size_t size) {
  Result<std::string> state = fail(ErrorCode::failed, "no answer");
  load_timers(table, pieces_of(std::move(snapshot), size), [&](Result<std::unique_ptr<SnapshotSource>> rest) {
    state = rest ? Result<std::string>(whole(**rest)) : std::unexpected(rest.error());
  });
  return state;
}

void change_at_random(TimerTable& table, sim::Random& random, Index command) {
  const std::string id = std::string("t\0\xff", 3) + std::to_string(random.below(200));
  if (random.chance(0.3)) return (void)table.cancel(command, id);
  const WallTime when = at_ms(random.below(100));
  ASSERT_TRUE(table.schedule(command, id, when, std::string(random.below(40), 'd')));
}

TEST(TimerTable, ListsWhatIsDueInTheOrderOfTimesAndThenOfCommands) {
  TimerTable table(false);
  ASSERT_TRUE(table.schedule(Index(5), "late", at_ms(30), ""));
  ASSERT_TRUE(table.schedule(Index(6), "z", at_ms(20), ""));
  ASSERT_TRUE(table.schedule(Index(7), "a", at_ms(20), ""));
  ASSERT_TRUE(table.schedule(Index(8), "late", at_ms(10), ""));
  ASSERT_TRUE(table.schedule(Index(9), "not yet", at_ms(21), ""));
  std::string order;
  for (const TimerRef& timer : table.due(at_ms(20), 1u << 20))
    order += timer->id + ",";
  EXPECT_EQ(order, "late,z,a,");
  EXPECT_EQ(table.due(at_ms(20), 1).size(), 1u);
  EXPECT_EQ(table.next_time(), at_ms(10));
}

TEST(TimerTable, RefusesWhatIsBeyondItsLimitsAndKeepsTheOldTimer) {
  TimerTable table(false);
  const auto code = [&](const std::string& id, std::size_t bytes) {
    return table.schedule(Index(3), id, at_ms(2), std::string(bytes, 'x')).error().code;
  };
  ASSERT_TRUE(table.schedule(Index(2), "a", at_ms(1), std::string(TimerTable::max_data_bytes, 'x')));
  EXPECT_EQ(code("", 0), ErrorCode::invalid);
  EXPECT_EQ(code(std::string(TimerTable::max_id_bytes + 1, 'i'), 0), ErrorCode::too_large);
  EXPECT_EQ(code("a", TimerTable::max_data_bytes + 1), ErrorCode::too_large);
  EXPECT_EQ(table.next_time(), at_ms(1));
}

TEST(TimerTable, FiresOnlyTheTimerThatTheEntryNamesAndOnlyWhenItIsDue) {
  TimerTable table(false);
  const auto fires = [&](const TimerEntry& named, std::uint64_t time, std::uint32_t level = 3) {
    const auto bytes = encode_timer_entry(named);
    const Envelope envelope{.wall_time = at_ms(time)};
    return table.take({Index(9), Term(1), EntryKind::timer, bytes, envelope, nullptr, 1, level}) != nullptr;
  };
  ASSERT_TRUE(table.schedule(Index(5), "a", at_ms(10), "data"));
  EXPECT_FALSE(fires({4, "a", "data"}, 10));
  EXPECT_FALSE(fires({5, "b", "data"}, 10));
  EXPECT_FALSE(fires({5, "a", "other"}, 10, 2));
  EXPECT_FALSE(fires({5, "a", "data"}, 9));
  EXPECT_TRUE(fires({5, "a", "data"}, 10));
  EXPECT_FALSE(fires({5, "a", "data"}, 10));
  EXPECT_EQ(table.digest(), 0u);
}

TEST(TimerTable, FiresWithItsOwnDataIfAnotherReleaseHasWrittenTheEntry) {
  TimerTable table(false);
  ASSERT_TRUE(table.schedule(Index(5), "a", at_ms(10), "new encoding"));
  const auto bytes = encode_timer_entry({5, "a", "old encoding"});
  Command entry{Index(9), Term(1), EntryKind::timer, bytes, {.wall_time = at_ms(10)}, nullptr};
  ASSERT_TRUE(table.offer(entry));
  ASSERT_TRUE(table.claim(entry));
  EXPECT_EQ(entry.text(), "new encoding");
}

TEST(TimerSnapshot, WithoutTimersIsTheMachinesOwnBytes) {
  const auto table = std::make_shared<TimerTable>(false);
  for (const std::string state : {"", "short", "KEELTIM1 is how this state happens to begin"}) {
    EXPECT_EQ(saved_with(table, state), state);
    ASSERT_TRUE(table->schedule(Index(2), "old", at_ms(1), ""));
    EXPECT_EQ(loaded_into(table, state, 7), state);
    EXPECT_EQ(table->size(), 0u);
  }
}

TEST(TimerSnapshot, GivesAMachineThatReadsOnceAllThatTheSourceHas) {
  std::string got;
  load_timers(std::make_shared<TimerTable>(false), pieces_of(std::string(500, 's'), 500),
              [&](Result<std::unique_ptr<SnapshotSource>> rest) { got = one_piece(*rest.value(), 1000); });
  EXPECT_EQ(got, std::string(500, 's'));
}

TEST(TimerSnapshot, ShowsNoChangeThatIsMadeWhileItIsRead) {
  for (std::uint64_t seed = 1; seed <= 20; ++seed) {
    sim::Random random(seed);
    const auto table = std::make_shared<TimerTable>(true);
    table->will_be_stored();
    Index command(1);
    while (command < Index(300))
      change_at_random(*table, random, ++command);
    table->passed_over().add(Index(17));
    const std::string expected = saved_with(table, "state");
    const std::uint64_t digest = table->digest();

    const auto source = with_timers(table, pieces_of("state", 3));
    std::string read;
    for (std::string piece; !(piece = one_piece(*source, 1 + random.below(60))).empty(); read += piece) {
      change_at_random(*table, random, ++command);
      if (random.chance(0.3)) table->undo_from(command);
      if (seed % 4 == 0 && random.chance(0.02)) table->clear();
    }
    ASSERT_EQ(read, expected) << "seed " << seed;
    EXPECT_EQ(loaded_into(table, read, 1 + random.below(60)), "state");
    EXPECT_EQ(table->digest(), digest);
    EXPECT_TRUE(table->passed_over().contains(Index(17)));
  }
}

TEST(TimerSnapshot, ThatEndsInItsTimersIsRefused) {
  const auto table = std::make_shared<TimerTable>(false);
  ASSERT_TRUE(table->schedule(Index(2), "a", at_ms(1), "data"));
  const std::string all = saved_with(table, "");
  for (std::size_t size = timers_head_size; size < all.size(); ++size)
    EXPECT_EQ(loaded_into(table, all.substr(0, size), 5).error().code, ErrorCode::corrupt) << size;
}

// These bytes are in snapshots for good.
TEST(TimerSnapshot, KeepsItsFormat) {
  const auto table = std::make_shared<TimerTable>(false);
  ASSERT_TRUE(table->schedule(Index(2), "id", at_ms(0x0102), "data"));
  table->passed_over().add(Index(3));
  std::string hex;
  for (const char each : saved_with(table, "S"))
    hex += {"0123456789abcdef"[(each >> 4) & 15], "0123456789abcdef"[each & 15]};
  EXPECT_EQ(hex,
            "4b45454c54494d31"
            "3400000000000000"
            "34c6451de7e84e6a"
            "14000000"
            "0000000000000000"
            "01000000"
            "0300000000000000"
            "0201000000000000"
            "0200000000000000"
            "0200"
            "04000000"
            "6964"
            "64617461"
            "53");
}

TEST(TimerValues, AlwaysAddUpToTheTable) {
  sim::Random random(1);
  TimerTable table(true);
  std::map<std::string, std::string> stored{{"1.0", "of a session"}};
  for (Index command(2); command < Index(600); ++command) {
    table.begin_batch();
    table.will_be_stored();
    change_at_random(table, random, command);
    if (random.chance(0.2)) table.undo_from(command);
    if (random.chance(0.1)) table.passed_over().add(command);
    if (random.chance(0.01)) table.passed_over().forget(Index(command.value() / 2));
    if (random.chance(0.5)) continue;
    DurableMachine::Values changed;
    table.take_changes(changed);
    for (const auto& [name, value] : changed)
      value.empty() ? (void)stored.erase(name) : (void)(stored[name] = value);

    TimerTable loaded(true);
    DurableMachine::Values values(stored.begin(), stored.end());
    ASSERT_TRUE(loaded.take_values(values));
    ASSERT_EQ(values, (DurableMachine::Values{{"1.0", "of a session"}}));
    DurableMachine::Values expected;
    table.add_values(expected);
    values.clear();
    loaded.add_values(values);
    ASSERT_EQ(values, expected);
  }
}

TEST(TimerValues, AreNotPromisedByAMachineThatWouldNotStoreThem) {
  TimerTable table(true);
  table.begin_batch();
  EXPECT_EQ(table.schedule(Index(2), "a", at_ms(1), "").error().code, ErrorCode::unsupported);
}

}  // namespace
}  // namespace keel
