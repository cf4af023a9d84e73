// A disk that fails while keelkv runs, and a full log.
#include <algorithm>
#include <array>
#include <filesystem>
#include <fstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "failing_writes.hpp"
#include "keelkv_cluster.hpp"
#include "small_volume.hpp"

namespace keel::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

std::vector<std::string> write_of(int number) {
  return {"SET", "k" + std::to_string(number), std::to_string(number) + std::string(20'000, 'v')};
}

// hazard: H50
TEST(KeelkvDisk, AWriteThatFailsEndsTheNodeWithStatus74AndLosesNothing) {
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0, fail_late_writes));
  ASSERT_TRUE(cluster.await_leader());
  const auto client = cluster.client(0);
  int acknowledged = 0;
  std::optional<RedisReply> reply;
  while ((reply = client->call(write_of(acknowledged))) && !reply->is_error())
    ++acknowledged;
  EXPECT_TRUE(!reply || reply->word() == "TIMEOUT") << reply->text;
  EXPECT_GT(acknowledged, 5);
  EXPECT_LT(acknowledged, 40);
  EXPECT_EQ(cluster.process(0).wait(in(patience)), std::optional(74));
  EXPECT_THAT(all_said(cluster.process(0).err()),
              AllOf(HasSubstr("keelkv: " + cluster.data(0)), HasSubstr(" log-0000000"), HasSubstr("Input/output error"),
                    HasSubstr("replace or repair the disk")));

  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());
  const auto again = cluster.client(0);
  for (int i = 0; i < acknowledged; ++i) {
    const auto value = again->call({"GET", "k" + std::to_string(i)});
    ASSERT_TRUE(value);
    EXPECT_EQ(value->text, write_of(i)[2]);
  }
}

// hazard: H50 (a disk that cannot sync is detected before the node acknowledges anything)
TEST(KeelkvDisk, ANodeWhoseDiskCannotSyncDoesNotStart) {
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0));
  ASSERT_EQ(cluster.stop(0), std::optional(0));
  ChildProcess process(cluster.command(0), fail_syncs);
  EXPECT_EQ(process.wait(in(patience)), std::optional(74));
  const std::string said = all_said(process.err());
  EXPECT_THAT(said, AllOf(StartsWith("keelkv: " + cluster.data(0)), HasSubstr("Input/output error"),
                          HasSubstr("replace or repair the disk, then start this node again")));
  EXPECT_EQ(std::ranges::count(said, '\n'), 1) << said;
  ASSERT_TRUE(cluster.start(0));
}

// scenario: D-04 (not status 74, after which a supervisor would not restart it: space may become free)
TEST(KeelkvDisk, AFirstStartOnAFullDiskCanBeRepeated) {
  KeelkvCluster cluster(1);
  ChildProcess process(cluster.command(0), leave_no_space);
  EXPECT_EQ(process.wait(in(patience)), std::optional(1));
  EXPECT_THAT(all_said(process.err()), AllOf(HasSubstr("No space left on device"), HasSubstr("make room on the disk")));
  ASSERT_TRUE(cluster.start(0));
  EXPECT_TRUE(cluster.await_leader());
}

// The leader hands over before its process ends: by themselves, the others would not campaign for half a minute.
// hazard: H50, H53
TEST(KeelkvDisk, TheOthersGoOnWhenTheLeadersDiskFails) {
  const std::vector<std::string> patient = {"--election-timeout", "30s"};
  const std::vector<std::string> quick = {"--election-timeout", "300ms"};
  KeelkvCluster cluster(3, {"--heartbeat", "30ms"});
  ASSERT_TRUE(cluster.start(1, [] {}, patient));
  ASSERT_TRUE(cluster.start(2, [] {}, patient));
  ASSERT_TRUE(cluster.start(0, fail_late_writes, quick));
  ASSERT_EQ(cluster.await_leader(), std::optional<std::size_t>(0));
  ASSERT_TRUE(cluster.await_same_state());    // all nodes know the leader
  ASSERT_TRUE(cluster.await_acquaintance());  // a vote counts only between nodes that have met
  const auto client = cluster.client(1);
  std::vector<int> acknowledged;
  const auto write = [&](int i) {
    const auto reply = client->call(write_of(i));
    if (reply && !reply->is_error()) acknowledged.push_back(i);
  };
  int next = 0;
  while (!cluster.process(0).wait(in(std::chrono::milliseconds(0))) && next < 1000)
    write(next++);
  ASSERT_EQ(cluster.process(0).wait(in(patience)), std::optional(74));
  all_said(cluster.process(0).err());
  ASSERT_TRUE(cluster.await_leader(cluster.led_term(0), std::chrono::seconds(20)))
      << cluster.process(0).err().text() << cluster.process(1).err().text() << cluster.process(2).err().text();
  for (const int end = next + 20; next < end;)
    write(next++);
  EXPECT_GT(acknowledged.size(), 25u);
  ASSERT_TRUE(cluster.start(0, [] {}, quick));
  ASSERT_TRUE(cluster.await_same_state());
  const auto healed = cluster.client(0);
  for (const int i : acknowledged) {
    const auto value = healed->call({"GET", "k" + std::to_string(i)});
    ASSERT_TRUE(value);
    EXPECT_EQ(value->text, write_of(i)[2]);
  }
}

