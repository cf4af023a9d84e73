#pragma once

#include <map>
#include <memory>
#include <stdexcept>
#include <string>
#include <vector>

#include "keel/sim/random.hpp"
#include "keel/sim/register_machine.hpp"
#include "keel/sim/world.hpp"
#include "keelkv/commands/kv_machine.hpp"
#include "keelkv/data/kv_store.hpp"
#include "keelkv/resp/command_bytes.hpp"

namespace keelkv {

using namespace keel::sim;
using keel::sim::Random;  // not keel::Random

// The state's hash at each index, from the first node to reach it.
using HashBook = std::map<Index, std::uint64_t>;

// Runs keelkv's state machine twice: once with a caller waiting for every reply, so that replies can be compared, and
// once without. Both must have the same hash, which must equal that of all other nodes at the same index.
class SimKvMachine final : public StateMachine, public Digestible {
 public:
  explicit SimKvMachine(std::shared_ptr<HashBook> book) : book_(std::move(book)) {}

  Index applied() override { return Index(0); }
  [[nodiscard]] std::uint64_t digest() const override { return machine_.store().hash(); }
  [[nodiscard]] const KvMachine& machine() const { return machine_; }

  void apply(std::span<Command> commands, Index up_to, Completion<Replies> done) override {
    Replies replies;
    for (Command& command : commands) {
      command.version = machine_.machine_version();
      command.context = nullptr;
      apply_one(alone_, command);
      command.context = target_;
      replies.push_back(apply_one(machine_, command));
      target_->taken(replies.back().size());
      const auto [known, is_new] = book_->emplace(command.index, digest());
      if (known->second != digest() || alone_.store().hash() != digest()) {
        throw std::runtime_error("another hash at index " + std::to_string(command.index.value()));
      }
    }
    for (KvMachine* const machine : {&machine_, &alone_})
      machine->apply({}, up_to, [](const Result<Replies>&) {});
    done(std::move(replies));
  }

  Result<std::unique_ptr<SnapshotSource>> snapshot() override { return machine_.snapshot(); }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, Completion<void> done) override {
    machine_.restore(std::move(source), index, [this, index, done = std::move(done)](Result<void> restored) mutable {
      if (!restored) return done(std::move(restored));
      alone_.restore(machine_.snapshot().value(), index, std::move(done));
    });
  }

 private:
  static Reply apply_one(KvMachine& machine, Command& command) {
    Reply reply;
    machine.apply({&command, 1}, command.index, [&](Result<Replies> replies) {
      if (!replies) throw std::runtime_error(replies.error().message);
      reply = std::move(replies->front());
    });
    return reply;
  }

  std::shared_ptr<HashBook> book_;
  std::shared_ptr<ReplyTarget> target_ = std::make_shared<ReplyTarget>(
      RespVersion::resp3, 16u << 20, std::make_shared<ReplyBudget>(ReplyBudget{.limit = 16u << 20, .used = 0}));
  KvMachine machine_;
  KvMachine alone_;
};

inline MachineFactory keelkv_machines(std::shared_ptr<HashBook> book = std::make_shared<HashBook>()) {
  return [book = std::move(book)](NodeId) { return std::make_unique<SimKvMachine>(book); };
}

inline std::string entry_of(std::vector<std::string> words, std::uint64_t max_memory = 0, DatabaseNumber database = 0) {
  std::string entry;
  encode_command(std::vector<std::string_view>(words.begin(), words.end()), entry, max_memory, database);
  return entry;
}
inline std::string transaction_of(const std::vector<std::vector<std::string>>& commands,
                                  const std::vector<WatchedKey>& watched, DatabaseNumber database = 0) {
  std::string queued;
  for (const auto& words : commands)
    append_queued(std::vector<std::string_view>(words.begin(), words.end()), queued);
  std::string entry;
  encode_transaction(watched, commands.size(), queued, entry, 0, database);
  return entry;
}

// Mostly 0, so that commands still meet each other's keys.
inline DatabaseNumber some_database(Random& random) {
  if (random.chance(0.8)) return 0;
  return random.chance(0.5) ? 1 : database_count - 1;
}

