// A log in reused segments that releases have stored (tests/golden/writers/reused_segments.cpp), opened by this build.
#include <fstream>

#include <gtest/gtest.h>

#include "../../../golden/writers/golden_replica.hpp"
#include "golden_data.hpp"
#include "key_counters.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class ReleasedSegments : public testing::TestWithParam<std::string_view> {
 protected:
  static constexpr CallOptions patient{.timeout = std::chrono::minutes(2)};

  ReleasedSegments() { unpack_golden(GetParam(), "segments", folder_.path()); }

  Result<Replica> open(Counters& machine) const {
    return Replica::open(golden_options(folder_.path(), port_), machine);
  }
  static int add(Replica& replica, const std::string& command) {
    return std::stoi(replica.submit(command, patient).get().value().reply);
  }
  // Changes a byte of this text in each file that has it, and counts those files.
  [[nodiscard]] int damage(std::string_view text) const {
    int files = 0;
    for (const auto& file : std::filesystem::directory_iterator(folder_.path() / "released")) {
      const std::size_t at = whole_file(file.path()).find(text);
      if (at == std::string::npos) continue;
      std::fstream(file.path()).seekp(static_cast<std::streamoff>(at)).put('?');
      ++files;
    }
    return files;
  }

  TemporaryDirectory folder_;
  ReservedPort port_;
};
INSTANTIATE_TEST_SUITE_P(Releases, ReleasedSegments, testing::Values("0.5.0", "0.6.0"));

// The old records in those files have valid checksums, and would count again if they were taken for new ones.
TEST_P(ReleasedSegments, OpenWithEachCommandOnceAndTakeMore) {
  int count = std::stoi(whole_file(folder_.path() / "expected"));
  for (int start = 1; start <= 2; ++start) {
    Counters machine;
    Result<Replica> replica = open(machine);
    ASSERT_TRUE(replica) << replica.error().message;
    EXPECT_EQ(add(*replica, "last-record"), 1 + start);
    for (int each = 0; each < 25; ++each)  // more than a segment
      ASSERT_EQ(add(*replica, "a " + std::string(3000, '.')), ++count);
  }
}

// Without its sector prints, damage to the last record of a reused file would look like a torn write, and be dropped.
TEST_P(ReleasedSegments, TellDamageFromATornWrite) {
  ASSERT_EQ(damage("last-record"), 1);
  Counters machine;
  const Result<Replica> replica = open(machine);
  ASSERT_FALSE(replica);
  EXPECT_EQ(replica.error().code, ErrorCode::corrupt) << replica.error().message;
}

}  // namespace
}  // namespace keel::test
