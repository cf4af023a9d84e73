// keelctl on the data of real keelkv processes.
#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <map>
#include <thread>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keelkv_cluster.hpp"
#include "small_volume.hpp"

namespace keel::test {
namespace {

namespace fs = std::filesystem;
using testing::AllOf;
using testing::ContainsRegex;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::Not;

constexpr std::optional<int> done = 0;
constexpr std::optional<int> damaged = 1;
constexpr std::optional<int> refused = 2;

Ended keelctl(std::vector<std::string> words) {
  words.insert(words.begin(), KEEL_APP_KEELCTL);
  return run(std::move(words));
}

std::string bytes_of(const fs::path& file) {
  std::ifstream in(file, std::ios::binary);
  return {std::istreambuf_iterator<char>(in), {}};
}

// All files of a directory, with their times.
std::map<std::string, std::pair<std::string, fs::file_time_type>> everything_in(const fs::path& directory) {
  std::map<std::string, std::pair<std::string, fs::file_time_type>> files;
  for (const auto& entry : fs::directory_iterator(directory))
    files[entry.path().filename()] = {bytes_of(entry.path()), entry.last_write_time()};
  return files;
}

// Flips a bit of this text, in the only file of this kind that has it.
void damage(const fs::path& directory, const std::string& prefix, const std::string& text) {
  for (const auto& entry : fs::directory_iterator(directory)) {
    const std::string name = entry.path().filename();
    if (!name.starts_with(prefix)) continue;
    std::string bytes = bytes_of(entry.path());
    const std::size_t at = bytes.find(text);
    if (at == std::string::npos) continue;
    bytes[at] ^= 4;
    std::ofstream(entry.path(), std::ios::binary) << bytes;
    return;
  }
  FAIL() << text << " is in no file " << prefix << "*";
}

// A node that was stopped after it had saved a snapshot and written more.
class StoppedKeelkv : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(cluster_.start(0));
    ASSERT_TRUE(cluster_.await_leader());
    const auto client = cluster_.client(0);
    for (const std::vector<std::string>& command : std::vector<std::vector<std::string>>{
             {"SET", "before", "in-the-snapshot"}, {"SAVE"}, {"SET", "after", "in-the-log"}, {"SET", "last", "word"}})
      ASSERT_EQ(client->call(command).value().text, "OK");
  }
  void stop() { ASSERT_EQ(cluster_.stop(0), done); }
  [[nodiscard]] std::string data() const { return cluster_.data(0); }

  KeelkvCluster cluster_{1};
};

TEST_F(StoppedKeelkv, ShowsItsLogAndSnapshots) {
  const Ended early = keelctl({"log", "dump", data()});
  EXPECT_EQ(early.status, refused);
  EXPECT_THAT(early.err, HasSubstr(data() + ": a node is running on this directory: stop it, or read a copy\n"));
  stop();
  const auto before = everything_in(data());
  const Ended dump = keelctl({"log", "dump", data()});
  EXPECT_EQ(dump.status, done) << dump.err;
  EXPECT_THAT(dump.out, AllOf(ContainsRegex(" +1 +1 +genesis .* cluster keelkv, members 1=127.0.0.1:"),
                              HasSubstr("SET before in-the-snapshot\n"), HasSubstr("SET last word\n")));
  const Ended json = keelctl({"log", "dump", data(), "--json", "--from", "5", "--to", "5"});
  EXPECT_EQ(std::ranges::count(json.out, '\n'), 1);
  EXPECT_THAT(json.out, ContainsRegex(R"(^\{"index":5,"term":[0-9]+,"kind":"command",)"));

  const Ended log = keelctl({"log", "verify", data()});
  EXPECT_EQ(log.status, done) << log.err;
  EXPECT_THAT(log.out, ContainsRegex("^log of node 1 of cluster \"keelkv\": entries 1 to [0-9]+, .*: no damage\n$"));
  EXPECT_THAT(log.err, IsEmpty()) << "no progress bar without a terminal";
  const Ended list = keelctl({"snapshot", "list", data()});
  EXPECT_EQ(list.status, done) << list.err;
  EXPECT_THAT(list.out, ContainsRegex("^snapshot at entry [0-9]+ of term [0-9]+, time 20.*, checksum [0-9a-f]{16}\n$"));
  const Ended snapshots = keelctl({"snapshot", "verify", data()});
  EXPECT_EQ(snapshots.status, done) << snapshots.err;
  EXPECT_THAT(snapshots.out, HasSubstr(": no damage\n"));
  EXPECT_TRUE(everything_in(data()) == before) << "keelctl changed something";
}

