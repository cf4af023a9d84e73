// A script that begins without Lua does exactly what it does in Lua.
#include <random>

#include <fmt/format.h>

#include "script_fixture.hpp"

namespace keelkv {
namespace {

// Writes scripts with all that can run without Lua, and now and then something that cannot.
class ScriptWriter {
 public:
  explicit ScriptWriter(unsigned seed) : random_(seed) {}

  std::string script() { return fill("local x, y local n = 1 S S S return V", 0); }

 private:
  using Forms = std::initializer_list<std::string_view>;

  std::string_view one_of(Forms forms) { return forms.begin()[random_() % forms.size()]; }

  // A capital letter between others that are none stands for a statement, value, number, command or word.
  std::string fill(std::string_view form, int depth) {
    const auto is_capital = [&](std::size_t at) { return at < form.size() && form[at] >= 'A' && form[at] <= 'Z'; };
    std::string text;
    for (std::size_t at = 0; at < form.size(); ++at) {
      const bool is_placeholder = is_capital(at) && !is_capital(at - 1) && !is_capital(at + 1);
      text += is_placeholder ? fill(form_for(form[at], depth), depth + 1) : std::string(1, form[at]);
    }
    return text;
  }

  std::string_view form_for(char placeholder, int depth) {
    const bool is_rare = random_() % 24 == 0;
    const bool must_end = depth > 2;
    switch (placeholder) {
      case 'S':
        if (must_end) return one_of({"x = V", "n = N", "C"});
        return one_of({"x = V", "x, y = y, V", "y, x = C", "x, y = nil", "n = N", "C", "if V then S else S end",
                       "if V then return V end", "if V then return end", "if V then return V, C end",
                       "for i, k in ipairs(KEYS) do y = k n = n + i S end", "for i in ipairs(ARGV) do x = i S end",
                       "while n < 4 do n = n + 1 if V then break end end", "repeat S until V or true"});
      case 'V':
        if (is_rare) return one_of({"KEYS", "redis.call", "redis.log", "x.ok", "{}", "(W < W)", "#x", "missing"});
        if (must_end) return one_of({"x", "y", "n", "nil", "true", "false", "W"});
        return one_of({"x", "y", "N", "W", "C", "C", "(V == V)", "(V ~= V)", "(V and V)", "(V or V)", "(not V)",
                       "(N < N)", "(N >= N)", "KEYS[V]", "ARGV[N]", "(x == y)"});
      case 'N':
        if (is_rare) return one_of({"x", "ARGV[2]", "1.5", "1e300", "(1e308 + 1e308)", "-0", "(n * 2)"});
        return must_end ? one_of({"n", "0", "1", "2"}) : one_of({"n", "-1", "#KEYS", "#ARGV", "(N + N)", "(N - N)"});
      case 'C':
        if (is_rare) return one_of({"redis.call()", "redis.pcall(V)", "redis.call('keys', '*')", "ipairs(V)"});
        return one_of({"redis.call('set', W, W)", "redis.call('set', W, W, 'nx', 'px', 100)", "redis.call('get', W)",
                       "redis.pcall('incrby', W, N)", "redis.call('del', W)", "redis.call('append', 'log', W)",
                       "redis.call('spop', 'set')", "redis.pcall('echo', redis.call('incr', 'count'))"});
      default: return one_of({"KEYS[1]", "KEYS[2]", "ARGV[1]", "ARGV[2]", "'a'", "'7'", "''", "'\\0\\r\\n'"});
    }
  }

