// What a data directory keeps from one start to the next, and what the flags decide.
#include <algorithm>
#include <filesystem>
#include <fstream>
#include <sstream>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"

namespace keel::test {
namespace {

// The log has the peers' old addresses, the flags have the current ones.
TEST(KeelkvDirectory, NodesMoveToOtherAddresses) {
  KeelkvCluster before(3);
  KeelkvCluster after(3);
  ASSERT_TRUE(before.start_all());
  const auto leader = before.await_leader();
  ASSERT_TRUE(leader);
  ASSERT_EQ(before.client(*leader)->call({"SET", "k", "v"}).value_or(RedisReply{}).text, "OK");
  for (std::size_t node = 0; node < 3; ++node) {
    ASSERT_EQ(before.stop(node), std::optional(0));
    std::filesystem::rename(before.data(node), after.data(node));
  }

  ASSERT_TRUE(after.start_all());
  ASSERT_TRUE(after.await_leader());
  for (std::size_t node = 0; node < 3; ++node)
    EXPECT_EQ(after.client(node)->call({"GET", "k"}).value_or(RedisReply{}).text, "v");
}

std::string reply_of(const KeelkvCluster& cluster, std::size_t node, const std::vector<std::string>& command) {
  return cluster.client(node)->call(command).value_or(RedisReply{}).text;
}

// Founds the cluster, gives every node the key k with this value, and stops all nodes.
void found_and_stop(KeelkvCluster& cluster, const std::string& value) {
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_leader());
  ASSERT_EQ(reply_of(cluster, 0, {"SET", "k", value}), "OK");
  ASSERT_TRUE(cluster.await_same_state());
  for (std::size_t node = 0; node < cluster.size(); ++node)
    ASSERT_EQ(cluster.stop(node), std::optional(0));
}

void replace_directory(const std::filesystem::path& directory, const std::filesystem::path& by) {
  std::filesystem::remove_all(directory);
  std::filesystem::rename(by, directory);
}

bool has_text(const std::filesystem::path& directory, std::string_view text) {
  return std::ranges::any_of(std::filesystem::directory_iterator(directory), [&](const auto& file) {
    std::ostringstream whole;
    whole << std::ifstream(file.path(), std::ios::binary).rdbuf();
    return whole.view().contains(text);
  });
}

// Two of three servers start before their disks are mounted. Each refused write has waited longer than a founding takes.
TEST(KeelkvDirectory, TwoEmptyDisksFoundNoSecondCluster) {
  KeelkvCluster cluster(3);
  ASSERT_NO_FATAL_FAILURE(found_and_stop(cluster, "old"));
  for (const std::size_t node : {0, 1}) {
    std::filesystem::rename(cluster.data(node), cluster.data(node) + ".unmounted");
    ASSERT_TRUE(cluster.start(node));
  }
  for (const std::size_t node : {0, 1})
    ASSERT_TRUE(says(cluster.process(node), "waits for node 3 to say whether a cluster exists"));
  EXPECT_THAT(reply_of(cluster, 0, {"SET", "k", "new"}), testing::StartsWith("CLUSTERDOWN "));

  ASSERT_TRUE(cluster.start(2));
  for (const std::size_t node : {0, 1})
    ASSERT_TRUE(says(cluster.process(node), "waits for its cluster to elect a leader"));
  EXPECT_THAT(reply_of(cluster, 1, {"SET", "k", "new"}), testing::StartsWith("CLUSTERDOWN "));
  EXPECT_FALSE(cluster.await_leader(0, std::chrono::milliseconds(100)));

  for (const std::size_t node : {0, 1}) {
    ASSERT_EQ(cluster.stop(node), std::optional(0));
    replace_directory(cluster.data(node), cluster.data(node) + ".unmounted");
  }
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_same_state());
  for (std::size_t node = 0; node < 3; ++node)
    EXPECT_EQ(reply_of(cluster, node, {"GET", "k"}), "old");
}