// scenario: D-03
TEST_F(StoppedKeelkv, NamesWhatAFlippedBitDamaged) {
  stop();
  damage(data(), "log-", "in-the-log");
  damage(data(), "snapshot-", "in-the-snapshot");
  const auto before = everything_in(data());
  const Ended log = keelctl({"log", "verify", data()});
  EXPECT_EQ(log.status, damaged) << log.err;
  EXPECT_THAT(log.out, ContainsRegex(data() + "/log-00000001 at byte [0-9]+: damaged entry: entry [0-9]+\n"));
  const Ended dump = keelctl({"log", "dump", data()});
  EXPECT_EQ(dump.status, damaged);
  EXPECT_THAT(dump.out, AllOf(HasSubstr("SET last word\n"), Not(HasSubstr("SET after"))));
  EXPECT_THAT(dump.err, ContainsRegex("^keelctl: cannot read entry [0-9]+: log-00000001 at byte "));
  const Ended snapshots = keelctl({"snapshot", "verify", data()});
  EXPECT_EQ(snapshots.status, damaged);
  EXPECT_THAT(snapshots.err, HasSubstr("snapshot-00000001.part-000001: checksum mismatch"));
  EXPECT_TRUE(everything_in(data()) == before) << "keelctl changed something";
}

std::string address_of(const KeelkvCluster& cluster, std::size_t node) {
  return "127.0.0.1:" + std::to_string(cluster.port(node));
}

// Makes the directories of another cluster from a backup.
void restore(const std::string& file, const KeelkvCluster& into, const std::string& name) {
  for (std::size_t node = 0; node < into.size(); ++node) {
    const std::vector<std::string> start = into.command(node);  // keelkv --id N --cluster LIST ...
    const Ended restored =
        keelctl({"restore", file, into.data(node), start[1], start[2], start[3], start[4], "--name", name});
    ASSERT_EQ(restored.status, done) << restored.err;
    EXPECT_THAT(restored.out, HasSubstr("of the new cluster \"" + name + "\", with the data of \"keelkv\" up to"));
  }
}

// Writes numbers, one after the other, until it is told to stop.
class CountingClient {
 public:
  explicit CountingClient(std::uint16_t port) : client_(port), thread_([this] { run(); }) {}
  ~CountingClient() { stop(); }
  [[nodiscard]] int acknowledged() const { return acknowledged_; }
  void stop() {
    stopping_ = true;
    if (thread_.joinable()) thread_.join();
  }

 private:
  void run() {
    while (!stopping_) {
      const std::string number = std::to_string(acknowledged_ + 1);
      const auto reply = client_.call({"MSET", "count", number, "n" + number, std::string(1000, 'v')});
      if (reply && reply->text == "OK") ++acknowledged_;
    }
  }

  RedisClient client_;
  std::atomic<int> acknowledged_ = 0;
  std::atomic<bool> stopping_ = false;
  std::thread thread_;
};

TEST(KeelctlBackup, IsConsistentWhileAClientWritesAndBecomesANewCluster) {
  const TemporaryDirectory folder;
  const std::string file = folder.path() / "backup";
  KeelkvCluster old(3);
  ASSERT_TRUE(old.start_all());
  const auto leader = old.await_leader();
  ASSERT_TRUE(leader);
  const std::size_t follower = (*leader + 1) % 3;
  CountingClient writer(old.port(*leader));
  while (writer.acknowledged() < 200)
    std::this_thread::yield();
  const int before = writer.acknowledged();
  const Ended backup = keelctl({"backup", "--from", address_of(old, follower), file});
  const int after = writer.acknowledged();
  ASSERT_EQ(backup.status, done) << backup.err;
  EXPECT_THAT(backup.out, ContainsRegex("/backup: backup of cluster \"keelkv\" up to entry [0-9]+ of term "));
  while (writer.acknowledged() == after)
    std::this_thread::yield();
  writer.stop();
  EXPECT_EQ(keelctl({"snapshot", "verify", file}).status, done);

  KeelkvCluster fresh(3, {"--name", "restored"});
  restore(file, fresh, "restored");
  ASSERT_TRUE(fresh.start_all());
  const auto first = fresh.await_leader();
  ASSERT_TRUE(first);
  const auto client = fresh.client(*first);
  const int count = std::stoi(client->call({"GET", "count"}).value().text);
  EXPECT_GE(count, before) << "it has everything that was acknowledged before";
  EXPECT_LE(count, after + 1);
  EXPECT_EQ(client->call({"DBSIZE"}).value().integer, count + 1) << "and nothing in part";
  EXPECT_EQ(client->call({"SET", "new", "value"}).value().text, "OK");
  EXPECT_TRUE(fresh.await_same_state());
  fresh.kill(*first);
  ASSERT_TRUE(fresh.await_leader(fresh.led_term(*first)));
  ASSERT_TRUE(fresh.start(*first));
  EXPECT_TRUE(fresh.await_same_state());
}

