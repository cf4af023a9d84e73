// What scripts do in a replicated machine. tests/process/clients/scripts_beside_redis.py compares their replies and
// libraries with those of Redis.
#include <fmt/format.h>

#include "keelkv/commands/acl_rules.hpp"
#include "keelkv/data/sha1.hpp"
#include "script_fixture.hpp"
#include "users_fixture.hpp"

namespace keelkv {
namespace {

using testing::HasSubstr;
using testing::StartsWith;

using Scripts = ScriptTest;

// FIPS 180 has the first two; the others lie around the size that needs another block.
TEST(Sha1, GivesTheKnownDigests) {
  EXPECT_EQ(sha1_of("abc").text(), "a9993e364706816aba3e25717850c26c9cd0d89d");
  EXPECT_EQ(sha1_of(std::string(1'000'000, 'a')).text(), "34aa973cd4c4daa4f61eeb2bdbad27316534016f");
  EXPECT_EQ(sha1_of(std::string(55, 'a')).text(), "c1c8bbdc22796e28c0e15163d20899b65621d65a");
  EXPECT_EQ(sha1_of(std::string(56, 'a')).text(), "c2db330f6083854c99d4b5bfb6e8f29f201be699");
}

TEST_F(Scripts, ReleaseALockOnlyForItsHolder) {
  const std::string name = load("if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end");
  machine_.run("set lock mine");
  EXPECT_EQ(machine_.run("evalsha " + name + " 1 lock yours"), "nil");
  EXPECT_EQ(machine_.run("evalsha " + name + " 1 lock mine"), "1");
  EXPECT_EQ(machine_.run("exists lock"), "0");
}

TEST_F(Scripts, KeepTheirWritesAfterAnOrdinaryError) {
  EXPECT_THAT(eval("redis.call('set', 'k', 'v') error('no')"), StartsWith("-ERR user_script:1: no script: "));
  EXPECT_EQ(machine_.run("get k"), "\"v\"");
}

TEST_F(Scripts, SeeTheTimeOfTheirEntry) {
  machine_.now = 1'700'000'000'123;
  machine_.wall = machine_.now + 5000;
  EXPECT_EQ(eval("redis.call('set', 'k', 1, 'px', 900) return {redis.call('time'), redis.call('pttl', 'k')}"),
            R"([["1700000000" "123000"] 900])");
}

TEST_F(Scripts, AreNotNeededForTheTimeInATransaction) {
  machine_.now = 1'700'000'000'123;
  machine_.wall = machine_.now + 5000;
  EXPECT_EQ(machine_.apply_transaction({"time"}, {}), R"([["1700000000" "123000"]])");
  std::string queued;
  append_queued(Words{"time"}, queued);
  std::string entry;
  encode_transaction({}, 1, queued, entry);
  EXPECT_EQ(machine_->version_needed_for(std::as_bytes(std::span(entry))), 2u);
}

TEST_F(Scripts, GetOtherRandomNumbersInEachEntryAndTheSameOnEachReplica) {
  const Words draw = {"eval", "return math.random(1e9)", "0"};
  Machine other;
  const std::string first = run_on(machine_, draw);
  EXPECT_EQ(run_on(other, draw), first);
  EXPECT_NE(run_on(machine_, draw), first);
}

// A transaction's own reads are skipped where no client waits. They must not use up what its scripts draw from.
TEST_F(Scripts, ReadTheSameWhetherOrNotAClientWaits) {
  Machine alone;
  alone.nobody_waits();
  std::string commands;
  append_queued(Words{"srandmember", "s", "-99999"}, commands);
  append_queued(Words{"eval", "redis.call('rpush', 'drawn', unpack(redis.call('srandmember', 's', -20)))", "0"},
                commands);
  std::string entry;
  encode_transaction({}, 2, commands, entry);
  for (Machine* const machine : {&machine_, &alone}) {
    machine->apply({"sadd", "s", "a", "b", "c", "d"});
    ASSERT_TRUE(machine->apply_entries({entry}));
  }
  EXPECT_EQ(alone.run("llen drawn"), "20");
  EXPECT_EQ(alone->store().hash(), machine_->store().hash());
}

TEST_F(Scripts, NeedMachineVersionThree) {
  for (const Words& args :
       {Words{"eval", "", "0"}, Words{"evalsha_ro", "", "0"}, Words{"script", "load", ""}, Words{"script", "flush"}}) {
    std::string entry;
    encode_command(args, entry);
    EXPECT_EQ(machine_->version_needed_for(std::as_bytes(std::span(entry))), 3u) << args[0];
  }
}

TEST_F(Scripts, AreAllThatTheirVersionAdds) {
  for (const auto& [command, categories] : categorized_commands())
    EXPECT_TRUE(command->since != first_version_with_scripts || command->group == "scripting") << command->name;
}

TEST_F(Scripts, LimitsAboveThoseOfThisVersionAreRefused) {
  std::string entry;
  encode_command(Words{"eval", "", "0"}, entry);
  prepend_script_terms({.max_heap_bytes = ScriptTerms::most_heap_bytes + 1}, entry);
  EXPECT_GT(machine_->version_needed_for(std::as_bytes(std::span(entry))), machine_->machine_version());
}

TEST_F(Scripts, NeedVersionFourForMoreMemoryThanVersionThreeAllows) {
  std::string entry;
  encode_command(Words{"eval", "", "0"}, entry);
  prepend_script_terms({.max_heap_bytes = ScriptTerms().max_heap_bytes + 1}, entry);
  EXPECT_EQ(machine_->version_needed_for(std::as_bytes(std::span(entry))), 4u);
}

TEST_F(Scripts, LogOnlyWhereTheClientWaits) {
  std::vector<std::string> lines;
  machine_->set_script_log(
      [&](int level, std::string_view text) { lines.push_back(fmt::format("{} {}", level, text)); });
  eval("for i = 1, 100 do redis.log(redis.LOG_WARNING, 'a\\nb', i) end");
  machine_.nobody_waits();
  eval("redis.log(redis.LOG_WARNING, 'replayed')");
  ASSERT_EQ(lines.size(), 16u);
  EXPECT_EQ(lines.back(), "3 a\\nb 16");
}

TEST_F(Scripts, AreRefusedBeforeTheirFirstWriteAndUndoneAfterItAtTheMemoryLimit) {
  machine_.max_memory = 200'000;
  const std::string large(300'000, 'x');
  EXPECT_THAT(eval("return redis.pcall('set', 'b', ARGV[1]).err", {"0", large}), StartsWith("\"OOM command not"));
  EXPECT_THAT(eval("redis.call('set', 'a', 1) redis.pcall('set', 'b', ARGV[1])", {"0", large}),
              testing::AllOf(StartsWith("-OOM "), HasSubstr("has changed nothing")));
  EXPECT_THAT(eval("redis.call('set', 'a', 1) redis.pcall('rename', 'a', ARGV[1])", {"0", large}), StartsWith("-OOM "));
  EXPECT_EQ(machine_.run("dbsize"), "0");
}

TEST_F(Scripts, CanFreeMemoryAboveTheLimit) {
  machine_.apply({"set", "large", std::string(2'000'000, 'x')});
  machine_.max_memory = 2'000'000;
  EXPECT_THAT(eval("#!lua\nreturn 1"), StartsWith("-OOM allow-oom flag is not set"));
  EXPECT_EQ(eval("#!lua flags=allow-oom\nreturn redis.call('incr', 'n')"), "1");
  EXPECT_THAT(eval("#!lua flags=allow-oom\nreturn redis.call('copy', 'large', 'copy')"), StartsWith("-OOM "));
  EXPECT_EQ(machine_.run("evalsha " + load("return redis.call('del', 'large')") + " 0"), "1");
}

TEST_F(Scripts, DrainAQueueThatHasFilledTheMemoryAndTheReserve) {
  const std::string add = load("redis.call('rpush', 'wait', ('x'):rep(500))");
  const std::string grow = load("redis.call('del', 'none') redis.call('append', 'other', ('x'):rep(500))");
  const std::string work = load(R"(
    redis.call('rpoplpush', 'wait', 'active')
    redis.call('set', 'result', ('x'):rep(5000))
    return redis.call('del', 'active', 'result'))");
  const auto repeat_until_refused = [&](const std::string& name) {
    for (int calls = 0; calls < 1000 && run_on(machine_, {"evalsha", name, "0"}) == "nil"; ++calls) {
    }
    return static_cast<double>(machine_->store().memory());
  };
  machine_.max_memory = 160'000;
  EXPECT_NEAR(repeat_until_refused(add), 159'000, 1000);
  EXPECT_NEAR(repeat_until_refused(grow), 169'000, 1000);
  while (machine_.run("exists wait") == "1")
    ASSERT_EQ(run_on(machine_, {"evalsha", work, "0"}), "2");
}

using ScriptsInCache = ScriptTest;

TEST_F(ScriptsInCache, KeepHalfOfTheRoomForEvalBesideEverNewLoadedOnes) {
  machine_.max_memory = 1;
  const auto fill = [&](const auto& add) {
    for (int i = 0; i < 100; ++i)
      add(fmt::format("return {}", machine_.last().value()));
  };
  eval("return 'evaluated'");
  fill([&](const std::string& script) { load(script); });
  EXPECT_TRUE(is_cached(std::string(sha1_of("return 'evaluated'").text())));
  const std::string loaded = load("return 'loaded'");
  fill([&](const std::string& script) { eval(script); });
  EXPECT_TRUE(is_cached(loaded));
}

TEST_F(ScriptsInCache, ArePartOfTheStateAndSurviveFlushall) {
  const std::string name = load("return 7");
  machine_.run("flushall");
  EXPECT_NE(machine_->store().hash(), 0u);
  EXPECT_GT(machine_->store().memory(), 0u);

  Machine copy;
  copy.run("eval \"return 8\" 0");  // the snapshot replaces it
  restore_from(machine_, copy);
  EXPECT_EQ(copy->store().hash(), machine_->store().hash());
  EXPECT_EQ(copy->store().memory(), machine_->store().memory());
  EXPECT_EQ(copy.run("evalsha " + name + " 0"), "7");

  EXPECT_EQ(machine_.run("script flush"), "OK");
  EXPECT_EQ(machine_->store().hash(), 0u);
  EXPECT_EQ(machine_->store().memory(), 0u);
  EXPECT_THAT(machine_.run("evalsha " + name + " 0"), StartsWith("-NOSCRIPT"));
}

TEST_F(ScriptsInCache, AreEvictedInTheOrderOfTheirUseAlsoAfterASnapshot) {
  const std::string loaded = load("return 'loaded'");
  const auto numbered = [](std::size_t number) { return fmt::format("return {}", number); };
  for (std::size_t i = 0; i < ScriptCache::max_unloaded; ++i)
    eval(numbered(i));
  eval(numbered(0));
  Machine copy;
  restore_from(machine_, copy);
  for (Machine* const machine : {&machine_, &copy}) {
    run_on(*machine, {"eval", "return 'new'", "0"});
    EXPECT_EQ(machine->run(fmt::format("script exists {} {} {}", loaded, sha1_of(numbered(0)).text(),
                                       sha1_of(numbered(1)).text())),
              "[1 1 0]");
  }
}

TEST_F(ScriptsInCache, DisplaceEachOtherWhenTheDataLeavesNoRoom) {
  machine_.max_memory = 1;
  const std::string first = load("return 0");
  for (int i = 1; i < 100; ++i)
    ASSERT_TRUE(is_cached(load(fmt::format("return {}", i))));
  EXPECT_FALSE(is_cached(first));
  EXPECT_LE(machine_->store().memory(), 1u << 20);
}

using ScriptUsers = UsersTest;

TEST_F(ScriptUsers, RulesHoldForEveryCommandThatAScriptCalls) {
  start();
  ASSERT_EQ(plain()("ACL SETUSER app on nopass ~app:* %R~shared &news +@all -del"), "+OK\r\n");
  auto app = plain();
  ASSERT_EQ(app("AUTH app x"), "+OK\r\n");
  const auto call = [](std::string_view words) {
    return fmt::format("EVAL \"return redis.pcall(unpack(ARGV))\" 0 {}", words);
  };
  EXPECT_EQ(app(call("set app:a 1")), "+OK\r\n");
  EXPECT_EQ(app(call("get shared")), "$-1\r\n");
  EXPECT_EQ(app(call("set shared 1")), "-ERR ACL failure in script: No permissions to access a key\r\n");
  EXPECT_THAT(app(call("sort app:l by other:*")), StartsWith("-ERR ACL failure in script"));
  EXPECT_EQ(app(call("publish other 1")), "-ERR ACL failure in script: No permissions to access a channel\r\n");
  EXPECT_EQ(app(call("del app:a")),
            "-ERR ACL failure in script: User app has no permissions to run the 'del' command\r\n");
  EXPECT_EQ(app("EVAL \"return {redis.acl_check_cmd('get', 'shared'), redis.acl_check_cmd('get', 'x')}\" 0"),
            "*2\r\n:1\r\n$-1\r\n");
  EXPECT_THAT(app("EVAL \"return 1\" 1 shared"), StartsWith("-NOPERM"));
  EXPECT_EQ(app("EVAL_RO \"return 1\" 1 shared"), ":1\r\n");
  EXPECT_EQ(machine_.store().keys().size(), 1u);
}

TEST_F(ScriptUsers, DenialsAreCountedAndAuditedEvenIfTheScriptHidesThem) {
  start();
  ASSERT_EQ(plain()("ACL SETUSER app on nopass ~app:* +@all -del"), "+OK\r\n");
  auto app = plain();
  ASSERT_EQ(app("AUTH app x"), "+OK\r\n");
  EXPECT_EQ(app(R"lua(EVAL "redis.pcall('get', 'a') redis.pcall('get', 'b') redis.pcall('del', 'app:a')" 0)lua"),
            "$-1\r\n");
  EXPECT_THAT(app(R"lua(EVAL "redis.pcall('publish', 'c', 'm') string.rep('x', 2^30)" 0)lua"), HasSubstr("stopped"));
  EXPECT_EQ(app(R"lua(EVAL "return redis.acl_check_cmd('set', 'a', 1)" 0)lua"), "$-1\r\n");
  const std::string stats = plain()("INFO stats");
  for (const char* const count : {"denied_cmd:1\r", "denied_key:2\r", "denied_channel:1\r"})
    EXPECT_THAT(stats, HasSubstr(count));
  for (const char* const what : {"use a key with 'get'", "run 'del'", "use a channel with 'publish'"})
    EXPECT_THAT(replica_->audit, HasSubstr(fmt::format("user app may not {} in a script", what)));
}

TEST_F(ScriptUsers, AQueuedScriptGetsTheRulesThatHoldAtExec) {
  start();
  ASSERT_EQ(plain()("ACL SETUSER app on nopass ~* &* +@all"), "+OK\r\n");
  auto app = plain();
  ASSERT_EQ(app("AUTH app x\r\nMULTI\r\nEVAL \"redis.call('set', 'k', 1)\" 0"), "+OK\r\n+OK\r\n+QUEUED\r\n");
  ASSERT_EQ(plain()("ACL SETUSER app -set"), "+OK\r\n");
  EXPECT_THAT(app("EXEC"), StartsWith("*1\r\n-ERR ACL failure in script"));
  EXPECT_EQ(machine_.store().keys().size(), 0u);
}

TEST_F(ScriptUsers, AreDisconnectedIfATransactionLacksAScriptThatTheyMayHaveSent) {
  start();
  auto app = plain();
  const std::string call = fmt::format("EVALSHA {} 0", std::string(40, '0'));
  const std::string replies = fmt::format("+OK\r\n+QUEUED\r\n-{}\r\n", transaction_lacks_script);
  EXPECT_EQ(app("MULTI\r\nEVALSHA short 0\r\nEXEC"), replies);
  EXPECT_EQ(app("EVAL \"return 1\" 0"), ":1\r\n");
  EXPECT_THAT(app(call), testing::EndsWith("use EVAL.\r\n"));
  EXPECT_EQ(app("MULTI\r\n" + call + "\r\nEXEC"), replies + std::string(closed));

  // The node goes on reading, so that the client loses no reply, and executes nothing more.
  EXPECT_EQ(app("SET k v"), closed);
  EXPECT_THAT(plain()("CLIENT LIST"), HasSubstr("cmd=exec"));
  EXPECT_EQ(machine_.store().keys().size(), 0u);
}

TEST_F(ScriptUsers, HaveTheStepsThatTheirNodeAllows) {
  start();
  ASSERT_EQ(plain()("ACL SETUSER app on nopass ~* +@all -@admin"), "+OK\r\n");
  auto app = plain();
  ASSERT_EQ(app("AUTH app x"), "+OK\r\n");
  const std::string count = "EVAL \"for i = 1, 20000 do end return 1\" 0";
  EXPECT_EQ(app(count), ":1\r\n");
  ASSERT_EQ(plain()("CONFIG SET max-script-steps 10000"), "+OK\r\n");
  EXPECT_THAT(app(count), HasSubstr("more than 10000 steps (max-script-steps)"));
  EXPECT_THAT(plain()(count), HasSubstr("more than 10000 steps (max-script-steps)"));
}

TEST_F(ScriptUsers, ReadingAndWritingDoNotIncludeScripts) {
  start();
  ASSERT_EQ(plain()("ACL SETUSER app on nopass ~* +@read +@write +@keyspace"), "+OK\r\n");
  auto app = plain();
  ASSERT_EQ(app("AUTH app x"), "+OK\r\n");
  for (const char* const line : {"EVAL return 0", "EVAL_RO return 0", "SCRIPT FLUSH", "SCRIPT EXISTS a"})
    EXPECT_THAT(app(line), StartsWith("-NOPERM")) << line;
}

}  // namespace
}  // namespace keelkv
