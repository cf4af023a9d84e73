// Hostile scripts: none leaves the sandbox, outlasts its limits, or leaves anything behind.
#include <algorithm>

#include <fmt/format.h>

#include "keelkv/commands/command_table.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/data/sha1.hpp"
#include "keelkv/scripts/lua_heap.hpp"
#include "script_fixture.hpp"

namespace keelkv {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

using ScriptSandbox = ScriptTest;

TEST_F(ScriptSandbox, HasOnlyTheseGlobals) {
  EXPECT_EQ(
      eval("local all = {} for name in pairs(_G) do all[#all + 1] = name end "
           "table.sort(all) return table.concat(all, ' ')"),
      "\"ARGV KEYS _G _VERSION assert bit cjson cmsgpack error getmetatable ipairs math next pairs pcall rawequal "
      "rawget rawset redis select setmetatable string struct table tonumber tostring type unpack xpcall\"");
  EXPECT_EQ(eval("return {string.dump == nil, ('').dump == nil, ('').find == string.find}"), "[1 1 1]");
}

TEST_F(ScriptSandbox, TakesNoBytecode) {
  EXPECT_THAT(eval("\x1bLuaQ"), HasSubstr("unexpected symbol near 'char(27)'"));
  EXPECT_THAT(eval("#!lua\n\x1bLuaQ"), HasSubstr("unexpected symbol near 'char(27)'"));
}

TEST_F(ScriptSandbox, NothingSurvivesACall) {
  const std::string_view script = R"(
    local seen = {rawget(_G, 'left') or 0, ('a'):len(), cjson.encode(1 / 3), redis.call('hgetall', 'h').map or 0}
    rawset(_G, 'left', 1)
    getmetatable('').__index.len = nil
    cjson.encode_number_precision(2)
    redis.setresp(3)
    redis.call = nil
    return seen)";
  for (int call = 0; call < 2; ++call)
    EXPECT_EQ(eval(script), R"([0 1 "0.33333333333333" 0])");
}

TEST_F(ScriptSandbox, RefusesCommandsThatAreNotAboutData) {
  for (const char* const command : {"'multi'", "'config', 'get', '*'", "'eval', '', 0", "'script', 'flush'",
                                    "'keel', 'status'", "'subscribe', 'c'", "'acl', 'whoami'"}) {
    EXPECT_EQ(eval(fmt::format("return redis.pcall({})", command)),
              "-ERR This Redis command is not allowed from script");
  }
  EXPECT_EQ(eval("return redis.call('blpop', 'empty', 0)"), "nil");
}

TEST_F(ScriptSandbox, SurvivesWhatCrashesTheStockLibraries) {
  EXPECT_THAT(eval("return unpack({1}, -2^31, 2^31 - 1)"), HasSubstr("too many results to unpack"));
  EXPECT_EQ(eval("return bit.tohex(65535, -2^31)"), "\"0000FFFF\"");
  EXPECT_THAT(eval("return (('a'):rep(3e5)):find(('a?'):rep(3e5))"), HasSubstr("pattern too complex"));
  EXPECT_THAT(eval("return cjson.decode(('['):rep(1e5))"), HasSubstr("too many nested"));
  EXPECT_THAT(eval("return cmsgpack.unpack(('\\145'):rep(1e5))"), HasSubstr("stack overflow"));
  EXPECT_THAT(eval("return cmsgpack.unpack('\\221\\255\\255\\255\\255')"), HasSubstr("Missing bytes"));
  EXPECT_THAT(eval("return struct.unpack('bc0', '\\255')"), HasSubstr("data string too short"));
  EXPECT_THAT(eval("local function f() return 1 + f() end f()"), HasSubstr("stack overflow"));
  EXPECT_THAT(eval("local function f() ('a'):gsub('a', f) end f()"), HasSubstr("C stack overflow"));
  EXPECT_THAT(eval("return " + std::string(1000, '(')), HasSubstr("too many syntax levels"));
}

