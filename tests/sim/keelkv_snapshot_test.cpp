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
    command.version = machine_.machine_version();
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

// The changes of a list that `some_write` lacks. The pushes give LREM and LINSERT something to find.
void add_list_calls(Random& random, std::vector<std::string>& eval) {
  const std::string key = "l" + std::to_string(random.below(3));
  const auto position = [&] { return std::to_string(static_cast<int>(random.below(7)) - 3); };
  add_call(eval, {"lpush", key, "a", "b", "a"});
  add_call(eval, {"rpush", key, "a", "a", "c"});
  add_call(eval, {"lset", key, position(), "a"});
  add_call(eval, {"linsert", key, "after", "b", "a"});
  add_call(eval, {"lrem", key, position(), "a"});
  add_call(eval, {"ltrim", key, position(), position()});
}

// Random writes in a script that never ends.
std::string stopped_script(Random& random, const std::string& name) {
  std::vector<std::string> eval = {"evalsha", name, "0"};
  for (std::uint64_t left = random.below(25); left > 0; --left) {
    if (random.chance(0.1)) add_call(eval, some_select(random));
    add_call(eval, random.chance(0.1) ? some_large_write(random) : some_write(random));
  }
  if (random.chance(0.1)) add_call(eval, {"setbit", "s1", std::to_string(random.below(99'999)), "1"});
  if (random.chance(0.2))
    add_call(eval, {"bitfield", "s2", "set", "i64", std::to_string(random.below(300)), "-2", "incrby", "u4", "7", "1"});
  if (random.chance(0.5)) add_list_calls(random, eval);
  if (random.chance(0.05)) add_call(eval, {"flushall"});
  std::string entry = entry_of(eval);
  prepend_script_terms({.max_steps = random.between(200, 100'000), .max_heap_bytes = 1u << 20}, entry);
  return entry;
}

// A machine that gets stopped scripts stays equal to one that gets empty entries instead, down to the order of its keys
// and elements. A snapshot that is being read meanwhile, and so observes the same values, is not disturbed.
TEST_P(KvSnapshots, ShowNoTraceOfStoppedScripts) {
  Random random(GetParam());
  LoggedMachine with;
  LoggedMachine without;
  WallTime now{std::chrono::milliseconds(1'000'000)};
  const auto apply_to_both = [&](const std::string& entry) {
    ASSERT_EQ(with.apply({entry, now}), without.apply({entry, now}));
  };
  const std::string script = std::string(calling_script) + "local _ = ('x'):rep(2^30)";
  apply_to_both(entry_of({"script", "load", script}));
  for (int i = 0; i < 300; ++i)
    apply_to_both(entry_of(random.chance(0.05) ? some_large_write(random) : some_write(random)));

  const SnapshotBytes expected = snapshot_of(*with);
  auto source = with->snapshot().value();
  SnapshotBytes bytes;
  std::string nothing;
  encode_time(nothing);
  while (read_some(*source, 1 + expected.size() / 20, bytes)) {
    now += std::chrono::milliseconds(random.below(200));
    apply_to_both(entry_of(some_write(random)));
    const Reply reply = with.apply({stopped_script(random, std::string(sha1_of(script).text())), now});
    ASSERT_TRUE(reply.starts_with("-ERR the script was stopped")) << reply;
    without.apply({nothing, now});
    ASSERT_EQ(with->store().hash(), without->store().hash());
    ASSERT_EQ(with->store().memory(), without->store().memory());
  }
  EXPECT_TRUE(bytes == expected);
  source.reset();
  EXPECT_TRUE(snapshot_of(*with) == snapshot_of(*without));
}
INSTANTIATE_TEST_SUITE_P(Seeds, KvSnapshots, testing::Range<std::uint64_t>(0, keel::seed_count(20)));

}  // namespace
}  // namespace keelkv
