// What the state machine has not got, and how that is remembered.
#include <map>

#include <gtest/gtest.h>

#include "keel/wire/envelope.hpp"
#include "node/consumers/applied_reader.hpp"
#include "runtime/machine/session_table.hpp"

namespace keel {
namespace {

using Judged = Executed::Verdict;

Entry entry_at(std::uint64_t index, EntryKind kind, std::uint64_t session = 0) {
  Entry entry{Index(index), Term(2), kind, {}};
  wire::set_envelope(entry.payload, {.session = session});
  return entry;
}

TEST(ExecutedEntries, AreCommandsAndTimersThatWereNeitherSkippedNorPassedOver) {
  PassedOver commands;
  commands.forget(Index(3));
  commands.add(Index(5));
  PassedOver timers;
  timers.forget(Index(6));
  timers.add(Index(8));
  const std::vector<Index> skipped{Index(10)};
  const Executed executed(&commands, &timers, skipped);
  EXPECT_EQ(executed.judge(entry_at(3, EntryKind::command)), Judged::yes);
  EXPECT_EQ(executed.judge(entry_at(3, EntryKind::command, 7)), Judged::forgotten);
  EXPECT_EQ(executed.judge(entry_at(4, EntryKind::application, 7)), Judged::yes);
  EXPECT_EQ(executed.judge(entry_at(5, EntryKind::command, 7)), Judged::no);
  EXPECT_EQ(executed.judge(entry_at(6, EntryKind::timer)), Judged::forgotten);
  EXPECT_EQ(executed.judge(entry_at(7, EntryKind::timer)), Judged::yes);
  EXPECT_EQ(executed.judge(entry_at(8, EntryKind::timer)), Judged::no);
  EXPECT_EQ(executed.judge(entry_at(10, EntryKind::command)), Judged::no);
  for (const EntryKind kind : {EntryKind::term_start, EntryKind::session, EntryKind::check, EntryKind::hold})
    EXPECT_EQ(executed.judge(entry_at(11, kind)), Judged::no);
  EXPECT_EQ(executed.first_certain(), Index(7));
}

TEST(ExecutedEntries, AreNotKnownBeforeAFullListOfSkippedOnes) {
  std::vector<Index> skipped;
  while (skipped.size() < max_skipped_entries)
    skipped.emplace_back(100 + skipped.size());
  const Executed executed(nullptr, nullptr, skipped);
  EXPECT_EQ(executed.judge(entry_at(99, EntryKind::command)), Judged::forgotten);
  EXPECT_EQ(executed.first_certain(), Index(100));
}

std::vector<std::byte> saved(const SessionTable& table) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  table.save(out);
  return bytes;
}

// There is no such session.
void pass_over(SessionTable& table, std::uint64_t index, std::uint32_t level) {
  Command command{Index(index), Term(2), EntryKind::command, {}, {.session = 7}, nullptr};
  command.format_level = level;
  ASSERT_TRUE(table.answer(command));
}

TEST(PassedOverCommands, LeaveTheBytesOfLevelOneAsTheyAre) {
  SessionTable table({});
  table.note_changes();
  const auto bytes = saved(table);
  const auto values = SessionTable({}).all_values();
  pass_over(table, 5, 1);
  EXPECT_TRUE(table.passed_over().contains(Index(5)));
  EXPECT_EQ(saved(table), bytes);
  EXPECT_EQ(table.take_changes(Index(UINT64_MAX)), values);
}

TEST(PassedOverCommands, AreStoredWithADurableStateUpToTheirCapacity) {
  SessionTable table({});
  table.note_changes();
  std::map<std::string, std::string> stored;
  const std::uint64_t last = PassedOver::capacity + 11;
  for (std::uint64_t index = 10; index <= last; ++index) {
    pass_over(table, index, 2);
    if (index != 20 && index != last) continue;
    for (const auto& [name, value] : table.take_changes(Index(UINT64_MAX)))
      value.empty() ? void(stored.erase(name)) : void(stored[name] = value);
  }
  DurableMachine::Values values(stored.begin(), stored.end());
  SessionTable restarted({});
  ASSERT_TRUE(restarted.load(values));
  restarted.loaded_at(Index(last));
  EXPECT_EQ(restarted.passed_over().forgotten(), Index(11));
  EXPECT_TRUE(restarted.passed_over().contains(Index(12)));
  EXPECT_EQ(saved(restarted), saved(table));
}

}  // namespace
}  // namespace keel