// Logs depend on all of this. If it changes, entries of earlier releases do something else when they are replayed.
TEST_F(ScriptSandbox, IsTheSameInEveryProcessAndRelease) {
  EXPECT_EQ(eval(R"(
    local keys, order, base = {}, '', 1.1
    for i = 1, 9 do keys[i % 2 == 0 and {} or function() end] = i end
    for _, i in pairs(keys) do order = order .. i end
    return {order, tostring({}), 0 / 0 .. tostring(-(0 / 0)), ('%.17g %.17g'):format(base ^ 100.5, math.sin(1e22))})"),
            R"(["415739628" "table: 0x00006788" "nannan" "14453.22815520849 -0.85220084976718879"])");
  EXPECT_EQ(machine_->store().memory(), 24842u);

  EXPECT_EQ(steps_for(R"(
    for i = 1, 20 do
      redis.call('hset', 'h', i, cjson.encode({i, ('x'):rep(100 * i):match('x+'), cmsgpack.unpack(cmsgpack.pack(i))}))
    end
    return redis.call('hgetall', 'h'))"),
            18881u);
  EXPECT_EQ(steps_for("if redis.call('get', 'lock') == 'mine' then return redis.call('del', 'lock') end"), 121u);
}

// The C library rounds a few of these the other way, and which ones depends on the processor.
TEST_F(ScriptSandbox, ComputesPowersOfConstantsLikeAllOthers) {
  terms_ = {};
  std::string literals;
  for (int base = 2; base < 62; ++base) {
    for (int hundredths = 10; hundredths < 100; ++hundredths)
      literals += fmt::format("{}^0.{},", base, hundredths);
  }
  EXPECT_EQ(eval("local folded, at, differ = {" + literals + R"(}, 0, 0
    for base = 2, 61 do
      for hundredths = 10, 99 do
        at = at + 1
        if folded[at] ~= math.pow(base, hundredths / 100) then differ = differ + 1 end
      end
    end
    return {at, differ})"),
            "[5400 0]");
}

TEST_F(ScriptSandbox, HasEveryLibraryThatAScriptCanReach) {
  EXPECT_EQ(eval("return _G['cj' .. 'son'].encode({_G['ma' .. 'th'].floor(1.5)})"), R"("[1]")");
  EXPECT_EQ(eval("return table.concat({bit.bor(1, 2), struct.size('i4'), #cmsgpack.pack(1)})"), R"("341")");
}

using ScriptLimits = ScriptTest;

TEST_F(ScriptLimits, CannotBeCaught) {
  for (const char* const body : {"while true do end", "local s = 'x' while true do s = s .. s end"}) {
    for (const char* const guard : {"pcall(f)", "xpcall(f, f)", "xpcall(error, f)", "table.sort({1, 2}, f)"}) {
      const std::string script = fmt::format("local function f() {} end {} return 'caught'", body, guard);
      EXPECT_THAT(eval(script), StartsWith(script_stopped)) << script;
    }
  }
}

// Each of these executes few instructions, and would end well within the budget if only they were counted.
TEST_F(ScriptLimits, CountTheWorkInsideInstructionsAndFunctions) {
  const std::string_view setup = R"(
    local s, digits, list, emptied = ('a'):rep(1e5), ('0'):rep(1e5), {}, {}
    local longer = s .. 'b'
    for i = 1, 2^14 do list[i], emptied[i] = i, i end
    for i = 1, 2^14 do emptied[i] = nil end
    local function repeated(...) for i = 1, 3000 do )";
  const auto script = [&](std::string_view body) {
    return fmt::format("{} {} end end repeated(unpack(list, 1, 7000))", setup, body);
  };
  ASSERT_EQ(eval(script("local _ = #s + #list + s:byte(i) + #s:sub(i, i) + #type(s)")), "nil");
  for (const char* const body : {
           "local _ = s < longer",
           "local _ = s .. 'b'",
           "local _ = digits + 1",
           "for _ = digits, 0 do end",
           "local _ = ...",
           "next(emptied)",
           "list[-i], list[0.5 - i] = 1, 1 list[-i], list[0.5 - i] = nil",
           "local _ = s:sub(1, 500) .. 1e4 + i .. s:sub(1, 1500) emptied[_] = 1",
           "tonumber(digits)",
           "s:upper()",
           "s:sub(1)",
           "s:find('b', 1, true)",
           "s:find('%d')",
           "('a'):rep(30):find(('a*'):rep(30) .. 'b')",
           "('a'):rep(1e5)",
           "table.insert(list, 1, 1)",
           "table.remove(list, 1)",
           "table.maxn(emptied)",
           "table.sort({s, longer})",
           "table.concat({s, 'b'})",
           "unpack(list, 1, 7000)",
           "pcall(error, s)",
           "cjson.encode(emptied)",
           "cjson.decode(digits)",
           "cmsgpack.pack(s)",
           "struct.size(digits:gsub('0', ' '))",
           "redis.sha1hex(s)",
           "redis.call('exists', s)",
       }) {
    EXPECT_EQ(eval(script(fmt::format("do {} end", body))),
              fmt::format("{}it takes more than 1000000 steps (max-script-steps)", script_stopped))
        << body;
  }
}