// The copy has the best chance while the original is down. Only its own address differs from the original's flags.
TEST(KeelkvDirectory, ACopyAtAnotherAddressGetsNothing) {
  KeelkvCluster cluster(3);
  const KeelkvCluster staging(1);
  ASSERT_NO_FATAL_FAILURE(found_and_stop(cluster, "old"));
  std::filesystem::copy(cluster.data(2), staging.data(0), std::filesystem::copy_options::recursive);
  for (const std::size_t node : {0, 1})
    ASSERT_TRUE(cluster.start(node));
  ChildProcess copy({KEEL_APP_KEELKV, "--id", "3", "--cluster",
                     "1=" + cluster.peer_address(0) + ",2=" + cluster.peer_address(1) + ",3=" + staging.peer_address(0),
                     "--listen", "127.0.0.1:" + std::to_string(staging.port(0)), "--data", staging.data(0)});
  ASSERT_TRUE(copy.out().wait_for([](std::string_view said) { return said.contains(" ready: "); }, in(patience)));
  ASSERT_TRUE(cluster.await_leader());

  const std::string later = "written-after-the-copy";
  ASSERT_EQ(reply_of(cluster, 0, {"SET", "k", later}), "OK");
  EXPECT_NE(reply_of(staging, 0, {"FLUSHALL"}), "OK");  // in an outage, keelkv may close the connection

  ASSERT_TRUE(cluster.start(2)) << "the original is not locked out";
  ASSERT_TRUE(cluster.await_same_state());
  for (std::size_t node = 0; node < 3; ++node)
    EXPECT_EQ(reply_of(cluster, node, {"GET", "k"}), later);
  EXPECT_TRUE(has_text(cluster.data(2), later));
  EXPECT_FALSE(has_text(staging.data(0), later));
}

// All nodes start with empty directories, and begin a new cluster with the same name, members and addresses. A directory
// of the old one comes back, and must not join even if it is told to forget the others. scenario: D-07
TEST(KeelkvDirectory, ClustersThatBeganAlikeDoNotMix) {
  KeelkvCluster cluster(3);
  ASSERT_NO_FATAL_FAILURE(found_and_stop(cluster, "old"));
  std::filesystem::rename(cluster.data(2), cluster.data(2) + ".old");
  for (const std::size_t node : {0, 1})
    std::filesystem::remove_all(cluster.data(node));
  ASSERT_NO_FATAL_FAILURE(found_and_stop(cluster, "new"));
  replace_directory(cluster.data(2), cluster.data(2) + ".old");

  ASSERT_TRUE(cluster.start(2, [] {}, {"--forget", "1,2"}));
  const std::string is_foreign = " belongs to another cluster that began with the same name, members and addresses";
  for (const std::size_t node : {0, 1}) {  // one at a time, because a leader would stop node 3
    ASSERT_TRUE(cluster.start(node));
    EXPECT_TRUE(says(cluster.process(node), "node 3" + is_foreign));
    EXPECT_TRUE(says(cluster.process(2), "node " + std::to_string(node + 1) + is_foreign));
    ASSERT_EQ(cluster.stop(node), std::optional(0));
  }
  ASSERT_TRUE(cluster.start_all());
  ASSERT_TRUE(cluster.await_leader());
  EXPECT_EQ(cluster.process(2).wait(in(patience)), std::optional(1));
  EXPECT_EQ(reply_of(cluster, 0, {"GET", "k"}), "new");
}

// The cluster id depends on the addresses of the first start, which a new directory does not know. scenario: D-07
TEST(KeelkvDirectory, ANodeThatMovedAndLostItsDirectoryIsToldHowToJoin) {
  for (const bool names_first_cluster : {false, true}) {
    SCOPED_TRACE(names_first_cluster ? "with --first-cluster" : "without --first-cluster");
    KeelkvCluster cluster(3);
    const ReservedPort admin_port;
    const std::string admin = "127.0.0.1:" + std::to_string(admin_port.number());
    std::vector<std::string> flags;
    if (names_first_cluster) flags = {"--first-cluster", cluster.command(0)[4]};
    ASSERT_NO_FATAL_FAILURE(found_and_stop(cluster, "v"));
    std::filesystem::remove_all(cluster.data(2));
    cluster.move(2);
    ASSERT_TRUE(cluster.start(0, [] {}, {"--admin", admin}));
    ASSERT_TRUE(cluster.start(1));

    ASSERT_TRUE(cluster.start(2, [] {}, flags));
    ASSERT_TRUE(says(cluster.process(2), "run 'keelctl move 3 " + cluster.peer_address(2) + "'"));
    const std::vector<std::string> move{KEEL_APP_KEELCTL, "move", "3", cluster.peer_address(2), "--admin", admin};
    for (const SteadyTime deadline = in(patience); run(move).status != 0;)  // an election may get in between
      ASSERT_LT(std::chrono::steady_clock::now(), deadline);
    ASSERT_TRUE(says(cluster.process(2), "node 3 has joined the cluster and has a vote"));
    ASSERT_TRUE(cluster.await_same_state());
    const auto value = cluster.client(2)->call({"KEEL", "GET", "k"});
    ASSERT_TRUE(value && value->items.size() == 2);
    EXPECT_EQ(value->items[1].text, "v");
    ASSERT_EQ(cluster.stop(2), std::optional(0));
    EXPECT_TRUE(cluster.start(2)) << "the directory now knows the first cluster";
    EXPECT_TRUE(cluster.await_same_state());
  }
}

