// Crashes a store with two faces at each of its writes. Log, applied index, state and the table of sessions must agree
// afterwards.
//
//   struct MyBank {                                             // three accounts with 100 each
//     struct Life : StoreLife<MyStore> {};                      // made from a directory
//     static std::string state(Life&);                          // the balances, and the positions of all transfers
//     static void rewrite(const std::filesystem::path&, Life&); // makes the store copy its write-ahead log
//     static MyDisk& disk();                                    // with crash_at, has_crashed and restart
//   };
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "store_life.hpp"
#include "temporary_directory.hpp"

namespace keel::test {

// What is on the disk after the crash, of the writes that were not synced.
// With `end_zeroed` the file has its new size, but only the first half of the new bytes.
enum class Unsynced : std::uint8_t { kept, lost, every_other_kept, end_zeroed };

inline constexpr std::uint64_t crash_commands = 8;

// "FROM TO AMOUNT". Each third one is refused.
inline std::string transfer_text(std::uint64_t index) {
  const std::uint64_t amount = index % 3 == 0 ? 1000 : index;
  return fmt::format("{} {} {}", 1 + index % 3, 1 + (index + 1) % 3, amount);
}
// The first entry opens a session, to which the others belong. The fifth repeats the fourth, so it is not applied.
inline Entry transfer(std::uint64_t index) {
  if (index == 1) return entry_of(Index(1), EntryKind::session, "", {});
  const std::uint64_t number = index == 5 ? 4 : index;
  return entry_of(Index(index), EntryKind::command, transfer_text(number),
                  {.session = 1, .sequence = session_sequence(number, number)});
}

template <class Bank>
struct StoreCrashes {
  struct Life : Bank::Life {
    explicit Life(const std::filesystem::path& directory) : Bank::Life(directory) {
      this->machine = &this->sessions;
      this->format_level = 1;  // where the session that entry 1 opens at time 0 has the id 1
    }
  };
  // What queries find, and a digest of the snapshot, which has the table of sessions.
  static std::string state(Life& life) {
    life.store.use_format_level(newest_format);
    const SnapshotBytes snapshot = life.snapshot().value();
    const std::string_view bytes(reinterpret_cast<const char*>(snapshot.data()), snapshot.size());
    return fmt::format("{} {:x}", Bank::state(life), std::hash<std::string_view>()(bytes));
  }

  // What one life reported before it ended.
  struct Reported {
    Index written;
    Index applied;
  };

  // Each entry is applied in the transaction that adds the next one.
  static Reported live(const std::filesystem::path& directory) {
    Life life(directory);
    Reported reported;
    if (!life.found) return reported;
    for (std::uint64_t i = 1; i <= crash_commands + 1; ++i) {
      if (i > 1) life.apply({transfer(i - 1)});
      WriteBatch batch;
      if (i <= crash_commands) batch.entries = {transfer(i)};
      if (i == 1) batch.hard_state = HardState{Term(1), NodeId(7)};
      if (i == 6) batch.compact_to = conformance::base(Term(1), Index(3));
      life.write(std::move(batch));
      if (!life.wait()) return reported;
      reported = {Index(std::min(i, crash_commands)), life.applied};
      if (i == 4) Bank::rewrite(directory, life);
    }
    return reported;
  }

  // The state after each command, from a life without crashes.
  static std::vector<std::string> expected_states() {
    const TemporaryDirectory directory;
    Life life(directory.path());
    std::vector<std::string> states{state(life)};
    for (std::uint64_t i = 1; i <= crash_commands; ++i) {
      life.run(transfer(i));
      states.push_back(state(life));
    }
    return states;
  }

  static void at_any_write(Unsynced unsynced) {
    const std::vector<std::string> expected = expected_states();
    bool crashed = true;
    for (std::uint64_t operation = 1; crashed; ++operation) {
      SCOPED_TRACE("operation " + std::to_string(operation));
      const TemporaryDirectory directory;
      Bank::disk().crash_at(operation);
      const Reported reported = live(directory.path());
      crashed = Bank::disk().has_crashed();
      Bank::disk().restart(unsynced);

      Life life(directory.path());
      ASSERT_TRUE(life.found) << life.found.error().message;
      const Index last = life.found->last;
      const Index applied = life.machine->applied();
      ASSERT_GE(last, reported.written);
      ASSERT_LE(applied, last);
      ASSERT_GE(applied, life.found->base.position.index);
      ASSERT_TRUE(applied >= reported.applied || unsynced != Unsynced::kept);
      ASSERT_EQ(life.found->hard_state.vote, last > Index(0) ? NodeId(7) : nobody);
      ASSERT_EQ(state(life), expected[applied.value()]) << "applied " << applied.value();

      // The rest brings the state to the same end.
      for (Index next = applied.next(); next <= last; ++next) {
        life.apply({transfer(next.value())});
        ASSERT_TRUE(life.wait()) << life.error->message;
      }
      ASSERT_EQ(state(life), expected[last.value()]);
      ASSERT_TRUE(crashed || last == Index(crash_commands));
      testing::Test::RecordProperty("operations", static_cast<int>(operation));
    }
  }

  // The state is that of before, that of the snapshot, or known to be incomplete.
  static void while_a_snapshot_is_restored(Unsynced unsynced) {
    const std::vector<std::string> expected = expected_states();
    SnapshotBytes snapshot;
    {
      const TemporaryDirectory directory;
      Life life(directory.path());
      for (std::uint64_t i = 1; i <= crash_commands; ++i)
        life.run(transfer(i));
      life.store.use_format_level(newest_format);
      snapshot = life.snapshot().value();
    }
    bool crashed = true;
    for (std::uint64_t operation = 1; crashed; ++operation) {
      SCOPED_TRACE("operation " + std::to_string(operation));
      const TemporaryDirectory directory;
      {
        Life life(directory.path());
        life.run(transfer(1));
        Bank::disk().crash_at(operation);
        WriteBatch reset;
        reset.reset_to = conformance::base(Term(1), Index(crash_commands));
        life.write(std::move(reset));
        if (life.wait()) (void)life.restore(snapshot, Index(crash_commands));
      }
      crashed = Bank::disk().has_crashed();
      Bank::disk().restart(unsynced);

      Life life(directory.path());
      ASSERT_TRUE(life.found) << life.found.error().message;
      const Index applied = life.machine->applied();
      ASSERT_TRUE(crashed || unsynced != Unsynced::kept || applied == Index(crash_commands));
      if (applied > Index(0)) {
        ASSERT_EQ(state(life), expected[applied.value()]);
      }
      ASSERT_TRUE(life.restore(snapshot, Index(crash_commands)));
      ASSERT_EQ(state(life), expected[crash_commands]);
    }
  }
};

}  // namespace keel::test