TEST_F(ScriptLimits, StopLoopsThatHaveOnlySimpleInstructions) {
  for (const char* const script :
       {"while true do end", "repeat local _ = KEYS[1] until ARGV[1]", "for _ in type, 1 do end",
        "for _ = 1, 1e9 do end", "local function f() return f() end f()"}) {
    EXPECT_THAT(eval(script), StartsWith(script_stopped)) << script;
  }
}

TEST_F(ScriptLimits, StopWhatGrowsExponentially) {
  const std::string doubled = "local t = {} for i = 1, 15 do t = {t, t, t, t} end ";
  for (const char* const use : {"return t", "cjson.encode(t)", "cmsgpack.pack(t)"})
    EXPECT_THAT(eval(doubled + use), StartsWith(script_stopped)) << use;
  EXPECT_THAT(eval("local t = {} t[1] = t return t"), HasSubstr("1000 levels"));
  EXPECT_THAT(eval("return ('x'):rep(2^31 - 1)"), HasSubstr("bytes of memory"));
  EXPECT_EQ(eval("return (''):rep(2^31 - 1)"), "\"\"");
}

TEST_F(ScriptLimits, ApplyToCompiling) {
  EXPECT_THAT(eval(std::string(ScriptCache::max_source_bytes + 1, ' ')),
              StartsWith("-ERR the script has 262145 bytes"));
  std::string jumps = "local a return a";
  for (int i = 0; i < 4000; ++i)
    jumps += " or a";
  EXPECT_THAT(eval(jumps), StartsWith(script_stopped));
}

TEST_F(ScriptLimits, CountMemoryThatIsInUseAndNotGarbage) {
  terms_.max_heap_bytes = 1u << 20;
  EXPECT_EQ(eval("for i = 1, 300 do local _ = ('x'):rep(2e4 + i) end return 1"), "1");
  EXPECT_EQ(eval("local t = {} for i = 1, 300 do t[i] = ('x'):rep(2e4 + i) end"),
            fmt::format("{}it needs more than 1048576 bytes of memory", script_stopped));
}

TEST_F(ScriptLimits, AReplyThatIsTooLargeUndoesTheWritesAlsoWhereNoClientWaits) {
  terms_ = {};
  const std::string_view script = "redis.call('set', 'k', 1) local s = ('x'):rep(2^22) return {s, s, s, s, s, s, s, s}";
  EXPECT_THAT(eval(script), HasSubstr("a reply has more than"));
  machine_.nobody_waits();
  eval(script);
  EXPECT_EQ(machine_.run("exists k"), "0");
}

TEST_F(ScriptLimits, RefuseWritesThatASnapshotCouldNotHold) {
  terms_ = {};
  const auto write = [&](std::string_view words) {
    return eval(fmt::format("local s = ('x'):rep(2^23) redis.call('incr', 'n') return redis.pcall({})", words));
  };
  for (const char* const words : {"'set', 'k', s .. 'x'", "'rename', 'n', s .. 'x'", "'xadd', 'k', 1, s, s, s, s"})
    EXPECT_THAT(write(words), StartsWith(fmt::format("{}a write has", script_stopped))) << words;
  EXPECT_EQ(machine_.run("dbsize"), "0");
  EXPECT_EQ(write("'xadd', 'k', 1, s, s, s, ''"), "\"1-0\"");
  Machine copy;
  restore_from(machine_, copy);
  EXPECT_EQ(copy->store().hash(), machine_->store().hash());
}

TEST_F(ScriptLimits, CountOnlyWhatAScanVisits) {
  eval("for i = 1, 5000 do redis.call('set', i, 1) end");
  eval("for i = 1, 5000 do redis.call('hset', 'h', i, 1) end");
  terms_.max_steps = 500'000;
  for (const char* const scan : {"'scan'", "'hscan', 'h'"}) {
    const std::string loop =
        "local at, calls = '0', 0 repeat at = redis.call({}, at, 'match', 'x')[1] calls = calls + 1 until at == '0' "
        "return calls >= 500";
    EXPECT_EQ(eval(fmt::format(fmt::runtime(loop), scan)), "1") << scan;
    EXPECT_THAT(eval(fmt::format(
                    "for i = 1, 200 do redis.call({}, 0, 'count', 1, 'match', 'x', 'COUNT', 2^62 - 2^60) end", scan)),
                StartsWith(script_stopped))
        << scan;
  }
}

