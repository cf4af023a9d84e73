// Workers get through a large backlog: no limit refuses the same call again and again.
#include <string>

#include <fmt/format.h>

#include "script_fixture.hpp"

namespace keelkv {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

using Backlogs = ScriptTest;

TEST_F(Backlogs, ASearchInAListCostsOnlyWhatItComparesAndMoves) {
  eval("for i = 1, 8000 do redis.call('rpush', 'l', i) end");
  const auto repeat = [&](int times, std::string_view call) {
    return eval(fmt::format("for i = 1, {} do redis.call({}) end", times, call));
  };
  for (const char* const call : {"'lpos', 'l', 'none'", "'lrem', 'l', 1, 'none'", "'linsert', 'l', 'after', 'none', 0"})
    EXPECT_THAT(repeat(2000, call), StartsWith(script_stopped)) << call;
  EXPECT_THAT(repeat(1000, "'linsert', 'l', 'after', 4000, 0"), StartsWith(script_stopped));
  for (const char* const call :
       {"'lpos', 'l', i", "'lrem', 'l', 1, i", "'lrem', 'l', -1, 8001 - i", "'linsert', 'l', 'before', 6000, 0"})
    EXPECT_EQ(repeat(2000, call), "nil") << call;
  EXPECT_EQ(machine_.run("llen l"), "6000");
}

// Scripts and plain commands move different sides of a list. A restored list computes its hash afresh.
TEST_F(Backlogs, AScriptChangesTheMiddleOfAListAsAPlainCommandDoes) {
  keel::Random random(1);
  const std::string call = load("return redis.call(unpack(ARGV))");
  const auto run_both = [&](std::string_view command, const std::string& rest) {
    ASSERT_EQ(machine_.run(fmt::format("evalsha {} 0 {} scripted {}", call, command, rest)),
              machine_.run(fmt::format("{} plain {}", command, rest)));
  };
  const auto any = [&] { return random.next() % 8; };
  for (int round = 0; round < 300; ++round) {
    run_both("rpush", std::to_string(any()));
    run_both("linsert", fmt::format("{} {} {}", round % 2 == 0 ? "before" : "after", any(), round % 8));
    run_both("lrem", fmt::format("{} {}", round % 7 - 3, any()));
    run_both("lrange", "0 -1");
  }
  Machine copy;
  restore_from(machine_, copy);
  EXPECT_EQ(copy->store().hash(), machine_->store().hash());
  EXPECT_EQ(copy->store().memory(), machine_->store().memory());
}

// Replicas of 0.3 compare their hashes with ours, and those depend on the places.
TEST_F(Backlogs, PlainCommandsKeepThePlaceOfAListsFront) {
  machine_.run("rpush l a b c d e f");
  for (const char* const line : {"lrem l 1 a", "linsert l before b x", "lrem l -1 b"}) {
    machine_.run(line);
    EXPECT_EQ(value_as<ListValue>(machine_->store().look(std::string_view("l"))->second.value.value)->first(), 0u)
        << line;
  }
}

TEST_F(Backlogs, AScriptReadsJobsThatDifferOnlyWhereLuaDoesNotHashThem) {
  for (int id = 1000; id < 2000; ++id)
    machine_.apply({"rpush", "jobs", std::to_string(id) + std::string(8000, 'x')});
  EXPECT_EQ(eval("return #redis.call('lrange', 'jobs', 0, -1)"), "1000");
}

TEST_F(Backlogs, AScriptPaysForNamingAnEncoding) {
  EXPECT_THAT(eval("for i = 1, 5000 do redis.call('object', 'encoding', 'k') end"), StartsWith(script_stopped));
}

TEST_F(Backlogs, AScriptThatRunsOutOfStepsIsLogged) {
  std::string log;
  machine_->set_script_log([&](int level, std::string_view text) { log += fmt::format("{} {}", level, text); });
  eval("while true do end");
  EXPECT_THAT(log, testing::AllOf(StartsWith("3 " + load("while true do end")), HasSubstr("max-script-steps")));
}

TEST_F(Backlogs, AScriptThatHasRunOutOfStepsGetsFewForAMinute) {
  machine_.version = first_version_with_long_scripts;
  terms_.max_steps = 9'000'000;
  const std::string name = load("while true do local s = ('x'):rep(1e5) end");
  const auto call = [&](Machine& machine) { return run_on(machine, {"evalsha", name, "0"}); };
  EXPECT_THAT(call(machine_), HasSubstr("more than 9000000 steps"));
  Machine copy;
  copy.version = machine_.version;
  restore_from(machine_, copy);
  for (Machine* const machine : {&machine_, &copy}) {
    machine->now += 59'000;
    EXPECT_THAT(call(*machine), HasSubstr("more than 8000000 steps"));
    machine->now += 1000;
    EXPECT_THAT(call(*machine), HasSubstr("more than 9000000 steps"));
  }
  EXPECT_EQ(copy->store().hash(), machine_->store().hash());
  terms_.max_steps += 1;
  EXPECT_THAT(call(machine_), HasSubstr("more than 9000001 steps"));
}

TEST_F(Backlogs, ALongScriptThatAnotherLimitHasStoppedGetsFewStepsToo) {
  machine_.version = first_version_with_long_scripts;
  terms_.max_steps = 300'000'000;
  const std::string script = "for i = 1, 9e6 do end return ('x'):rep(2^29)";
  EXPECT_THAT(eval(script), HasSubstr("bytes of memory"));
  EXPECT_THAT(eval(script), HasSubstr("more than 8000000 steps"));
}

// Members of 0.4 apply the same entries.
TEST_F(Backlogs, AScriptKeepsItsStepsBeforeVersion4) {
  terms_.max_steps = 9'000'000;
  for (int call = 0; call < 2; ++call)
    EXPECT_THAT(eval("while true do local s = ('x'):rep(1e5) end"), HasSubstr("more than 9000000 steps"));
  for (const char* const call : {"'role'", "'sentinel', 'masters'", "'sentinel', 'help'", "'sentinel'"})
    EXPECT_THAT(eval(fmt::format("return redis.pcall({})", call)), HasSubstr("Unknown Redis command")) << call;
}

TEST_F(Backlogs, AConsumerGetsNoMoreBytesThanAReplyCanHold) {
  terms_ = {};
  machine_.run("xgroup create x g 0 mkstream");
  eval(R"(for i = 1, 5 do
    local job = i .. ('x'):rep(3e6)
    redis.call('rpush', 'l', job) redis.call('zadd', 'z', i, job) redis.call('xadd', 'x', i, 'f', job)
  end)");
  for (const char* const call :
       {"('blmpop', 0, 1, 'l', 'left', 'count', 9)[2]", "('zmpop', 1, 'z', 'max', 'count', 9)[2]",
        "('xreadgroup', 'group', 'g', 'c', 'streams', 'x', '>')[1][2]"}) {
    EXPECT_EQ(eval(fmt::format("return {{#redis.call{0}, #redis.call{0}}}", call)), "[3 2]") << call;
  }
  EXPECT_EQ(eval("return #redis.call('xreadgroup', 'group', 'g', 'c', 'streams', 'x', 0)[1][2]"), "3");
  EXPECT_EQ(eval("return redis.call('xautoclaim', 'x', 'g', 'd', 0, 0)[1]"), "\"4-0\"");
}

}  // namespace
}  // namespace keelkv
