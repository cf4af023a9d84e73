// Wherever the breaks of a script fall, and whatever happens during them, its results are the same.
#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "keelkv_machine.hpp"
#include "seeds.hpp"
#include "snapshot_bytes.hpp"

namespace keelkv {
namespace {

// A machine on an executor whose clock jumps at random. Timers fire in their turn, whatever their time.
class PausingMachine final : private Executor {
 public:
  // Without a seed it takes no breaks.
  explicit PausingMachine(std::optional<std::uint64_t> seed = {}) : random_(seed.value_or(0)) {
    if (seed) machine_.enable_yielding(*this);
  }

  void begin(std::vector<std::string> entries, std::uint32_t version = first_version_with_long_scripts) {
    entries_ = std::move(entries);
    commands_.clear();
    for (const std::string& entry : entries_) {
      commands_.push_back({.index = ++last_,
                           .term = Term(1),
                           .kind = EntryKind::command,
                           .bytes = std::as_bytes(std::span(entry)),
                           .envelope = {.wall_time = WallTime(std::chrono::milliseconds(100 * last_.value()))},
                           .context = target_,
                           .version = version});
    }
    machine_.apply(commands_, last_, [this](Result<Replies> replies) { replies_ = std::move(replies).value(); });
  }
  // False if there was no task.
  bool run_task() {
    if (tasks_.empty()) return false;
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    task();
    return true;
  }
  const Replies& finish() {
    while (run_task()) {
    }
    return replies_;
  }
  const Replies& apply(std::vector<std::string> entries, std::uint32_t version = first_version_with_long_scripts) {
    begin(std::move(entries), version);
    return finish();
  }
  KvMachine& operator*() { return machine_; }
  KvMachine* operator->() { return &machine_; }

 private:
  void post(Task task) override { tasks_.push_back(std::move(task)); }
  TimerId at(Instant, Task task) override { return post(std::move(task)), TimerId(1); }
  void cancel(TimerId) override {}
  [[nodiscard]] Instant now() const override { return now_ += std::chrono::milliseconds(random_.below(12)); }
  [[nodiscard]] WallTime wall_now() const override { return {}; }

