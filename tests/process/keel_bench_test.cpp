// keel-bench with real servers and very short runs. Checks that it measures, reports what it skips, and cleans up. No
// test depends on the measured speed.
#include <filesystem>
#include <fstream>
#include <iterator>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "child_process.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

using testing::ContainsRegex;
using testing::HasSubstr;
using testing::Not;

SteadyTime soon() { return std::chrono::steady_clock::now() + std::chrono::seconds(120); }

std::string all_of(ChildOutput& output) {
  output.wait_for([](std::string_view) { return false; }, soon());
  return output.text();
}

class KeelBench : public testing::Test {
 protected:
  KeelBench() { std::filesystem::create_directory(data()); }
  // Puts data and output into directories of the test.
  std::vector<std::string> command(const std::string& bench, const std::string& runs = "1") const {
    return {KEEL_APP_KEEL_BENCH, bench,           "--runs", runs,          "--seconds", "0.2", "--warm-up", "0.1",
            "--folder",          data().string(), "--out",  out().string()};
  }
  [[nodiscard]] std::filesystem::path data() const { return folder_.path() / "data"; }
  [[nodiscard]] std::filesystem::path out() const { return folder_.path() / "out"; }
  [[nodiscard]] std::string written(const char* file) const {
    std::ifstream in(out() / file);
    return {std::istreambuf_iterator<char>(in), {}};
  }

  void expect_interrupted(ChildProcess& bench) const {
    bench.kill(SIGINT);
    EXPECT_EQ(bench.wait(soon()), std::optional(1));
    EXPECT_THAT(all_of(bench.err()), HasSubstr("interrupted"));
    EXPECT_TRUE(std::filesystem::is_empty(data()));
  }

  TemporaryDirectory folder_;
};