TEST(KeelctlBackup, SaysWhatIsWrong) {
  const TemporaryDirectory folder;
  const std::string file = folder.path() / "backup";
  const std::string secret = folder.path() / "secret";
  KeelkvCluster cluster(1, {"--requirepass", "sesame"});
  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());
  const std::string from = address_of(cluster, 0);
  const auto complaint = [&](std::vector<std::string> words) {
    words.insert(words.begin(), {"backup", "--from"});
    const Ended ended = keelctl(words);
    EXPECT_EQ(ended.status, refused);
    return ended.err;
  };
  EXPECT_THAT(complaint({from, file}), HasSubstr(from + ": this node requires a password: set --password-file, or "));
  std::ofstream(secret) << "guess\n";
  EXPECT_THAT(complaint({from, file, "--password-file", secret}), HasSubstr(from + ": WRONGPASS "));
  EXPECT_THAT(complaint({from, file, "--password-file", secret + "x"}), HasSubstr("cannot read the password from "));
  const std::string nobody = "127.0.0.1:" + std::to_string(ReservedPort().number());
  EXPECT_THAT(complaint({nobody, file}), HasSubstr(nobody + ": connect: Connection refused\n"));
  EXPECT_THAT(complaint({"nowhere", file}), HasSubstr("invalid address 'nowhere': expected HOST:PORT"));
  EXPECT_FALSE(fs::exists(file));

  std::ofstream(secret) << "sesame\n";
  EXPECT_EQ(keelctl({"backup", "--from", from, file, "--password-file", secret}).status, done);
  EXPECT_THAT(complaint({from, file, "--password-file", secret}), HasSubstr("create " + file + ": File exists\n"));
  EXPECT_THAT(complaint({from, "/dev/full/x"}), HasSubstr("open directory /dev/full: Not a directory\n"));
  EXPECT_EQ(std::distance(fs::directory_iterator(folder.path()), {}), 2) << "nothing is left behind";
}

// A majority is lost for good.
TEST(KeelctlBackup, SavesWhatTheLastNodeHas) {
  const TemporaryDirectory folder;
  const std::string file = folder.path() / "backup";
  KeelkvCluster cluster(3, {"--election-timeout", "300ms", "--heartbeat", "50ms"});
  ASSERT_TRUE(cluster.start_all());
  const auto leader = cluster.await_leader();
  ASSERT_TRUE(leader);
  ASSERT_EQ(cluster.client(*leader)->call({"SET", "k", "v"}).value().text, "OK");
  ASSERT_TRUE(cluster.await_same_state());
  cluster.kill(*leader);
  cluster.kill((*leader + 1) % 3);
  const std::string from = address_of(cluster, (*leader + 2) % 3);
  const Ended fresh = keelctl({"backup", "--from", from, file});
  EXPECT_EQ(fresh.status, refused);
  EXPECT_THAT(fresh.err, HasSubstr("; --local backs up what this node has, without asking the others\n"));
  const Ended local = keelctl({"backup", "--from", from, file, "--local"});
  EXPECT_EQ(local.status, done) << local.err;
  EXPECT_THAT(bytes_of(file), HasSubstr("k"));

  KeelkvCluster alone(1, {"--name", "alone"});
  restore(file, alone, "alone");
  ASSERT_TRUE(alone.start(0));
  ASSERT_TRUE(alone.await_leader());
  EXPECT_EQ(alone.client(0)->call({"GET", "k"}).value().text, "v");
}

TEST(KeelctlBackup, LeavesNothingOnAFullDisk) {
  const TemporaryDirectory folder;
  const SmallVolume volume(folder.path() / "small");
  if (!volume.is_ready()) GTEST_SKIP() << "this process may not mount file systems";
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());
  volume.take_all_bytes();
  const std::string file = folder.path() / "small" / "backup";
  const Ended ended = keelctl({"backup", "--from", address_of(cluster, 0), file});
  EXPECT_EQ(ended.status, refused);
  EXPECT_THAT(ended.err, HasSubstr("write " + file + ".part: No space left on device\n"));
  EXPECT_FALSE(fs::exists(file) || fs::exists(file + ".part"));
}