  mutable Random random_;
  mutable Instant now_;
  std::deque<Task> tasks_;
  KvMachine machine_;
  // Destroyed before the machine, as a node's entries are.
  std::vector<std::string> entries_;
  std::vector<Command> commands_;
  Index last_;
  Replies replies_;
  std::shared_ptr<ReplyTarget> target_ = std::make_shared<ReplyTarget>(
      RespVersion::resp3, 1u << 30, std::make_shared<ReplyBudget>(ReplyBudget{.limit = 1u << 30, .used = 0}));
};

std::string script_entry(std::string script, const ScriptTerms& terms = {}, std::uint64_t max_memory = 0) {
  std::string entry = entry_of({"eval", std::move(script), "0"}, max_memory);
  prepend_script_terms(terms, entry);
  return entry;
}

// Has breaks between commands, inside them, and while it is undone.
std::string some_long_script(Random& random) {
  static const std::vector<std::string> parts = {
      "for i = 1, 300 do redis.call('zadd', 'large', math.random(), math.random(2000)) end ",
      "redis.call('zremrangebyscore', 'large', 0, math.random()) ",
      "for i = 1, 300 do redis.call('set', 'k' .. math.random(500), i) end ",
      "for i = 1, 300 do redis.call('del', 'k' .. math.random(500)) end ",
      "local t = {} for i = 1, 500 do t[{}] = i end redis.call('append', 'order', select(2, next(t))) ",
      "for i = 1, 200 do pcall(function() for j = 1, 50 do end error(('x'):rep(2000 + i)) end) end ",
  };
  std::string script;
  for (int i = 0; i < 3; ++i)
    script += random.pick(parts);
  return script_entry(script + "return redis.call('zcard', 'large')", {.max_steps = random.between(20'000, 150'000)});
}

class KvScriptBreaks : public testing::TestWithParam<std::uint64_t> {};

// The two machines with breaks take turns, so each finds the other's state in Lua's heap.
TEST_P(KvScriptBreaks, ChangeNeitherResultsNorSnapshots) {
  Random random(GetParam());
  PausingMachine plain;
  PausingMachine one(2 * GetParam());
  PausingMachine other(2 * GetParam() + 1);
  const std::string fill = script_entry("for i = 1, 1500 do redis.call('zadd', 'large', math.random(), i) end");
  for (PausingMachine* const machine : {&plain, &one, &other})
    machine->apply({fill});
  for (int round = 0; round < 4; ++round) {
    const SnapshotBytes expected = snapshot_of(*plain);
    const auto source = one->snapshot().value();
    SnapshotBytes bytes;
    bool is_reading = false;
    const auto read_piece = [&] {
      if (std::exchange(is_reading, true)) return;
      source->read(1 + random.below(1000), [&](Result<std::vector<std::byte>> piece) {
        bytes.insert(bytes.end(), piece->begin(), piece->end());
        is_reading = false;
      });
    };
    std::vector<std::string> batch(20);
    std::ranges::generate(batch, [&] { return random.chance(0.15) ? some_long_script(random) : some_entry(random); });
    one.begin(batch);
    other.begin(batch);
    for (; one.run_task(); other.run_task())
      read_piece();
    const Replies& replies = plain.apply(batch);
    ASSERT_EQ(one.finish(), replies);
    ASSERT_EQ(other.finish(), replies);
    while (read_some(*source, 1u << 16, bytes)) {
    }
    ASSERT_TRUE(bytes == expected);
  }
  EXPECT_TRUE(snapshot_of(*one) == snapshot_of(*plain));
  EXPECT_TRUE(snapshot_of(*other) == snapshot_of(*plain));
}
INSTANTIATE_TEST_SUITE_P(Seeds, KvScriptBreaks, testing::Range<std::uint64_t>(0, keel::seed_count(3)));

std::string members_script() { return script_entry("for i = 1, 3000 do redis.call('zadd', 'z', i, i) end"); }

TEST(KvScriptBreak, IsTakenInsideALongCommandWhereASnapshotWaits) {
  PausingMachine machine(1);
  machine.apply({members_script()});
  const auto source = machine->snapshot().value();
  machine.begin({script_entry("return redis.call('zremrangebyscore', 'z', 0, 'inf')")});
  while (!machine->is_inside_script())
    ASSERT_TRUE(machine.run_task());
  bool has_read = false;
  source->read(100, [&](const Result<std::vector<std::byte>>&) { has_read = true; });
  EXPECT_FALSE(has_read);
  EXPECT_THAT(machine.finish(), testing::ElementsAre(":3000\r\n"));
  EXPECT_TRUE(has_read);
}

TEST(KvScriptBreak, MayEndWithTheMachine) {
  const std::string script = script_entry(
      "redis.call('zremrangebyscore', 'z', 0, 2000) pcall(function() while true do end end)", {.max_steps = 40'000});
  for (int tasks = 0; tasks < 24; tasks += 4) {  // in the command, in Lua, and while undoing
    PausingMachine machine(1);
    machine.apply({members_script()});
    machine.begin({script});
    for (int i = 0; i < tasks; ++i)
      machine.run_task();
  }
  EXPECT_THAT(PausingMachine().apply({script_entry("return #{1}")}), testing::ElementsAre(":1\r\n"));
}

TEST(KvScriptBreak, MayComeAtTheDeepestNesting) {
  const std::string script =
      script_entry("local function f() for i = 1, 100 do end return (('x'):gsub('.', f)) end return f()");
  EXPECT_THAT(PausingMachine(1).apply({script}), testing::ElementsAre(testing::HasSubstr("stack overflow")));
}

// What version 4 adds, because its scripts may have many more steps.
TEST(KvLongScriptRules, BoundWhatCannotTakeABreakAndOnlyFromVersionFourOn) {
  std::string jumps = "local a return a";
  for (int i = 0; i < 12'000; ++i)
    jumps += " or a";
  const std::string entry = script_entry(jumps, {.max_steps = 20'000'000});
  EXPECT_THAT(PausingMachine().apply({entry}), testing::ElementsAre(testing::HasSubstr("too many conditions")));
  EXPECT_THAT(PausingMachine().apply({entry}, 3), testing::ElementsAre("_\r\n"));
}

// The first eight writes leave less than 10,000 of the 64 MiB.
TEST(KvLongScriptRules, CountWritesThatAddNothing) {
  const std::string entry = script_entry(
      "local s = ('x'):rep(2^23 - 1000) for i = 1, 8 do redis.call('del', s) end "
      "for i = 1, 100 do redis.call('del', 'k') end",
      {}, 1u << 20);
  EXPECT_THAT(PausingMachine().apply({entry}), testing::ElementsAre(testing::HasSubstr("it writes more than")));
  EXPECT_THAT(PausingMachine().apply({entry}, 3), testing::ElementsAre("_\r\n"));
}

}  // namespace
}  // namespace keelkv
