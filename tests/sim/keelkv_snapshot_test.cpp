// Snapshots of keelkv's state, taken while random commands change it.
#include <algorithm>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "keelkv_machine.hpp"
#include "seeds.hpp"
#include "snapshot_bytes.hpp"

namespace keelkv {
namespace {

struct LogEntry {
  std::string bytes;
  WallTime time;
};

class LoggedMachine {
 public:
  Reply apply(const LogEntry& entry) {
    Command command{.index = ++last_,
                    .term = Term(1),
                    .kind = EntryKind::command,
                    .bytes = std::as_bytes(std::span(entry.bytes)),
                    .envelope = {.wall_time = entry.time},
                    .context = target_};
    Reply reply;
    machine_.apply({&command, 1}, last_, [&](Result<Replies> replies) { reply = std::move(replies.value().front()); });
    target_->taken(reply.size());
    return reply;
  }
  void restore(SnapshotBytes bytes, std::size_t piece, Index index) {
    const auto restored = keel::restore(machine_, std::move(bytes), index, piece);
    EXPECT_TRUE(restored) << restored.error().message;
    last_ = index;
  }
  KvMachine& operator*() { return machine_; }
  KvMachine* operator->() { return &machine_; }
  [[nodiscard]] Index last() const { return last_; }

 private:
  KvMachine machine_;
  Index last_;
  std::shared_ptr<ReplyTarget> target_ = std::make_shared<ReplyTarget>(
      RespVersion::resp3, 16u << 20, std::make_shared<ReplyBudget>(ReplyBudget{.limit = 16u << 20, .used = 0}));
};

// Makes and changes collections that are too large to be copied at once, and many keys.
std::vector<std::string> some_large_write(Random& random) {
  const std::uint64_t kind = random.below(10);
  const auto key = [&](const char* type) { return type + std::to_string(random.below(6)); };
  const auto many = [&](std::vector<std::string> words, const std::string& before, bool pairs) {
    const std::uint64_t first = random.below(3000);
    for (std::uint64_t i = 0; i < 800; ++i) {
      if (pairs) words.push_back(before + std::to_string(random.below(1000)));
      words.push_back(std::to_string(first + i));
    }
    return words;
  };
  switch (kind) {
    case 0: return many({"rpush", key("l")}, "", false);
    case 1: return many({"lpush", key("l")}, "", false);
    case 2: return many({"sadd", key("m")}, "", false);
    case 3: return many({"zadd", key("z")}, "", true);
    case 4: return many({"hset", key("h")}, "f", true);
    case 5: return {"ltrim", key("l"), std::to_string(random.below(30)), "-" + std::to_string(random.between(1, 30))};
    case 6: return {"rename", key(random.chance(0.5) ? "h" : "l"), key(random.chance(0.5) ? "h" : "l")};
    case 7: return {"lrem", key("l"), "1", std::to_string(random.below(3000))};
    case 8: return {"del", "k" + std::to_string(random.below(300)), "k" + std::to_string(random.below(300))};
    default: {
      std::vector<std::string> words{"mset"};
      for (int i = 0; i < 10; ++i) {
        words.push_back("k" + std::to_string(random.below(300)));
        words.push_back(std::to_string(random.below(1000)));
      }
      return words;
    }
  }
}

LogEntry next_entry(Random& random, WallTime& now) {
  now += std::chrono::milliseconds(random.below(random.chance(0.01) ? 3000 : 5));
  return {random.chance(0.3) ? entry_of(some_large_write(random)) : some_entry(random), now};
}

class KvSnapshots : public testing::TestWithParam<std::uint64_t> {};

// However commands and reads of the snapshot alternate, it contains the state at its beginning. A machine restored from
// it continues exactly like the one it was taken from.
TEST_P(KvSnapshots, ContainTheStateAtTheirBeginning) {
  Random random(GetParam());
  LoggedMachine original;
  WallTime now{std::chrono::milliseconds(1'000'000)};
  for (std::uint64_t left = random.below(1500); left > 0; --left)
    original.apply(next_entry(random, now));

  const Index index = original.last();
  const std::uint64_t hash = original->store().hash();
  const SnapshotBytes expected = snapshot_of(*original);
  auto source = original->snapshot().value();
  SnapshotBytes bytes;
  std::vector<LogEntry> since;
  std::vector<Reply> replies;
  const std::uint64_t most = 1 + random.below(expected.size() / (1 + random.below(300)) + 1);
  while (read_some(*source, most, bytes)) {
    for (std::uint64_t left = random.below(4); left > 0; --left) {
      since.push_back(next_entry(random, now));
      replies.push_back(original.apply(since.back()));
    }
  }
  ASSERT_TRUE(bytes == expected);
  source.reset();

  LoggedMachine restored;
  if (random.chance(0.5)) restored.apply({entry_of(some_large_write(random)), now});  // replaced by the snapshot
  restored.restore(std::move(bytes), 1 + random.below(100'000), index);
  EXPECT_EQ(restored->store().hash(), hash);
  EXPECT_EQ(restored->applied_index(), index);
  for (std::size_t i = 0; i < since.size(); ++i)
    ASSERT_EQ(restored.apply(since[i]), replies[i]) << since[i].bytes;
  EXPECT_EQ(restored->store().hash(), original->store().hash());
  EXPECT_EQ(restored->store().memory(), original->store().memory());
  EXPECT_TRUE(snapshot_of(*restored) == snapshot_of(*original));
}
INSTANTIATE_TEST_SUITE_P(Seeds, KvSnapshots, testing::Range<std::uint64_t>(0, keel::seed_count(20)));

}  // namespace
}  // namespace keelkv
