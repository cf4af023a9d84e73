#include <algorithm>
#include <fstream>

#include <gtest/gtest.h>

#include "keelkv/server/resource_limits.hpp"
#include "temporary_directory.hpp"

namespace keelkv {
namespace {

class MachineMemory : public testing::Test {
 protected:
  void write(const std::string& file, const std::string& text) {
    std::filesystem::create_directories((folder_.path() / file).parent_path());
    std::ofstream(folder_.path() / file) << text;
  }
  [[nodiscard]] std::uint64_t read() const { return machine_memory(folder_.path()); }

 private:
  test::TemporaryDirectory folder_;
};

TEST_F(MachineMemory, IsTheMachinesWithoutAContainer) {
  const std::uint64_t all = read();
  EXPECT_GT(all, 1u << 20);
  write("proc/self/cgroup", "0::/\n");
  write("sys/fs/cgroup/memory.max", "max\n");
  EXPECT_EQ(read(), all);
}

TEST_F(MachineMemory, IsTheLeastOfAllGroupsAround) {
  write("proc/self/cgroup", "0::/system.slice/keelkv.service\n");
  write("sys/fs/cgroup/system.slice/memory.max", "300000\n");
  write("sys/fs/cgroup/system.slice/keelkv.service/memory.max", "max\n");
  EXPECT_EQ(read(), 300'000u);
  write("sys/fs/cgroup/system.slice/keelkv.service/memory.max", "200000\n");
  EXPECT_EQ(read(), 200'000u);
}

TEST_F(MachineMemory, IsFoundInTheOlderHierarchyToo) {
  write("proc/self/cgroup", "5:cpu:/x\n4:hugetlb,memory:/docker/1234\n0::/\n");
  write("sys/fs/cgroup/memory/memory.limit_in_bytes", "400000\n");  // the container's own group
  EXPECT_EQ(read(), 400'000u);
}

TEST(DataMemory, LeavesRoomForAllElseThatANodeHolds) {
  constexpr std::uint64_t mib = 1u << 20;
  const KvSettings settings;
  EXPECT_EQ(data_memory(1024 * mib, settings).usual, 448 * mib);
  EXPECT_EQ(data_memory(1024 * mib, settings).most, 672 * mib);
  for (std::uint64_t available = 256 * mib; available <= 1024 * 1024 * mib; available *= 2) {
    const auto [usual, most, own] = data_memory(available, settings);
    const std::uint64_t clients = std::min(available / 4, settings.max_client_memory);
    EXPECT_LE(usual + clients + settings.log_cache, available);
    EXPECT_GE(usual, available / 4);
    EXPECT_GT(own, settings.log_cache);
    EXPECT_LE(most + own, available) << "the kernel would end the process first";
    EXPECT_GT(most, usual + usual / 4) << "the estimate may be somewhat wrong";
  }
  EXPECT_GT(data_memory(64 * mib, settings).usual, 0u);
}

TEST(DataMemory, IsWhatTheSettingsSay) {
  KvSettings settings;
  EXPECT_EQ(max_memory(settings), data_memory(settings).usual);
  settings.maxmemory = 0;
  EXPECT_EQ(max_memory(settings), 0u);
}

}  // namespace
}  // namespace keelkv