// Three nodes with a small file system each. Only the leader's becomes full.
class KeelkvFullDisk : public testing::Test {
 protected:
  void SetUp() override {
    if (!volumes_[0].is_ready()) GTEST_SKIP() << "this needs root: it mounts a small file system";
    ASSERT_TRUE(cluster_.start_all());
    ASSERT_TRUE(cluster_.await_same_state());
    leader_ = cluster_.await_leader().value();
  }

  void expect_another_to_lead() {
    const std::uint64_t term = cluster_.led_term(leader_);
    const auto anybody = cluster_.client((leader_ + 1) % 3);
    std::optional<std::size_t> successor;
    const auto deadline = in(patience);
    for (int i = 0; !successor && std::chrono::steady_clock::now() < deadline; ++i) {
      anybody->call(write_of(i % 100));
      if (i % 10 == 0) successor = cluster_.await_leader(term, std::chrono::milliseconds(1));
    }
    ASSERT_TRUE(successor);
    ASSERT_NE(*successor, leader_);
    const auto client = cluster_.client(*successor);
    for (int i = 0; i < 20; ++i)
      EXPECT_EQ(client->call(write_of(i)).value_or(RedisReply{}).text, "OK");
    EXPECT_TRUE(says(cluster_.process(leader_), full));
    for (std::size_t node = 0; node < cluster_.size(); ++node)
      EXPECT_EQ(times_said(node, full), node == leader_ ? 1 : 0) << cluster_.process(node).err().text();
    volumes_.at(leader_).remove_others();
    EXPECT_TRUE(cluster_.await_same_state());
  }

  int times_said(std::size_t node, std::string_view words) {
    const std::string said = cluster_.process(node).err().text();
    int times = 0;
    for (std::size_t at = 0; (at = said.find(words, at)) != std::string::npos; ++at)
      ++times;
    return times;
  }

  static constexpr std::string_view full = "this node's disk is almost full";
  KeelkvCluster cluster_{3, {"--segment-size", "1mb", "--max-log-bytes", "64mb"}};
  std::array<SmallVolume, 3> volumes_{SmallVolume(cluster_.data(0)), SmallVolume(cluster_.data(1)),
                                      SmallVolume(cluster_.data(2))};
  std::size_t leader_ = 0;
};

TEST_F(KeelkvFullDisk, ALeaderWithoutSpaceHandsOver) {
  volumes_.at(leader_).take_all_bytes();
  expect_another_to_lead();
}

TEST_F(KeelkvFullDisk, ALeaderWithoutInodesHandsOver) {
  volumes_.at(leader_).take_all_inodes();
  expect_another_to_lead();
}

// Flips a bit of the first occurrence of `words` in a node's log.
bool damage(const KeelkvCluster& cluster, std::size_t node, const std::string& words) {
  for (const auto& entry : std::filesystem::directory_iterator(cluster.data(node))) {
    std::fstream file(entry.path(), std::ios::binary | std::ios::in | std::ios::out);
    const std::string bytes(std::istreambuf_iterator<char>(file), {});
    const std::size_t at = bytes.find(words);
    if (at == std::string::npos) continue;
    file.clear();
    file.seekp(static_cast<std::streamoff>(at));
    file.put(static_cast<char>(words[0] ^ 1));
    return file.flush().good();
  }
  return false;
}

// The third node has an intact copy.
TEST(KeelkvDisk, ALeaderThatCannotReadWhatAFollowerLacksHandsOver) {
  KeelkvCluster cluster(3, {"--segment-size", "1mb", "--log-cache", "1mb"});
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_same_state());
  const std::size_t leader = cluster.await_leader().value();
  const std::size_t follower = (leader + 1) % 3;
  cluster.kill(follower);
  const auto client = cluster.client(leader);
  EXPECT_EQ(client->call({"SET", "old", "a value to be damaged"}).value_or(RedisReply{}).text, "OK");
  for (int i = 0; i < 100; ++i)
    ASSERT_EQ(client->call(write_of(i)).value_or(RedisReply{}).text, "OK");
  const std::uint64_t term = cluster.led_term(leader);
  ASSERT_TRUE(damage(cluster, leader, "a value to be damaged"));
  ASSERT_TRUE(cluster.start(follower));
  const auto takes_over = [&](std::string_view log) { return last_led_term(log) > term; };
  EXPECT_TRUE(cluster.process(3 - leader - follower).err().wait_for(takes_over, in(patience)));
  EXPECT_TRUE(cluster.await_same_state());
  EXPECT_THAT(cluster.process(leader).err().text(), HasSubstr("cannot read entries"));
}