TEST_F(ScriptLimits, CountWritesThatAreRefusedForLackOfMemory) {
  eval("for i = 1, 1000 do redis.call('rpush', 'l', i) end");
  machine_.max_memory = 1;
  EXPECT_THAT(eval("return redis.pcall('sort', 'l', 'store', 'd')"), StartsWith("-OOM"));
  EXPECT_THAT(eval("for i = 1, 100 do redis.pcall('sort', 'l', 'store', 'd') end"), StartsWith(script_stopped));
}

// Building a large collection again would stall all nodes, each time that a script meets the memory limit.
TEST_F(ScriptLimits, UndoingLeavesACollectionInPlace) {
  for (const char* const line : {"rpush l a b a c a", "sadd s a b", "hset h a 1 b 2", "zadd z 1 a 2 b", "xadd x 1 f v"})
    machine_.run(line);
  const auto addresses = [&] {
    const auto value = [&](std::string_view key) -> const KvValue& {
      return machine_->store().look(key)->second.value.value;
    };
    return std::vector<const void*>{value_as<ListValue>(value("l")), value_as<SetValue>(value("s")),
                                    value_as<HashValue>(value("h")), value_as<SortedSetValue>(value("z")),
                                    value_as<StreamValue>(value("x"))};
  };
  const auto before = addresses();
  EXPECT_THAT(eval(R"(
    redis.call('lrem', 'l', -2, 'a') redis.call('linsert', 'l', 'after', 'b', 'd') redis.call('srem', 's', 'a')
    redis.call('hdel', 'h', 'a') redis.call('zrem', 'z', 'a') redis.call('xdel', 'x', 1)
    while true do end)"),
              StartsWith(script_stopped));
  EXPECT_EQ(addresses(), before);
  EXPECT_EQ(machine_.run("lrange l 0 -1"), R"(["a" "b" "a" "c" "a"])");
  EXPECT_EQ(machine_.run("smembers s"), R"({"a" "b"})");
}

class ScriptTransactions : public ScriptTest {
 protected:
  std::string exec(const std::vector<Words>& commands, std::uint64_t max_memory = 0) {
    std::string queued;
    for (const Words& command : commands)
      append_queued(command, queued);
    std::string entry;
    encode_transaction({}, commands.size(), queued, entry, max_memory);
    prepend_script_terms(terms_, entry);
    return machine_.apply_entries({entry}).value().at(0);
  }

  static constexpr const char* discarded = "-EXECABORT Transaction discarded because of: ";
};

TEST_F(ScriptTransactions, HaveTheStepsOfTwoScriptsAndAreUndoneBeyondThem) {
  const std::string name = load("redis.call('incr', 'n') for i = 1, 9e5 do end return 1");
  const Words script = {"evalsha", name, "0"};
  EXPECT_EQ(exec({script, {"incr", "n"}, script}), "*3\r\n:1\r\n:2\r\n:1\r\n");
  const std::uint64_t before = machine_->store().hash();
  EXPECT_THAT(exec({{"incr", "n"}, script, script, script, {"set", "k", "v"}}),
              StartsWith(fmt::format("{}its commands and scripts take more than 2000000 steps", discarded)));
  EXPECT_EQ(machine_->store().hash(), before);
}

TEST_F(ScriptTransactions, AreUndoneWithAScriptThatIsStopped) {
  machine_.run("set k old");
  EXPECT_THAT(exec({{"flushall"}, {"eval", "while true do end", "0"}, {"set", "other", "v"}}),
              StartsWith(fmt::format("{}the script was stopped", discarded)));
  EXPECT_EQ(machine_.run("keys *"), R"(["k"])");
}

TEST_F(ScriptTransactions, AreUndoneAtTheMemoryLimit) {
  const std::string name = load("redis.call('set', KEYS[1], ('x'):rep(6000))");
  const std::uint64_t limit = machine_->store().memory() + 10'000;
  const std::string value(6000, 'x');
  for (const Words& second : {Words{"evalsha", name, "1", "b"}, Words{"set", "b", value}}) {
    EXPECT_THAT(exec({{"evalsha", name, "1", "a"}, second}, limit), StartsWith(fmt::format("{}OOM", discarded)));
    EXPECT_EQ(machine_.run("dbsize"), "0");
  }
}

