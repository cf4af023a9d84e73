#include <set>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv/commands/acl_rules.hpp"
#include "keelkv/commands/cost.hpp"
#include "keelkv/streams/consumer_groups.hpp"
#include "keelkv/streams/stream_reads.hpp"
#include "machine_fixture.hpp"

namespace keelkv {
namespace {

class Streams : public testing::Test {
 protected:
  // Adds entries with the ids 1-0, 2-0 and so on.
  void add_entries(int count, const std::string& value = "v") {
    for (int i = 0; i < count; ++i)
      machine_.apply({"xadd", "s", std::to_string(++last_added_), "f", value});
  }
  // The consumer `ann` of the group `g` has read 1-0 and 2-0, but not 3-0.
  void add_group() {
    add_entries(3);
    machine_.run("xgroup create s g 0");
    machine_.run("xreadgroup group g ann count 2 streams s >");
  }
  void expect(const std::vector<Exchange>& exchanges) { expect_all(machine_, exchanges); }

  streams::Readiness readiness(std::string_view line) {
    const std::vector<std::string> words = words_of(line);
    const Words args(words.begin(), words.end());
    KvView view(machine_->store(), 0, 0);
    return streams::readiness_of(view, streams::parse_read(args).value());
  }

  Machine machine_;

 private:
  int last_added_ = 0;
};

TEST_F(Streams, IdsComeFromTheLogsTimeAndAlwaysAscend) {
  machine_.wall = 5'000'000;
  expect({{"xadd s * f v", R"("1000000-0")"}, {"xadd s * f v", R"("1000000-1")"}});
  machine_.now = 500'000;
  expect({{"xadd s * f v", R"("1000000-2")"},
          {"xadd s 1000000-* f v", R"("1000000-3")"},
          {"xadd s 1000000-3 f v", "-ERR The ID specified in XADD is equal or smaller than the target stream top item"},
          {"xadd s 2000000-18446744073709551615 f v", R"("2000000-18446744073709551615")"},
          {"xadd s 2000000-* f v", "-ERR The ID specified in XADD is equal or smaller than the target stream top item"},
          {"xadd s * f v", R"("2000001-0")"},
          {"xsetid s 18446744073709551615-18446744073709551615", "OK"},
          {"xadd s * f v", "-ERR The stream has exhausted the last possible ID, unable to add more items"},
          {"xadd new 0-0 f v", "-ERR The ID specified in XADD must be greater than 0-0"},
          {"xadd new nomkstream * f v", "nil"},
          {"exists new", "0"}});
}

TEST_F(Streams, RangesAndReads) {
  add_entries(3);
  expect({{"xrange s (1 + count 1", R"([["2-0" ["f" "v"]]])"},
          {"xrevrange s 2 -", R"([["2-0" ["f" "v"]] ["1-0" ["f" "v"]]])"},
          {"xrange s 3 2", "[]"},
          {"xread streams nothing s 0 2", R"(<"s" [["3-0" ["f" "v"]]]>)"},
          {"xread block 0 streams s $", "nil"},
          {"xread block 9223372036854775807 streams s $", "-ERR timeout is out of range"}});
}

TEST_F(Streams, AnEmptyStreamStaysAndKeepsItsLastId) {
  add_entries(2);
  expect({{"xdel s 2 2 7", "1"},
          {"xtrim s maxlen 0", "1"},
          {"type s", "stream"},
          {"xlen s", "0"},
          {"xadd s 2-* f v", R"("2-1")"},
          {"xsetid s 1", "-ERR The ID specified in XSETID is smaller than current max_deleted_entry_id"}});
}

TEST_F(Streams, ApproximateTrimmingRemovesWholeBlocks) {
  add_entries(350);
  expect({{"xtrim s maxlen ~ 251", "0"},
          {"xtrim s maxlen ~ 0 limit 199", "100"},
          {"xtrim s minid ~ 200", "0"},
          {"xtrim s minid ~ 201", "100"},
          {"xtrim s maxlen ~ 0", "150"}});
  add_entries(5, std::string(2000, 'x'));  // two to a block
  expect({{"xtrim s maxlen ~ 2", "2"}});
}

TEST_F(Streams, AGroupDeliversEachEntryOnceAndRemembersItUntilItIsAcknowledged) {
  add_group();
  expect({{"xreadgroup group g bob streams s s > >", R"(<"s" [["3-0" ["f" "v"]]]>)"},
          {"xreadgroup group g bob block 0 streams s >", "nil"},
          {"xpending s g", R"([3 "1-0" "3-0" [["ann" "2"] ["bob" "1"]]])"},
          {"xdel s 1", "1"},
          {"xreadgroup group g ann streams s 0", R"(<"s" [["1-0" nil] ["2-0" ["f" "v"]]]>)"},
          {"xack s g 1 1 9", "1"},
          {"xpending s g - + 10", R"([["2-0" "ann" 0 2] ["3-0" "bob" 0 1]])"},
          {"xgroup delconsumer s g ann", "1"},
          {"xpending s g", R"([1 "3-0" "3-0" [["bob" "1"]]])"}});
}

TEST_F(Streams, AReadThatFailsForOneKeyChangesNoOther) {
  add_group();
  const std::uint64_t hash = machine_->store().hash();
  EXPECT_THAT(machine_.run("xreadgroup group g bob streams s nothing > >"), testing::StartsWith("-NOGROUP"));
  EXPECT_EQ(machine_->store().hash(), hash);
}

TEST_F(Streams, OnlyIdleEntriesAreClaimed) {
  add_group();
  machine_.now += 999;
  expect({{"xclaim s g bob 1000 1 justid", "[]"}, {"xautoclaim s g bob 1000 0", R"(["0-0" [] []])"}});
  machine_.now += 1;
  expect({{"xautoclaim s g bob 1000 0 count 1", R"(["2-0" [["1-0" ["f" "v"]]] []])"},
          {"xclaim s g eve 1000 1 justid", "[]"},
          {"xdel s 2", "1"},
          {"xautoclaim s g bob 1000 0", R"(["0-0" [] ["2-0"]])"},
          {"xclaim s g eve 0 3 force idle 70 retrycount 5 justid", R"(["3-0"])"},
          {"xpending s g - + 10", R"([["1-0" "bob" 0 2] ["3-0" "eve" 70 5]])"}});
}

// Otherwise a worker that looks for the entries of a dead one would find none until somebody writes.
TEST_F(Streams, IdleTimesOfReadsFollowTheClock) {
  add_entries(1);
  EXPECT_FALSE(machine_->store().depends_on_time());
  expect({{"xgroup create s g 0", "OK"}, {"xclaim s g ann 0 1 force justid", R"(["1-0"])"}});
  EXPECT_TRUE(machine_->store().depends_on_time());
  machine_.now += 10;
  expect({{"xreadgroup group g bob noack streams s 0", R"(<"s" []>)"}});
  machine_.wall = machine_.now + 500;
  expect({{"xpending s g idle 510 - + 1", R"([["1-0" "ann" 510 1]])"},
          {"xinfo consumers s g", R"([<"name" "ann" "pending" 1 "idle" 510 "inactive" 510> )"
                                  R"(<"name" "bob" "pending" 0 "idle" 500 "inactive" -1>])"},
          {"del s", "1"}});
  EXPECT_FALSE(machine_->store().depends_on_time());
}

TEST_F(Streams, LagIsUnknownWhileADeletedEntryLiesAhead) {
  add_group();
  add_entries(2);
  EXPECT_THAT(machine_.run("xinfo groups s"), testing::EndsWith(R"("entries-read" 2 "lag" 3>])"));
  machine_.run("xdel s 4");
  EXPECT_THAT(machine_.run("xinfo groups s"), testing::EndsWith(R"("entries-read" 2 "lag" nil>])"));
  machine_.run("xreadgroup group g ann streams s >");
  EXPECT_THAT(machine_.run("xinfo groups s"), testing::EndsWith(R"("entries-read" 5 "lag" 0>])"));
}

TEST_F(Streams, AreCopiedRenamedAndExpiredWithTheirGroups) {
  add_group();
  const std::string full = machine_.run("xinfo stream s full");
  expect({{"copy s c", "1"},
          {"xack s g 1 2", "2"},
          {"rename c r", "OK"},
          {"xinfo stream r full", full},
          {"scan 0 match r type stream", R"(["0" ["r"]])"},
          {"object encoding r", R"("stream")"},
          {"lpush r a", wrong_type},
          {"pexpire r 5", "1"},
          {"pexpire s 5", "1"}});
  machine_.now += 5;
  machine_.tell_time();
  EXPECT_EQ(machine_->store().memory(), 0u);
  EXPECT_EQ(machine_->store().hash(), 0u);
}

TEST_F(Streams, OnlyChangesOfEntriesCountForWatch) {
  add_group();
  const auto breaks_watch = [&](const char* line) {
    const Index since = machine_.last();
    machine_.run(line);
    return machine_.apply_transaction({"xlen s"}, {{"s", since}}) == "nil";
  };
  for (const char* line : {"xreadgroup group g ann streams s >", "xack s g 1", "xdel s 9", "xtrim s maxlen 9"})
    EXPECT_FALSE(breaks_watch(line)) << line;
  for (const char* line : {"xadd s * f v", "xdel s 1", "xtrim s maxlen 1", "del s", "xgroup create s g $ mkstream"})
    EXPECT_TRUE(breaks_watch(line)) << line;
}

TEST_F(Streams, TheHashSeesEveryPart) {
  add_group();
  std::set<std::uint64_t> hashes{machine_->store().hash()};
  for (const char* line :
       {"xsetid s 9", "xsetid s 9 entriesadded 7", "xsetid s 9 maxdeletedid 8", "xgroup setid s g 1",
        "xgroup setid s g 1 entriesread 1", "xgroup createconsumer s g bob", "xclaim s g ann 0 1 retrycount 4",
        "xclaim s g ann 0 1 idle 3 justid", "xclaim s g bob 0 2 justid", "xack s g 2", "xtrim s maxlen 2"}) {
    machine_.run(line);
    EXPECT_TRUE(hashes.insert(machine_->store().hash()).second) << line;
  }
}

TEST_F(Streams, WorkersCanEmptyAStreamThatHasFilledTheMemory) {
  add_entries(2000);
  machine_.run("xgroup create s g 0");
  machine_.max_memory = machine_->store().memory();
  const std::string refused = "-" + std::string(errors::out_of_memory);
  expect({{"xadd s * f v", refused},
          {"xgroup create s other 0", refused},
          {"xreadgroup group g ann streams s >", refused},
          {"xreadgroup group g ann count 1 streams s >", R"(<"s" [["1-0" ["f" "v"]]]>)"},
          {"xautoclaim s g bob 0 0 justid", R"(["0-0" ["1-0"] []])"}});
  int reads = 0;
  while (reads < 200 && machine_.run("xreadgroup group g ann count 10 streams s >") != refused)
    ++reads;
  EXPECT_GT(reads, 10);
  EXPECT_LE(machine_->store().memory(), machine_.max_memory + machine_.max_memory / 15 + (70u << 10));
  expect({{"xack s g 1", "1"}, {"xdel s 1", "1"}, {"xtrim s maxlen 0", "1999"}, {"xgroup destroy s g", "1"}});
}

TEST_F(Streams, OneCommandDeliversALimitedNumberOfEntries) {
  add_entries(30);
  machine_.run("xgroup create s g 0");
  machine_.run("xreadgroup group g ann streams s >");
  constexpr std::size_t named = streams::max_deliveries / 20;
  Words args{"xreadgroup", "group", "g", "ann", "streams"};
  args.insert(args.end(), named, "s");
  args.insert(args.end(), named, "0");
  EXPECT_GT(steps_of(*CommandTable::get().find("xreadgroup"), args, machine_->store()), streams::max_deliveries);
  machine_.apply(args);
  expect({{"xpending s g 20 21 2", R"([["20-0" "ann" 0 5001] ["21-0" "ann" 0 1]])"}});
}

TEST_F(Streams, NamesAreLimited) {
  add_group();
  const std::string name(streams::max_name_bytes + 1, 'n');
  const std::uint64_t hash = machine_->store().hash();
  for (const std::string& line : {"xgroup create new " + name + " 0 mkstream", "xgroup createconsumer s g " + name,
                                  "xreadgroup group g " + name + " streams s >", "xclaim s g " + name + " 0 1",
                                  "xautoclaim s g " + name + " 0 0"})
    EXPECT_EQ(machine_.run(line), "-" + std::string(streams::name_too_long));
  EXPECT_EQ(machine_->store().hash(), hash);
}

TEST_F(Streams, AWaiterLearnsWhetherItsReadWouldAnswer) {
  using enum streams::Readiness;
  add_group();
  EXPECT_EQ(readiness("xread streams s nothing 3 0"), nothing);
  EXPECT_EQ(readiness("xread streams nothing s 0 2"), answer);
  EXPECT_EQ(readiness("xreadgroup group g ann streams s >"), answer);
  machine_.run("xdel s 3");
  EXPECT_EQ(readiness("xreadgroup group g ann streams s >"), nothing);
  EXPECT_EQ(readiness("xreadgroup group g bob streams s >"), new_consumer);
  EXPECT_EQ(readiness("xreadgroup group g bob streams s 0"), answer);
  EXPECT_EQ(readiness("xreadgroup group other ann streams s >"), answer);
}

TEST(StreamRules, CoverEveryKeyAfterStreams) {
  const AclRules rules = AclRules::from_text("~a* +@stream");
  const auto allows = [&](const Words& args) { return !rules.denial(*CommandTable::get().find_in(args), args); };
  EXPECT_TRUE(allows({"xread", "count", "1", "streams", "a1", "a2", "0", "0"}));
  EXPECT_FALSE(allows({"xread", "count", "1", "streams", "a1", "b", "0", "0"}));
  EXPECT_FALSE(allows({"xreadgroup", "group", "streams", "a", "streams", "b", ">"}));
  EXPECT_FALSE(allows({"xinfo", "stream", "b"}));
  EXPECT_FALSE(allows({"xgroup", "destroy", "b", "a"}));
}

}  // namespace
}  // namespace keelkv
