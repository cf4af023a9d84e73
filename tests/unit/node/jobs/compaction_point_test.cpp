#include <vector>

#include <gtest/gtest.h>

#include "node/storage/retention.hpp"

namespace keel::test {
namespace {

TEST(CompactionPoint, IsBeforeTheEarliestEntryThatAHolderMayKeep) {
  using enum LogHolder;
  struct Row {
    const char* what;
    std::vector<LogPin> pins;
    Pressure pressure;
    CompactionPoint point;
  };
  const LogPin behind{consumer, Index(41)};
  for (const Row& row : std::vector<Row>{
           {"no holder", {}, Pressure::low, {Index(100), none}},
           {"needs nothing", {{consumer}}, Pressure::low, {Index(100), none}},
           {"needs only later entries", {{consumer, Index(101)}}, Pressure::low, {Index(100), none}},
           {"needs the last entry", {{machine, Index(100)}}, Pressure::low, {Index(99), machine}},
           {"exceeds its bound", {{consumer, Index(41), Index(70)}}, Pressure::low, {Index(70), consumer}},
           {"may keep no entry", {{consumer, Index(41), Index(100)}}, Pressure::low, {Index(100), none}},
           {"the earlier one holds", {behind, {receiver, Index(21)}}, Pressure::low, {Index(20), receiver}},
           {"but for its bound", {behind, {receiver, Index(21), Index(50)}}, Pressure::low, {Index(40), consumer}},
           {"short of space", {behind, {receiver, Index(21)}}, Pressure::high, {Index(100), none}},
           {"full", {behind, {machine, Index(21)}}, Pressure::full, {Index(100), none}},
       })
    EXPECT_EQ(compaction_point(Index(100), row.pins, row.pressure), row.point) << row.what;
}

}  // namespace
}  // namespace keel::test