void flip_a_byte_of(const std::filesystem::path& file, std::string_view text) {
  std::fstream bytes(file, std::ios::in | std::ios::out | std::ios::binary);
  const std::string whole((std::istreambuf_iterator<char>(bytes)), std::istreambuf_iterator<char>());
  const std::size_t at = whole.find(text);
  ASSERT_NE(at, std::string::npos);
  bytes.clear();
  bytes.seekp(static_cast<std::streamoff>(at));
  bytes.put(static_cast<char>(text.front() ^ 1));
}

// Supervisors do not restart a server that exits with status 74. scenario: D-03
TEST(KeelkvDirectory, ADamagedLogEndsAsAFailedDisk) {
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());
  for (const char* value : {"first-value", "second-value", "third-value"})
    ASSERT_EQ(cluster.client(0)->call({"SET", "k", value}).value_or(RedisReply{}).text, "OK");
  ASSERT_EQ(cluster.stop(0), std::optional(0));
  flip_a_byte_of(std::filesystem::path(cluster.data(0)) / "log-00000001", "first-value");

  const Ended ended = run(cluster.command(0));
  EXPECT_EQ(ended.status, std::optional(74));
  EXPECT_THAT(ended.err, testing::StartsWith("keelkv: " + cluster.data(0) + ": "));
}

void flip_last_bit_of_log(const std::filesystem::path& file) {
  std::fstream bytes(file, std::ios::in | std::ios::out | std::ios::binary);
  const std::string whole((std::istreambuf_iterator<char>(bytes)), std::istreambuf_iterator<char>());
  const std::size_t last = whole.find_last_not_of('\0');
  ASSERT_NE(last, std::string::npos);
  bytes.clear();
  bytes.seekp(static_cast<std::streamoff>(last));
  bytes.put(static_cast<char>(whole[last] ^ 1));
}

// Damage to the last record is not mistaken for an unfinished write: the node does not start with fewer keys.
// scenario: D-03
TEST(KeelkvDirectory, DamageAtTheLogsEndIsNotCutOff) {
  for (const bool killed : {false, true}) {
    KeelkvCluster cluster(1);
    ASSERT_TRUE(cluster.start(0));
    ASSERT_TRUE(cluster.await_leader());
    const auto client = cluster.client(0);
    for (int key = 0; key < 50; ++key)
      ASSERT_EQ(client->call({"SET", "key" + std::to_string(key), "v"}).value_or(RedisReply{}).text, "OK");
    killed ? cluster.kill(0) : static_cast<void>(cluster.stop(0));
    flip_last_bit_of_log(std::filesystem::path(cluster.data(0)) / "log-00000001");

    const Ended ended = run(cluster.command(0));
    EXPECT_EQ(ended.status, std::optional(74)) << (killed ? "after SIGKILL" : "after SIGTERM");
    EXPECT_THAT(ended.err, testing::HasSubstr("keelkv: " + cluster.data(0) + ": "));
  }
}

TEST(KeelkvDirectory, AFileThatCannotBeReadEndsAsAFailedDisk) {
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0));
  ASSERT_EQ(cluster.stop(0), std::optional(0));
  for (const char* name : {"notes", "identity"}) {
    const std::filesystem::path file = std::filesystem::path(cluster.data(0)) / name;
    std::filesystem::remove(file);
    std::filesystem::create_directory(file);  // opening it for writing fails, even for root
    const Ended ended = run(cluster.command(0));
    EXPECT_EQ(ended.status, std::optional(74)) << name;
    EXPECT_THAT(ended.err, testing::StartsWith("keelkv: " + cluster.data(0) + ": open " + name)) << name;
    std::filesystem::remove(file);
  }
}

}  // namespace
}  // namespace keel::test
