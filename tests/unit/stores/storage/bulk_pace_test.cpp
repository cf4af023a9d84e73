#include "stores/storage/disk/bulk_pace.hpp"

#include <gtest/gtest.h>

namespace keel {
namespace {

using namespace std::chrono_literals;

// How many of a file's ten writes are synced pieces.
int paced_writes(BulkPace& pace, std::size_t log_bytes_per_write, Duration time) {
  pace.begin_file();
  int pieces = 0;
  for (int i = 0; i < 10; ++i) {
    pace.count_log_write(log_bytes_per_write);
    if (!pace.yields_to_log()) continue;
    pace.piece_took(time);
    ++pieces;
  }
  return pieces;
}

TEST(BulkPace, YieldsOnlyWhileTheLogIsWritten) {
  BulkPace pace;
  EXPECT_EQ(paced_writes(pace, 0, 1ms), 0);
  EXPECT_EQ(paced_writes(pace, 4096, 1ms), 10);
  EXPECT_EQ(paced_writes(pace, 0, 1ms), 3);
}

TEST(BulkPace, KeepsUpWithAFastLog) {
  BulkPace pace;
  EXPECT_EQ(paced_writes(pace, 1u << 20, 1ms), 1);
}

TEST(BulkPace, GivesUpOnASlowDeviceUntilTheNextFile) {
  BulkPace pace;
  EXPECT_EQ(paced_writes(pace, 4096, 20ms), 4);
  EXPECT_EQ(paced_writes(pace, 4096, 1ms), 10);
}

}  // namespace
}  // namespace keel