TEST_F(ScriptTransactions, ShareOneLimitForWhatTheyWrite) {
  terms_ = {};
  const std::string name = load("for i = 1, 5 do redis.call('setrange', 'k', 8e6, 'x') redis.call('del', 'k') end");
  const Words script = {"evalsha", name, "0"};
  constexpr std::uint64_t max_memory = 100u << 20;
  EXPECT_THAT(exec({script}, max_memory), StartsWith("*1"));
  EXPECT_THAT(exec({script, script}, max_memory),
              StartsWith(fmt::format("{}its commands and scripts write more than 67108864 bytes", discarded)));
}

TEST_F(ScriptTransactions, CountTheElementsThatTheyMove) {
  terms_ = {};
  run_on(machine_, {"rpush", "l", std::string(1'000'000, 'x')});
  for (const Words& move : {Words{"rpoplpush", "l", "l"}, Words{"blmove", "l", "l", "left", "right", "0"}}) {
    std::vector<Words> commands(70, move);
    commands.push_back({"eval", "return 1", "0"});
    EXPECT_THAT(exec(commands, 100u << 20),
                StartsWith(fmt::format("{}its commands and scripts write more", discarded)));
  }
}

TEST_F(ScriptTransactions, FailAsAWholeForAScriptThatIsNotCached) {
  EXPECT_EQ(exec({{"incr", "n"}, {"evalsha", std::string(40, '0'), "0"}}),
            fmt::format("-{}\r\n", transaction_lacks_script));
  EXPECT_EQ(machine_.run("dbsize"), "0");
}

TEST_F(ScriptTransactions, CountOnlyTheEndThatMovesAndTheKeyForEachOperationOnBits) {
  terms_ = {};
  const std::string large(1'000'000, 'x');
  const Words script = {"eval", "return 1", "0"};
  run_on(machine_, {"rpush", "l", large, "small"});
  std::vector<Words> moves(70, {"lmove", "l", "l", "right", "right"});
  moves.push_back(script);
  EXPECT_THAT(exec(moves, 100u << 20), StartsWith("*71"));
  Words bitfield = {"bitfield", large};
  for (int operations = 0; operations < 70; ++operations)
    bitfield.insert(bitfield.end(), {"incrby", "u8", "0", "1"});
  EXPECT_THAT(exec({bitfield, script}, 100u << 20), StartsWith(discarded));
}

// One match takes about a million steps of the pattern.
TEST_F(ScriptLimits, CountTheMatchingOfPatterns) {
  run_on(machine_, {"set", std::string(2000, 'a'), "v"});
  const std::string keys = "redis.pcall('keys', '*' .. ('a'):rep(1000) .. 'b')";
  EXPECT_EQ(eval("return " + keys), "[]");
  EXPECT_THAT(eval("for i = 1, 10 do " + keys + " end"), StartsWith(script_stopped));
}

