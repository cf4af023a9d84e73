#include <sys/resource.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include <gtest/gtest.h>

#include "keelkv/server/resource_limits.hpp"
#include "temporary_directory.hpp"

namespace keelkv {
namespace {

constexpr std::uint64_t beside_the_log = 448;

TEST(Descriptors, AreKeptForALogAsLargeAsItMayBe) {
  const test::TemporaryDirectory folder;
  KvSettings settings;
  settings.data = folder.path() / "not-there-yet";
  settings.segment_size = 1u << 20;
  settings.max_log_bytes = 100u << 20;
  EXPECT_EQ(reserved_descriptors(settings), 100 + beside_the_log);
  settings.tls_dir = "certs";
  EXPECT_EQ(reserved_descriptors(settings), 100 + beside_the_log + 384 + max_client_handshakes());
}

// Segments from an earlier run with a smaller segment size stay open too.
TEST(Descriptors, AreKeptForTheSegmentsThatAreThere) {
  const test::TemporaryDirectory folder;
  for (int i = 1; i <= 512; ++i) {
    const auto file = folder.path() / ("log-" + std::to_string(i));
    std::ofstream(file).put('x');
    std::filesystem::resize_file(file, 4096);
  }
  std::ofstream(folder.path() / "identity").put('x');
  KvSettings settings;
  settings.data = folder.path();
  settings.segment_size = 1u << 20;
  settings.max_log_bytes = 100u << 20;
  EXPECT_EQ(reserved_descriptors(settings), 512 + 98 + beside_the_log);
  settings.max_log_bytes = 1u << 20;  // less than the existing files
  EXPECT_EQ(reserved_descriptors(settings), 512 + beside_the_log);
}

TEST(StackLimit, IsRaisedForScriptsAndNeverLowered) {
  rlimit usual{};
  ASSERT_EQ(::getrlimit(RLIMIT_STACK, &usual), 0);
  for (const std::uint64_t before : {stack_for_scripts / 2, 2 * stack_for_scripts}) {
    rlimit limit{before, usual.rlim_max};
    ASSERT_EQ(::setrlimit(RLIMIT_STACK, &limit), 0);
    EXPECT_TRUE(raise_stack_limit());
    ::getrlimit(RLIMIT_STACK, &limit);
    ::setrlimit(RLIMIT_STACK, &usual);
    EXPECT_EQ(limit.rlim_cur, std::max(before, stack_for_scripts));
  }
}

}  // namespace
}  // namespace keelkv