TEST(KeelctlRestore, ANodeWithoutADirectoryJoinsAndAHalfMadeOneDoesNot) {
  const TemporaryDirectory folder;
  const std::string file = folder.path() / "backup";
  {
    KeelkvCluster old(1);
    ASSERT_TRUE(old.start(0));
    ASSERT_TRUE(old.await_leader());
    ASSERT_EQ(old.client(0)->call({"SET", "k", "v"}).value().text, "OK");
    ASSERT_EQ(keelctl({"backup", "--from", address_of(old, 0), file}).status, done);
  }
  KeelkvCluster fresh(3, {"--name", "restored"});
  restore(file, fresh, "restored");
  fs::remove(fs::path(fresh.data(2)) / "identity");  // written last
  const Ended half = run(fresh.command(2));
  EXPECT_NE(half.status, done);
  EXPECT_THAT(half.err, HasSubstr("has files (log-00000001, ...) but no file 'identity'"));
  fs::remove_all(fresh.data(2));
  ASSERT_TRUE(fresh.start(0) && fresh.start(1));
  ASSERT_TRUE(fresh.await_leader());
  ASSERT_TRUE(fresh.start(2));
  EXPECT_TRUE(fresh.await_same_state());
  EXPECT_EQ(fresh.client(2)->call({"GET", "k"}).value().text, "v");
}

// The old cluster still runs: its nodes must not take part in the new one.
TEST(KeelctlRestore, RefusesWhatCouldMixOrDestroyData) {
  const TemporaryDirectory folder;
  const std::string file = folder.path() / "backup";
  KeelkvCluster cluster(1);
  ASSERT_TRUE(cluster.start(0));
  ASSERT_TRUE(cluster.await_leader());
  ASSERT_EQ(cluster.client(0)->call({"SET", "k", "needle"}).value().text, "OK");
  ASSERT_EQ(keelctl({"backup", "--from", address_of(cluster, 0), file}).status, done);
  const std::vector<std::string> start = cluster.command(0);
  const auto complaint = [&](const std::string& directory, const std::string& name, std::optional<int> status) {
    const Ended ended = keelctl({"restore", file, directory, start[1], start[2], start[3], start[4], "--name", name});
    EXPECT_EQ(ended.status, status);
    return ended.err;
  };
  const std::string data = folder.path() / "data";
  EXPECT_THAT(complaint(data, "keelkv", refused), HasSubstr("give the new cluster another name\n"));
  EXPECT_THAT(complaint(cluster.data(0), "new", refused), HasSubstr(": this directory is not empty ("));
  EXPECT_THAT(complaint(folder.path(), "new", refused), HasSubstr(": this directory is not empty (backup, ...)"));
  EXPECT_EQ(std::distance(fs::directory_iterator(folder.path()), {}), 1) << "nothing was created there";
  damage(folder.path(), "backup", "needle");
  EXPECT_THAT(complaint(data, "new", damaged), HasSubstr("checksum mismatch"));
  EXPECT_TRUE(fs::is_empty(data)) << "an incomplete restore leaves nothing";
  EXPECT_EQ(keelctl({"snapshot", "verify", file}).status, damaged);
}

TEST(Keelctl, SaysWhatIsWrongWithItsArguments) {
  const TemporaryDirectory folder;
  const auto complaint = [](const std::vector<std::string>& words) {
    const Ended ended = keelctl(words);
    EXPECT_EQ(ended.status, refused);
    EXPECT_THAT(ended.out, IsEmpty());
    return ended.err;
  };
  const std::string empty = folder.path();
  EXPECT_EQ(complaint({"log", "dump", empty + "/none"}),
            "keelctl: open directory " + empty + "/none: No such file or directory\n");
  EXPECT_EQ(complaint({"snapshot", "list", empty}),
            "keelctl: " + empty + ": not a data directory of Keel: it has no file 'identity'\n");
  EXPECT_THAT(complaint({}), HasSubstr("keelctl: A subcommand is required\n"));
  EXPECT_THAT(complaint({}), HasSubstr("Watch a cluster:\n  status "));
  EXPECT_THAT(complaint({"log", "dump"}), HasSubstr("keelctl: DIR is required\n"));
  EXPECT_THAT(complaint({"log", "dump", empty, "--from", "0"}),
              HasSubstr("keelctl: --from: invalid value '0': expected a whole number from 1 to "));
  EXPECT_TRUE(fs::is_empty(empty));
}

}  // namespace
}  // namespace keel::test