TEST_F(ScriptLimits, AdmitAScriptAtTheStepsOfItsWorstRecentCalls) {
  const std::string source = "for i = 1, ARGV[1] do end";
  const std::string name(sha1_of(source).text());
  const auto price = [&](const Words& words) {
    return admission_cost_of(*CommandTable::get().find(words[0]), words, machine_->store()).steps;
  };
  EXPECT_EQ(price({"eval", source, "0"}), 1u << 20);
  run_on(machine_, {"eval", source, "0", "1"});
  EXPECT_EQ(price({"evalsha", name, "0"}), 1u << 15);
  run_on(machine_, {"evalsha", name, "0", "9e9"});
  run_on(machine_, {"evalsha", name, "0", "1"});
  EXPECT_GT(price({"eval", source, "0"}), 900'000u);
  for (int calls = 0; calls < 100; ++calls)
    run_on(machine_, {"evalsha", name, "0", "1"});
  EXPECT_EQ(price({"evalsha", name, "0"}), 1u << 15);
}

TEST_F(ScriptLimits, AskForASnapshotOnlyAfterSlowScripts) {
  int asked = 0;
  machine_->on_long_replay(100'000, [&] { ++asked; });
  const std::string name = load("for i = 1, ARGV[1] do end");
  for (int calls = 0; calls < 100; ++calls)
    run_on(machine_, {"evalsha", name, "0", "3000"});
  EXPECT_EQ(asked, 0);
  for (int calls = 0; calls < 4; ++calls)
    run_on(machine_, {"evalsha", name, "0", "60000"});
  EXPECT_EQ(asked, 2);
  EXPECT_EQ(machine_->steps_finished(), 105u);
}

TEST_F(ScriptTransactions, AreUndoneWithAMessageBeyondTheLimit) {
  terms_ = {};
  const std::string name =
      load("redis.call('incr', 'n') for i = 1, ARGV[1] do redis.pcall('publish', 'c', ('x'):rep(8e6)) end");
  EXPECT_THAT(run_on(machine_, {"evalsha", name, "0", "5"}), StartsWith(fmt::format("{}the messages", script_stopped)));
  EXPECT_THAT(exec({{"evalsha", name, "0", "4"}, {"publish", "c", std::string(2'000'000, 'x')}}),
              StartsWith(fmt::format("{}the messages", discarded)));
  EXPECT_EQ(machine_.run("dbsize"), "0");
}

TEST_F(ScriptTransactions, KeepTheirOtherCommandsAfterAnOrdinaryError) {
  EXPECT_THAT(exec({{"incr", "n"}, {"eval", "error('no')", "0"}, {"incr", "n"}}), testing::EndsWith(":2\r\n"));
}

// tests/sim/keelkv_snapshot_test.cpp undoes random writes of all kinds.
TEST_F(ScriptLimits, AStoppedScriptPublishesNothingAndDisturbsNoWatcher) {
  struct Listener final : EntryObserver {
    std::size_t letters = 0;
    void entry_applied(const Outbox& outbox, const void*) override { letters += outbox.size(); }
    void state_replaced() override {}
  } listener;
  machine_->observe_entries(&listener);
  machine_.run("set k old");
  const Index watched = machine_.last();
  const std::string writes = "redis.call('publish', 'c', 'm') redis.call('flushall') redis.call('set', 'new', 1) ";
  EXPECT_THAT(eval(writes + "while true do end"), StartsWith(script_stopped));
  EXPECT_EQ(listener.letters, 0u);
  EXPECT_EQ(machine_.apply_transaction({"get k"}, {{"k", watched}, {"new", watched}}), "[\"old\"]");
  eval(writes);
  EXPECT_EQ(listener.letters, 1u);
  EXPECT_EQ(machine_.apply_transaction({"get k"}, {{"k", watched}}), "nil");
}

TEST_F(ScriptLimits, AScanFindsAKeyThatAStoppedScriptHasDeleted) {
  machine_.run("mset a 1 b 2 c 3");
  ASSERT_EQ(machine_.run("scan 0 count 2"), R"(["1" ["c" "b"]])");
  EXPECT_THAT(eval("redis.call('del', 'a') while true do end"), StartsWith(script_stopped));
  EXPECT_EQ(machine_.run("scan 1"), R"(["0" ["a"]])");
}

TEST(ScriptHeap, KeepsBlocksApartAndMergesThemWhenTheyAreFreed) {
  lua::Heap heap;
  const std::size_t empty = heap.used();
  keel::Random random(1);
  std::vector<std::span<char>> blocks;
  const auto free_one = [&] {
    std::swap(blocks[random.next() % blocks.size()], blocks.back());
    const std::span<char> block = blocks.back();
    ASSERT_EQ(std::string_view(block.data(), block.size()), std::string(block.size(), static_cast<char>(block.size())));
    heap.free(block.data());
    blocks.pop_back();
  };
  for (int i = 0; i < 20'000; ++i) {
    const std::size_t size = 1 + random.next() % (i % 10 == 0 ? 5000 : 100);
    auto* const block = static_cast<char*>(heap.allocate(size, 1u << 18));
    ASSERT_NE(block, nullptr);
    std::ranges::fill(blocks.emplace_back(block, size), static_cast<char>(size));
    if (blocks.size() > 300) free_one();
  }
  EXPECT_EQ(heap.allocate(1u << 18, 1u << 18), nullptr);
  while (!blocks.empty() && !testing::Test::HasFailure())
    free_one();
  EXPECT_EQ(heap.used(), empty);
}

}  // namespace
}  // namespace keelkv