  std::mt19937 random_;
};

class SimpleScripts : public ScriptTest {
 protected:
  // The reply without the script's name, and a digest of the keys.
  std::string outcome_of(std::string_view script) const {
    Machine machine;
    machine.run("sadd set a b c d e f g h");
    std::string reply = run_on(machine, {"eval", script, "2", "a", "b", "token", "7"});
    if (const auto name = reply.find(" script: "); name != std::string::npos) reply.erase(name, 49);
    machine.run("script flush");
    return fmt::format("{} {:x}", reply, machine->store().hash());
  }
  std::string outcome_in_lua(std::string_view script) const {
    return outcome_of(fmt::format("do local _ = type end {}", script));
  }
  bool needs_lua(std::string_view script) {
    const std::uint64_t usual = std::exchange(terms_.max_heap_bytes, 1);
    const bool is_stopped = outcome_of(script).starts_with(script_stopped);
    terms_.max_heap_bytes = usual;
    return is_stopped;
  }
};

TEST_F(SimpleScripts, OfLocksNeedNoLua) {
  for (const char* const script :
       {"if redis.call('set', KEYS[1], ARGV[1], 'nx', 'px', ARGV[2]) then return 1 end return 0",
        "local holder = redis.call('get', KEYS[1]) if not holder or holder ~= ARGV[1] then return 0 end",
        "for _, lock in ipairs(KEYS) do redis.call('set', lock, ARGV[1], 'px', 500) end return #KEYS",
        "return redis.pcall('set', KEYS[1], ARGV[1])"}) {
    EXPECT_FALSE(needs_lua(script)) << script;
    EXPECT_EQ(outcome_of(script), outcome_in_lua(script)) << script;
  }
}

TEST_F(SimpleScripts, ExecuteEachCommandOnceWhenLuaTakesOver) {
  EXPECT_EQ(
      eval("local a, b = redis.call('incr', 'n'), redis.call('incr', 'n') return {a, b, redis.call('incr', 'n')}"),
      "[1 2 3]");
  EXPECT_EQ(eval("local n = 0 while n < 40 do n = redis.call('incr', 'm') end return redis.call('get', 'm')"),
            "\"40\"");
  EXPECT_THAT(eval("redis.call('incr', 'n')\nredis.call('lpop', 'n')"),
              testing::AllOf(testing::StartsWith(wrong_type), testing::EndsWith("on @user_script:2.")));
  EXPECT_EQ(machine_.run("get n"), "\"4\"");
}

TEST_F(SimpleScripts, AreUndoneAtALimitAlsoAfterLuaHasTakenOver) {
  EXPECT_THAT(eval("redis.call('incr', 'n') while true do end"), testing::StartsWith(script_stopped));
  EXPECT_EQ(machine_.run("exists n"), "0");
}

TEST_F(SimpleScripts, PayForALongRunButNotForEachComparisonOfALongString) {
  EXPECT_GT(steps_for("local n = 0 while n < 50 do n = n + 1 end"), steps_for("local n = 0") + 80);
  const std::string text(7'000'000, 'x');
  EXPECT_EQ(eval("local n = 0 while n < 30 and ARGV[1] == KEYS[1] do n = n + 1 end return n", {"1", text, text}), "30");
}

TEST_F(SimpleScripts, AgreeWithLuaInItsCorners) {
  for (const char* const script :
       {"local f, t, i = ipairs(KEYS) local g, u, j = ipairs(KEYS) return f == g",
        "local f, t, i = ipairs(KEYS) for _, k in f, t, 4294967296 do return k end",
        "local f, t, i = ipairs(KEYS) for _, k in f, t, 0.5 do return k end",
        "local f, t, i = ipairs(KEYS) for _, k in f, ARGV, 1 do return k end",
        "for _, _, third in ipairs(KEYS) do return third end", "return redis.call('ping') == redis.call('ping')",
        "local ok = redis.call('ping') return ok == ok", "local nan = 1e999 - 1e999 return KEYS[nan] or nan == nan",
        "redis.call('setrange', 'big', 5000, 'x') return redis.call('get', 'big')", "return 2 ^ 63 + 0, 1"}) {
    EXPECT_EQ(outcome_of(script), outcome_in_lua(script)) << script;
  }
}

TEST_F(SimpleScripts, AgreeWithLuaOnRandomScripts) {
  constexpr unsigned scripts = 1500;
  unsigned without_lua = 0;
  for (unsigned seed = 0; seed < scripts; ++seed) {
    const std::string script = ScriptWriter(seed).script();
    const std::string outcome = outcome_of(script);
    ASSERT_THAT(outcome, testing::Not(testing::HasSubstr("Error compiling"))) << script;
    ASSERT_EQ(outcome, outcome_in_lua(script)) << script;
    without_lua += needs_lua(script) ? 0 : 1;
  }
  EXPECT_GT(without_lua, scripts / 3);
  EXPECT_LT(without_lua, scripts * 9 / 10);
}

}  // namespace
}  // namespace keelkv
