// Power cuts under a real file system: what keelkv has acknowledged must be on the disk, and not only in a cache.
#include <fcntl.h>
#include <sys/ioctl.h>

#include <cstdio>
#include <random>

#include <gtest/gtest.h>

#include "cached_disk.hpp"
#include "keelkv_cluster.hpp"
#include "keelkv_load.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keel::test {
namespace {

// The node is alone, so nothing but its disk can bring its writes back. Its log is small, so snapshots and new log files
// are cut short too.
class KeelkvPower : public testing::Test {
 protected:
  void SetUp() override {
    if (!disk_.is_ready()) GTEST_SKIP() << "this process may not create disks";
  }
  // Before the disk goes.
  void TearDown() override {
    if (cluster_.runs(0)) cluster_.kill(0);
  }

  KeelkvCluster cluster_{
      1, {"--segment-size", "64kb", "--max-log-bytes", "1mb", "--election-timeout", "100ms", "--heartbeat", "10ms"}};
  const TemporaryDirectory folder_;
  CachedDisk disk_{folder_.path() / "disk", cluster_.data(0)};
};

// scenario: D-02
TEST_F(KeelkvPower, CutsUnderLoadLoseNothing) {
  std::mt19937 random(power_seed());
  std::size_t lost_sectors = 0;
  for (int cut = 0; cut < power_cuts(); ++cut) {
    SCOPED_TRACE(testing::Message() << "power cut " << cut << " of KEEL_SEED_BASE=" << power_seed());
    ASSERT_TRUE(cluster_.start(0));
    KeelkvLoad load(cluster_, 4);
    ASSERT_TRUE(load.await_acknowledged(1 + random() % 2000));
    disk_.cut_power(random);
    lost_sectors += disk_.lost_sectors();
    cluster_.kill(0);
    load.stop();
    ASSERT_TRUE(disk_.restore_power());

    ASSERT_TRUE(cluster_.start(0));
    ASSERT_TRUE(cluster_.await_same_state());
    const auto missing = load.missing_on(0);
    ASSERT_TRUE(missing.empty()) << missing.size() << " writes are lost, " << missing.front() << " the first";
    ASSERT_EQ(cluster_.client(0)->call({"FLUSHALL"}).value_or(RedisReply{}).text, "OK");
    ASSERT_EQ(cluster_.stop(0), std::optional(0));
  }
  std::printf("%d power cuts, %zu written sectors lost, no acknowledged write\n", power_cuts(), lost_sectors);
}

// hazard: H53  Writes are submitted by the event loop's own thread, which must not wait for them.
TEST_F(KeelkvPower, AFrozenFileSystemDoesNotStopTheEventLoop) {
  constexpr auto freeze = _IOWR('X', 119, int);  // FIFREEZE and FITHAW: their header conflicts with <sys/mount.h>
  constexpr auto thaw = _IOWR('X', 120, int);
  ASSERT_TRUE(cluster_.start(0));
  KeelkvLoad load(cluster_, 4);
  ASSERT_TRUE(load.await_acknowledged(100));
  const Descriptor directory(::open(cluster_.data(0).c_str(), O_RDONLY | O_CLOEXEC));
  ASSERT_EQ(::ioctl(directory.number, freeze, 0), 0);
  int answered = 0;
  for (auto client = cluster_.client(0); answered < 2000 && client && client->call({"PING"});)
    ++answered;
  ASSERT_EQ(::ioctl(directory.number, thaw, 0), 0);
  EXPECT_EQ(answered, 2000);
  EXPECT_TRUE(load.await_acknowledged(1000));
}

}  // namespace
}  // namespace keel::test
