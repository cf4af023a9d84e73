#include "core/wire/arena.hpp"

#include <deque>
#include <thread>
#include <vector>

#include <gtest/gtest.h>

#include "keel/wire/frame.hpp"

namespace keel::wire {
namespace {

std::vector<std::byte> numbered_bytes(std::size_t number, std::size_t size) {
  return std::vector<std::byte>(size, static_cast<std::byte>(number));
}

TEST(Arena, FramingAnEntryLeavesItsNeighboursIntact) {
  std::vector<Entry> entries;
  for (std::size_t size = 0; size < 2 * max_arena_frame; size += 1 + size / 20)
    entries.push_back({Index(size + 1), Term(1), EntryKind::command, copy_command(numbered_bytes(size, size))});
  for (Entry& entry : entries)
    frame(entry, ClusterId(1), GroupId());
  for (const Entry& entry : entries) {
    const Payload copy = copy_frame(entry.payload.frame(), entry.payload.head());
    EXPECT_TRUE(payload_intact(decode_header(copy.frame()).value(), copy.frame()));
    EXPECT_EQ(copy, Payload::copy_of(numbered_bytes(copy.size(), entry.index.value() - 1)));
  }
}

TEST(Arena, ReusesTheMemoryOfEntriesThatAreGone) {
  const std::size_t before = arena_bytes();
  const auto bytes = numbered_bytes(1, 1000);
  std::deque<Payload> cache;
  for (int i = 0; i < 50'000; ++i) {
    cache.push_back(copy_command(bytes));
    if (cache.size() > 1000) cache.pop_front();
  }
  EXPECT_LE(arena_bytes() - before, 2u << 20);
}

TEST(Arena, EntriesOutliveTheirThread) {
  Payload kept;
  std::thread([&kept] { kept = copy_command(numbered_bytes(1, 100)); }).join();
  std::thread([] { (void)copy_command(numbered_bytes(2, 100)); }).join();
  EXPECT_EQ(kept, Payload::copy_of(numbered_bytes(1, 100)));
}

// As when most commands are refused, and only a few stay in the log.
TEST(Arena, IsBoundedIfEachBlockKeepsOneEntry) {
  const auto refused = numbered_bytes(0, 8000);
  std::vector<Payload> kept;
  for (std::size_t i = 0; i < 2 * max_arena_bytes / arena_block_bytes; ++i) {
    kept.push_back(copy_command(numbered_bytes(i, 10)));
    for (int more = 0; more < 8; ++more)
      (void)copy_command(refused);
  }
  EXPECT_EQ(arena_bytes(), max_arena_bytes);
  for (std::size_t i = 0; i < kept.size(); ++i)
    ASSERT_EQ(kept[i], Payload::copy_of(numbered_bytes(i, 10)));
}

}  // namespace
}  // namespace keel::wire