// A random write that crosses databases, or empties one.
inline std::vector<std::string> some_database_write(Random& random) {
  const std::string type(1, "shlmzx"[random.below(6)]);
  const std::string key = type + std::to_string(random.below(6));
  if (random.chance(0.02)) return {"flushdb"};
  const std::string database = std::to_string(random.chance(0.5) ? 1 : some_database(random));
  if (random.chance(0.5)) return {"move", key, database};
  return {"copy", key, key, "db", database, "replace"};
}

inline std::vector<std::string> some_select(Random& random) {
  return {"select", std::to_string(random.chance(0.05) ? database_count : some_database(random))};
}

// A random write to a stream or its consumer groups.
inline std::vector<std::string> some_stream_write(Random& random) {
  const std::string key = "x" + std::to_string(random.below(2));
  const std::string group = "g" + std::to_string(random.below(2));
  const std::string consumer = "c" + std::to_string(random.below(3));
  switch (random.below(12)) {
    case 0: return {"xgroup", "create", key, group, "0", "mkstream"};
    case 1:
      if (random.chance(0.5)) return {"xgroup", "destroy", key, group};
      return {"xgroup", "setid", key, group, "0"};
    case 2: return {"xgroup", "delconsumer", key, group, consumer};
    case 3: return {"xautoclaim", key, group, consumer, "0", "0", "count", "2"};
    case 4: return {"xtrim", key, "maxlen", std::to_string(random.below(40))};
    case 5:
    case 6: return {"xreadgroup", "group", group, consumer, "count", "2", "streams", key, ">"};
    default: return {"xadd", key, "*", "f", std::string(random.below(random.chance(0.2) ? 20'000 : 9), 'x')};
  }
}

// A random write to one of a few keys, which may have another type.
inline std::vector<std::string> some_write(Random& random) {
  if (random.chance(0.15)) return some_stream_write(random);
  if (random.chance(0.05)) return some_database_write(random);
  const auto number = [&](std::uint64_t below) { return std::to_string(random.below(below)); };
  // One draw per statement: compilers evaluate the operands of + in different orders.
  const auto key = [&](const char* type) {
    const std::string prefix = random.chance(0.05) ? "s" : type;
    return prefix + number(6);
  };
  const auto text = [&] {
    const std::string filler(random.below(random.chance(0.05) ? 9000 : 20), 'x');
    return filler + number(100);
  };
  switch (random.below(29)) {
    case 0: return {"set", key("s"), text(), "px", std::to_string(random.between(1, 3000))};
    case 1: return {"append", key("s"), text()};
    case 2: return {"setrange", key("s"), number(9000), text()};
    case 3: return {"incr", key("n")};
    case 4: return {"del", key("s"), key("h"), key("z")};
    case 5: return {"pexpire", key(random.chance(0.5) ? "l" : "m"), std::to_string(random.between(1, 3000))};
    case 6: return {"rename", key("s"), key("s")};
    case 7: return {"copy", key("m"), key("m"), "replace"};
    case 8: return {"hset", key("h"), "f" + number(9), text(), "f" + number(9), text()};
    case 9: return {"hdel", key("h"), "f" + number(9)};
    case 10: return {"hincrby", key("c"), "f" + number(3), "7"};
    case 11: return {"sadd", key("m"), number(40), number(40), number(40)};
    case 12: return {"spop", key("m"), number(4)};
    case 13: return {"sinterstore", key("m"), key("m"), key("m")};
    case 14: return {"rpush", key("l"), text(), text()};
    case 15: return {"lpop", key("l"), number(4)};
    case 16: return {"linsert", key("l"), "before", "x" + number(9), text()};
    case 17: return {"lmove", key("l"), key("l"), "left", "right"};
    case 18: return {"zadd", key("z"), number(50), "m" + number(20), number(50), "m" + number(20)};
    case 19: return {"zremrangebyscore", key("z"), number(50), number(50)};
    case 20: return {"getex", key("s"), random.chance(0.5) ? "persist" : "px", "900"};
    case 21: return {random.chance(0.02) ? "flushall" : "persist", key("s")};
    case 22: return {"zpopmin", key("z"), "2"};
    case 23: return {random.chance(0.5) ? "zunionstore" : "zinterstore", key("z"), "2", key("z"), key("m")};
    case 24: return {"zrangestore", key("z"), key("z"), number(5), "-1"};
    case 25: return {"sort", key("m"), "by", "n*", "get", "s*", "store", key("l")};
    case 26: return {"bitfield", key("s"), "incrby", "i13", number(200), "77", "set", "u63", number(70'000), "5"};
    case 27: return {"bitop", "xor", key("s"), key("s"), key("s")};
    default: return {"set", key("s"), text()};
  }
}

// Calls the commands in its arguments, each of which follows its number of words.
inline constexpr std::string_view calling_script = R"(
  local replies, i = {}, 1
  while ARGV[i] do
    replies[#replies + 1] = redis.pcall(unpack(ARGV, i + 1, i + ARGV[i]))
    i = i + ARGV[i] + 1
  end
)";

inline void add_call(std::vector<std::string>& eval, const std::vector<std::string>& command) {
  eval.push_back(std::to_string(command.size()));
  eval.insert(eval.end(), command.begin(), command.end());
}

// A command about scripts. The scripts store what would differ between replicas if anything did.
inline std::vector<std::string> some_script(Random& random) {
  static const std::vector<std::string> endings = {
      "return replies",
      "while true do end",
      "redis.call('set', 's1', cjson.encode(replies)) error('after the writes')",
      "redis.call('set', 's2', math.random() .. redis.call('time')[2] .. tostring(redis.call('randomkey')))",
      "redis.setresp(3) redis.call('set', 's3', cmsgpack.pack(redis.pcall('hgetall', 'h1'), redis.pcall('pttl', "
      "'s0')))",
      "local t = {} for i = 1, 9 do t[{}] = i end for k, i in pairs(t) do redis.call('append', 's4', tostring(k) .. i) "
      "end",
      "local t = setmetatable({}, {__mode = 'v'}) for i = 1, 9 do t[i] = {('x'):rep(5e4) .. i} end return #t",
      "local t = {} for i = 1, math.random(20) do t[i] = ('x'):rep(3e4 + i) end",
  };
  const std::string script = std::string(calling_script) + random.pick(endings);
  if (random.chance(0.02)) return {"script", "flush"};
  if (random.chance(0.1)) return {"script", "load", script};
  std::vector<std::string> eval = {"eval", script, "0"};
  if (random.chance(0.5)) eval = {"evalsha", std::string(sha1_of(script).text()), "0"};
  for (std::uint64_t i = random.below(5); i > 0; --i)
    add_call(eval, random.chance(0.1) ? some_select(random) : some_write(random));
  return eval;
}

// Small limits, so that scripts are stopped at all kinds of points.
inline std::string with_some_terms(std::string entry, Random& random) {
  const std::uint64_t steps = random.between(100, random.chance(0.2) ? 50'000 : 5000);
  const std::uint64_t heap_bytes = random.between(20'000, 800'000);
  prepend_script_terms({steps, heap_bytes, "app", random.chance(0.2) ? "~s* %R~h* +@all -append" : ""}, entry);
  return entry;
}

// An entry of any form.
inline std::string some_entry(Random& random) {
  if (random.chance(0.05)) {
    std::string time;
    encode_time(time);
    return time;
  }
  const std::uint64_t max_memory = random.chance(0.3) ? random.between(1, 100'000) : 0;
  const DatabaseNumber database = some_database(random);
  if (random.chance(0.1)) return with_some_terms(entry_of(some_script(random), 3 * max_memory, database), random);
  if (!random.chance(0.2)) return entry_of(some_write(random), max_memory, database);
  std::vector<std::vector<std::string>> commands;
  for (std::uint64_t i = random.below(5); i > 0; --i)
    commands.push_back(random.chance(0.3) ? std::vector<std::string>{"hgetall", "h1"} : some_write(random));
  if (random.chance(0.2)) commands.insert(commands.end(), {some_select(random), some_write(random)});
  const bool has_script = random.chance(0.2);
  if (has_script) commands.insert(commands.end(), {{"randomkey"}, some_script(random), {"incr", "n0"}});
  const Index since(random.below(2000));
  std::vector<WatchedKey> watched;
  if (random.chance(0.5)) watched.push_back({"s1", since, some_database(random)});
  const std::string entry = transaction_of(commands, watched, database);
  return has_script ? with_some_terms(entry, random) : entry;
}

}  // namespace keelkv