TEST_F(KeelBench, ComparesTlsWithPlainText) {
  ChildProcess bench(
      {KEEL_APP_KEEL_BENCH, "tls", "--runs", "1", "--seconds", "0.05", "--warm-up", "0", "--folder", data()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  const std::string table = all_of(bench.out());
  EXPECT_THAT(table, ContainsRegex("Replica with TLS +64 in flight +[0-9]"));
  EXPECT_THAT(table, ContainsRegex("keelkv with TLS +64 clients, -P 16 +[1-9]"));
  // An election on a busy machine fails some commands, and leaves their ratio out.
  for (const std::string what : {"Replica, 64 in flight", "keelkv, 64 clients, -P 16"})
    EXPECT_THAT(table, testing::AnyOf(HasSubstr(what + ": TLS / plain text"), HasSubstr("it has no ratios")));
  EXPECT_TRUE(std::filesystem::is_empty(data()));
}

TEST_F(KeelBench, CountsTheCostsOfACommand) {
  ChildProcess bench({KEEL_APP_KEEL_BENCH, "counts", "--groups", "3", "--in-flight", "2", "--commands", "50",
                      "--no-instructions", "--folder", data()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  EXPECT_THAT(all_of(bench.out()), ContainsRegex("3 groups, 2 in flight +-( +[1-9][0-9.]+){3}"));
  EXPECT_TRUE(std::filesystem::is_empty(data()));
}

TEST_F(KeelBench, CountsATypedMachineWithAndWithoutRecords) {
  ChildProcess bench(
      {KEEL_APP_KEEL_BENCH, "counts", "--typed", "--commands=50", "--no-instructions", "--folder", data()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  EXPECT_THAT(all_of(bench.out()), ContainsRegex("unrecorded, 1 in flight +- +[1-9].*typed, 1 in flight +- +[1-9]"));
}

TEST_F(KeelBench, MeasuresSustainedLoads) {
  ChildProcess bench({KEEL_APP_KEEL_BENCH, "sustained", "--only=tiny,map", "--runs=1", "--seconds=0.2", "--mb=0.1",
                      "--folder", data(), "--out", out()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  const std::string table = all_of(bench.out());
  EXPECT_THAT(table, ContainsRegex("of 0.1 MB / tiny state: a Client's longest pause +[0-9]"));
  EXPECT_THAT(table, ContainsRegex("of 0.1 MB / tiny state: p99 at [0-9,.]+ per second +[0-9]"));
  EXPECT_THAT(table, HasSubstr("less than one snapshot per member"));
  EXPECT_THAT(written("bench.json"), HasSubstr("\"unplanned_elections\":"));
  EXPECT_TRUE(std::filesystem::is_empty(data()));
}

TEST_F(KeelBench, ComparesASnapshotMapWithTheLimit) {
  ChildProcess bench({KEEL_APP_KEEL_BENCH, "sustained", "--only=snapshot-map,limit-map", "--loads=full", "--runs=1",
                      "--seconds=0.2", "--mb=0.1", "--folder", data()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  // An election on a busy machine fails some commands, and leaves their ratio out.
  EXPECT_THAT(all_of(bench.out()), ContainsRegex("limit with that map: commands per second +[0-9]|commands failed"));
}

TEST_F(KeelBench, ComparesMixedCallsWithWritesAndReplicasWithTheLimit) {
  ChildProcess bench({KEEL_APP_KEEL_BENCH, "ratios", "--runs=1", "--seconds=0.2", "--warm-up=0.2", "--folder", data()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  const std::string lines = all_of(bench.out());
  for (const std::string what : {"only writes, Client, 64 in flight", "only writes, Replica, 64 in flight",
                                 "limit, 64 in flight", "round trip of 0.5 ms", "time at 10,000 per second"})
    EXPECT_THAT(lines, ContainsRegex(what + ": [0-9]"));
  EXPECT_TRUE(std::filesystem::is_empty(data()));
}

TEST_F(KeelBench, ComparesManyBusyGroupsWithFew) {
  ChildProcess bench(
      {KEEL_APP_KEEL_BENCH, "groups", "--only=busy", "--groups=100", "--runs=1", "--seconds=0.01", "--folder", data()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  EXPECT_THAT(all_of(bench.out()), ContainsRegex("100 busy groups / 10, 256 in flight: [0-9]"));
}

TEST_F(KeelBench, MeasuresRanges) {
  ChildProcess bench({KEEL_APP_KEEL_BENCH, "groups", "--only=writes,split,move,backup,size", "--ranges=3",
                      "--data-mib=1", "--split-mib=1", "--move-mib=1", "--runs=1", "--seconds=0.01", "--folder",
                      data()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  const std::string lines = all_of(bench.out());
  EXPECT_THAT(lines, ContainsRegex("groups in memory, 1 of each, 256 in flight: [0-9]"));
  EXPECT_THAT(lines, ContainsRegex("writes to a key of the child: [0-9]"));
  EXPECT_THAT(lines, ContainsRegex("while one of 1 MiB moves / usual: [0-9]"));
  EXPECT_THAT(lines, ContainsRegex("one host of three freezes during it / none: [0-9]"));
  EXPECT_THAT(lines, ContainsRegex("memory of a host with 1 MiB in 3 ranges: [1-9]"));
  EXPECT_THAT(lines, ContainsRegex("read of each range: [0-9]"));
  EXPECT_TRUE(std::filesystem::is_empty(data()));
}

TEST_F(KeelBench, MeasuresDeletionsAndColdReadsOfRanges) {
  ChildProcess bench({KEEL_APP_KEEL_BENCH, "groups", "--only=queue,erase,cold-reads", "--jobs=200", "--move-mib=1",
                      "--erased-seconds=0", "--runs=1", "--seconds=0.01", "--folder", data()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  const std::string lines = all_of(bench.out());
  EXPECT_THAT(lines, ContainsRegex("after 200 jobs / after 2: [0-9]"));
  EXPECT_THAT(lines, ContainsRegex("1 MiB were erased key by key: [0-9]"));
  EXPECT_THAT(lines, ContainsRegex("that take 10 ms / usual: [0-9]"));
}

TEST_F(KeelBench, MeasuresAConsumerOfRanges) {
  ChildProcess bench(
      {KEEL_APP_KEEL_BENCH, "groups", "--only=follow", "--ranges=20", "--runs=1", "--seconds=0.1", "--folder", data()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  const std::string lines = all_of(bench.out());
  EXPECT_THAT(lines, ContainsRegex("a consumer of 20 ranges to three hosts: [1-6];"));
  EXPECT_THAT(lines, ContainsRegex("writes per second: [0-9]"));
}

TEST_F(KeelBench, MeasuresAScanAfterErasing) {
  ChildProcess bench({KEEL_APP_KEEL_BENCH, "groups", "--only=scan", "--ranges=3", "--erased-keys=1000", "--runs=1",
                      "--folder", data()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  EXPECT_THAT(all_of(bench.out()), ContainsRegex("erasing 1000 keys / of an empty range: [0-9]"));
}

TEST_F(KeelBench, MeasuresKeelkvAndWritesTableJsonAndPicture) {
  auto words = command("kv");
  words.insert(words.end(), {"--clients", "1,8", "--pipeline", "4", "--against",
                             std::filesystem::path(KEEL_APP_KEELKV).parent_path()});
  ChildProcess bench(words);
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();

  const std::string table = all_of(bench.out());
  const std::string json = written("bench.json");
  for (const char* load : {"1 client", "8 clients", "64 clients, -P 4"}) {
    EXPECT_THAT(table, ContainsRegex("keelkv +" + std::string(load) + " +[1-9]"));
    EXPECT_THAT(json,
                HasSubstr("{\"who\":\"keelkv\",\"load\":\"" + std::string(load) + "\",\"median\":{\"per_second\":"));
  }
  EXPECT_THAT(table, ContainsRegex("keelkv, 8 clients / other build +[0-9]"));
  EXPECT_THAT(json, HasSubstr("\"failures\":0}"));
  EXPECT_THAT(json, Not(ContainsRegex("\"failures\":[1-9]")));
  EXPECT_THAT(json, Not(HasSubstr("\"cpu_us_each\":0,")));
  EXPECT_THAT(written("bench.svg"), HasSubstr("keelkv, 8 clients</text>"));
  EXPECT_TRUE(std::filesystem::is_empty(data()));
}

TEST_F(KeelBench, TakesAndReleasesLocks) {
  ChildProcess bench(command("locks"));
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  const std::string table = all_of(bench.out());
  EXPECT_THAT(table, ContainsRegex("keelkv +64 clients, locks +[1-9]"));
  EXPECT_THAT(table, ContainsRegex("keelkv +64 clients, -P 16, locks +[1-9]"));
  EXPECT_THAT(table, Not(HasSubstr(":0"))) << "a lock was not taken, or not released";
  EXPECT_TRUE(std::filesystem::is_empty(data()));
}

TEST_F(KeelBench, MeasuresSnapshotsOfKeelkv) {
  ChildProcess bench({KEEL_APP_KEEL_BENCH, "snapshot", "--runs", "1", "--seconds", "0.2", "--size", "2", "--commands",
                      "2000", "--folder", data().string()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  const std::string table = all_of(bench.out());
  EXPECT_THAT(table, ContainsRegex("state of 2 MiB +64 clients, snapshot +[1-9]"));
  EXPECT_THAT(table, ContainsRegex("seconds to restart after 2000 commands +[0-9]"));
  EXPECT_TRUE(std::filesystem::is_empty(data()));
}

TEST_F(KeelBench, MeasuresEveryWayToSubmit) {
  ChildProcess bench({KEEL_APP_KEEL_BENCH, "node", "--runs", "1", "--seconds", "0.05", "--in-flight", "4", "--store",
                      "sessions", "--way", "replica,follower,session,client,futures,all", "--folder", data().string()});
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  const std::string lines = all_of(bench.out());
  for (const std::string way : {"replica", "follower", "session", "client", "futures", "all"})
    EXPECT_THAT(lines, ContainsRegex(way + " with sessions, +4 in flight, spin 0 µs: +[1-9][^\n]* 0 failures"));
}

TEST_F(KeelBench, MeasuresANewReplica) {
  ChildProcess bench(command("start"));
  EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
  EXPECT_THAT(all_of(bench.out()), ContainsRegex("a new replica: MiB on disk +[01]\\.[0-9]"));
  EXPECT_TRUE(std::filesystem::is_empty(data()));
}

TEST_F(KeelBench, APeerThatIsNotInstalledIsLeftOut) {
  for (const auto& [peer, line] :
       {std::pair("redis", "note: skipped redis-server: "), std::pair("etcd", "note: skipped etcd: ")}) {
    auto words = command(peer);
    words.insert(words.begin(), {"/usr/bin/env", "PATH=/nonexistent"});
    ChildProcess bench(words);
    EXPECT_EQ(bench.wait(soon()), std::optional(0)) << bench.err().text();
    EXPECT_THAT(all_of(bench.out()), HasSubstr(line));
  }
}

TEST_F(KeelBench, AFolderThatCannotBeUsedIsNamed) {
  for (const char* bench : {"kv", "failover", "node", "catchup", "snapshot"}) {
    ChildProcess process({KEEL_APP_KEEL_BENCH, bench, "--folder", "/nonexistent"});
    EXPECT_EQ(process.wait(soon()), std::optional(1));
    EXPECT_THAT(all_of(process.err()), ContainsRegex("keel-bench: .*/nonexistent/.*No such file or directory"))
        << bench;
  }
}

TEST_F(KeelBench, SessionsAreRefusedWithAStoreThatHasNone) {
  ChildProcess process({KEEL_APP_KEEL_BENCH, "node", "--way", "session"});
  EXPECT_NE(process.wait(soon()).value_or(0), 0);
  EXPECT_THAT(all_of(process.err()), HasSubstr("requires --store sessions"));
}

TEST_F(KeelBench, AnInterruptEndsItsServersAndRemovesTheirData) {
  ChildProcess bench(command("kv", "1000"));
  const auto measures = [](std::string_view said) { return said.find("round 1 of 1000") != said.npos; };
  ASSERT_TRUE(bench.err().wait_for(measures, soon())) << bench.err().text();
  expect_interrupted(bench);
}

TEST_F(KeelBench, AnInterruptEndsTheBenchesOfNodesAndRemovesTheirData) {
  std::string many = "1";
  for (int i = 1; i < 1000; ++i)
    many += ",1";
  ChildProcess node({KEEL_APP_KEEL_BENCH, "node", "--runs", "1", "--seconds", "0.1", "--in-flight", many, "--folder",
                     data().string()});
  const auto measures = [](std::string_view said) { return said.find("in flight") != said.npos; };
  ASSERT_TRUE(node.out().wait_for(measures, soon())) << node.err().text();
  EXPECT_FALSE(std::filesystem::is_empty(data()));
  expect_interrupted(node);

  ChildProcess catchup({KEEL_APP_KEEL_BENCH, "catchup", "--entries", "1000000000", "--folder", data().string()});
  for (const auto late = soon(); std::filesystem::is_empty(data());)
    ASSERT_LT(std::chrono::steady_clock::now(), late);
  expect_interrupted(catchup);
}

}  // namespace
}  // namespace keel::test