// scenario: D-03
TEST(KeelkvDisk, ADamagedLogIsRepairedFromTheOthers) {
  KeelkvCluster cluster(3);
  ASSERT_TRUE(cluster.start_all());
  const std::size_t leader = cluster.await_leader().value();
  const std::size_t victim = (leader + 1) % 3;
  const auto client = cluster.client(leader);
  for (int i = 0; i < 20; ++i)
    ASSERT_EQ(client->call(write_of(i)).value_or(RedisReply{}).text, "OK");
  ASSERT_TRUE(cluster.await_same_state());
  cluster.kill(victim);
  ASSERT_TRUE(damage(cluster, victim, write_of(15)[2]));  // in the last segment, which a start reads
  ASSERT_TRUE(cluster.start(victim));
  EXPECT_TRUE(says(cluster.process(victim), "in the log is damaged; this node does not lead until"));
  EXPECT_TRUE(says(cluster.process(victim), "repaired: the log is complete again"));
  EXPECT_TRUE(cluster.await_same_state());
  // The leader is lost, so the repaired node's vote is needed.
  const std::uint64_t term = cluster.led_term(leader);
  cluster.kill(leader);
  ASSERT_TRUE(cluster.await_leader(term));
  const auto value = cluster.client(victim)->call({"GET", "k10"});
  ASSERT_TRUE(value);
  EXPECT_EQ(value->text, write_of(10)[2]);
}

// Snapshots replace the log's beginning, so it may be much smaller than what is written. If writes are faster than
// snapshots, some fail with a specific error meanwhile.
TEST(KeelkvDisk, ASmallLogIsEnough) {
  KeelkvCluster cluster(1, {"--segment-size", "64kb", "--max-log-bytes", "1mb"});
  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());
  const auto client = cluster.client(0);
  constexpr int writes = 300;
  const auto deadline = in(patience);
  for (int i = 0; i < writes;) {
    const auto reply = client->call(write_of(i));
    ASSERT_TRUE(reply);
    if (!reply->is_error()) ++i;
    ASSERT_TRUE(!reply->is_error() || reply->word() == "BUSY") << reply->text;
    ASSERT_LT(std::chrono::steady_clock::now(), deadline) << reply->text;
  }
  EXPECT_EQ(cluster.stop(0), std::optional(0));
  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());
  const auto again = cluster.client(0);
  EXPECT_EQ(again->call({"DBSIZE"}).value_or(RedisReply{}).integer, writes);
  EXPECT_EQ(again->call({"GET", "k0"}).value_or(RedisReply{}).text, write_of(0)[2]);
}

// The volume is smaller than the reserve that snapshots usually leave for the log.
TEST(KeelkvDisk, DataThatHasOutgrownTheDiskCanBeDeleted) {
  KeelkvCluster cluster(1, {"--segment-size", "1mb", "--max-log-bytes", "64mb"});
  const SmallVolume volume(cluster.data(0));
  if (!volume.is_ready()) GTEST_SKIP() << "this needs root: it mounts a small file system";
  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());
  const auto client = cluster.client(0);
  const auto deadline = in(patience);
  const auto insist = [&](const std::vector<std::string>& command) {
    while (client->call(command).value_or(RedisReply{}).text != "OK") {
      if (std::chrono::steady_clock::now() >= deadline) return false;
    }
    return true;
  };
  const std::string value(250'000, 'v');
  const auto says_no_fit = [&] { return cluster.process(0).err().text().contains("not enough disk space"); };
  for (int key = 0; !says_no_fit() && std::chrono::steady_clock::now() < deadline;) {
    if (client->call({"SET", std::to_string(key), value}).value_or(RedisReply{}).text == "OK") ++key;
  }
  ASSERT_TRUE(says_no_fit());
  ASSERT_TRUE(insist({"FLUSHALL"}));
  for (int i = 0; i < 200; ++i)
    ASSERT_TRUE(insist({"SET", "key", value})) << "more than the volume holds: write " << i;
}

}  // namespace
}  // namespace keel::test
