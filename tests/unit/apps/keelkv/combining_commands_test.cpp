// Commands that compute a value from others: on sorted sets, SORT, and those on bits.
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv/commands/acl_rules.hpp"
#include "keelkv/commands/cost.hpp"
#include "machine_fixture.hpp"

namespace keelkv {
namespace {

class Combining : public testing::Test {
 protected:
  void SetUp() override {
    for (const char* line : {"zadd y 1 a 2 b inf c", "zadd z 10 b -inf c 30 d", "sadd m a d", "rpush l 10 2 1",
                             "mset w1 3 w2 2 w10 1 t abc", "hset h1 name one", "hset h2 name two"})
      machine_.run(line);
  }
  void expect(const std::vector<Exchange>& exchanges) { expect_all(machine_, exchanges); }

  Machine machine_;
};

TEST_F(Combining, SortedSets) {
  expect({{"zunion 2 y z withscores", R"([["c" ,0] ["a" ,1] ["b" ,12] ["d" ,30]])"},
          {"zinter 2 y z weights 2 1 aggregate max withscores", R"([["b" ,10] ["c" ,inf]])"},
          {"zinter 2 z m withscores", R"([["d" ,31]])"},
          {"zdiff 3 y nothing z", R"(["a"])"},
          {"zintercard 2 y z limit 1", "1"},
          {"zunion 2 y l", wrong_type},
          {"zrangestore l z +inf 0 byscore rev limit 0 1", "1"},
          {"zrange l 0 -1", R"(["d"])"},
          {"pexpire y 100", "1"},
          {"zunionstore y 2 y m", "4"},
          {"pttl y", "-1"},
          {"zdiffstore y 2 y y", "0"},
          {"exists y", "0"}});
}

TEST_F(Combining, Sort) {
  expect({{"sort l", R"(["1" "2" "10"])"},
          {"sort_ro l alpha desc limit 1 5", R"(["10" "1"])"},
          {"sort l by w* get # get h*->name", R"(["10" nil "2" "two" "1" "one"])"},
          {"sort m", "-ERR One or more scores can't be converted into double"},
          {"sort_ro l store x", "-ERR syntax error"},
          {"sort l by nothing get h*->name store l", "3"},
          {"lrange l 0 -1", R"(["" "two" "one"])"},
          {"sort nothing store l", "0"},
          {"exists l", "0"}});
}

// More keys expire than one entry removes.
TEST_F(Combining, SortDoesNotSeeExpiredKeys) {
  for (std::size_t i = 0; i < KvStore::expired_removed_at_once; ++i)
    machine_.run("set a" + std::to_string(i) + " v px 1");
  machine_.run("pexpire w1 2");
  machine_.now += 2;
  expect({{"sort l get w*", R"([nil "2" "1"])"}});
}

TEST_F(Combining, Bits) {
  expect({{"bitfield b set u8 #1 255 get u4 6 incrby i8 8 -1", "[0 3 -2]"},
          {"bitfield b incrby u8 8 3 overflow sat incrby u8 8 -5 overflow fail incrby u8 8 256", "[1 0 nil]"},
          {"bitfield b set i64 3 9223372036854775807 overflow sat incrby i64 3 1 overflow wrap incrby i64 3 1",
           "[0 9223372036854775807 -9223372036854775808]"},
          {"bitfield b set u16 67108849 1", "-ERR bit offset is not an integer or out of range"},
          {"bitfield nothing get u8 0", "[0]"},
          {"exists nothing", "0"},
          {"bitpos b 1", "3"},
          {"bitop xor x t w1", "3"},
          {"get x", R"("Rbc")"},
          {"bitop and x nothing", "0"},
          {"exists x", "0"}});
}

// A transaction queues its commands without a pause.
TEST_F(Combining, AdmittingSortLooksOnlyAtTheSizeOfItsKey) {
  const Words args = {"sort", "l", "get", "w*", "store", "r"};
  const auto cost = [&] { return admission_cost_of(*CommandTable::get().find("sort"), args, machine_->store()); };
  const AdmissionCost before = cost();
  machine_.run("setrange w1 2000000 x");
  EXPECT_EQ(cost().steps, before.steps);
  EXPECT_EQ(cost().growth, before.growth);
  machine_.max_memory = 3'000'000;
  expect({{"sort l get w* store r", "-OOM command not allowed when used memory > 'maxmemory'."}});
}

TEST_F(Combining, NoResultIsLargerThanEstimated) {
  machine_.apply({"sadd", "m", std::string(5000, 'x')});
  machine_.apply({"set", "w1", std::string(5000, 'x')});
  for (const char* line : {"zunionstore r 3 y z m", "zinterstore r 2 m m", "zdiffstore r 2 m y", "zrangestore r z 0 -1",
                           "sort l get w* get w* store r", "bitop or r t w1", "bitfield r set u8 80000 1"}) {
    const std::vector<std::string> words = words_of(line);
    const Words args(words.begin(), words.end());
    const std::uint64_t before = machine_->store().memory();
    const std::uint64_t growth = growth_of(*CommandTable::get().find(args[0]), args, machine_->store());
    machine_.apply(args);
    EXPECT_LE(machine_->store().memory(), before + growth) << line;
    EXPECT_EQ(machine_.run("del r"), "1") << line;
  }
}

TEST_F(Combining, NamingALargeValueManyTimesIsLimited) {
  const std::string large(1u << 20, 'x');
  machine_.apply({"set", "w1", large});
  machine_.apply({"zadd", "y", "1", large});
  const auto reply_to = [&](Words args, const Words& repeated) {
    for (int i = 0; i < 300; ++i)
      args.insert(args.end(), repeated.begin(), repeated.end());
    return machine_.apply(args);
  };
  EXPECT_THAT(reply_to({"zunionstore", "r", "300"}, {"y"}), testing::HasSubstr("named more than once"));
  EXPECT_THAT(reply_to({"sort", "l", "store", "r"}, {"get", "w*"}), testing::HasSubstr("SORT handles at most"));
  EXPECT_THAT(reply_to({"bitop", "or", "r"}, {"w1"}), testing::HasSubstr("at most 256 MiB"));
  EXPECT_EQ(machine_.run("exists r"), "0");
}

TEST(CombiningRules, PatternsOfSortNeedTheRightToReadEveryKey) {
  const auto allows = [](const char* rules, const Words& args) {
    return !AclRules::from_text(rules).denial(*CommandTable::get().find_in(args), args);
  };
  EXPECT_TRUE(allows("~a* +@all", {"sort", "a", "by", "nosort", "get", "#", "store", "a2"}));
  EXPECT_FALSE(allows("~a* +@all", {"sort", "a", "store", "a2", "store", "b"}));
  EXPECT_FALSE(allows("~a* +@all", {"sort", "a", "by", "a*"}));
  EXPECT_FALSE(allows("~a* %W~* +@all", {"sort_ro", "a", "get", "#", "get", "*"}));
  EXPECT_TRUE(allows("%R~* +@all", {"sort_ro", "a", "get", "*"}));
  EXPECT_TRUE(allows("%W~a %R~b +@all", {"zunionstore", "a", "1", "b"}));
  EXPECT_FALSE(allows("%W~a %R~b +@all", {"zunionstore", "a", "2", "b", "a"}));
}

}  // namespace
}  // namespace keelkv
