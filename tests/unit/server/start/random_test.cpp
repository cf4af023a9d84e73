#include <gtest/gtest.h>

#include "random_starts.hpp"

namespace keel::test {
namespace {

TEST(UnchangingOptions, NeverGiveTwoClustersOfReplicas) { run_random_starts(ServerKind::replica, 40); }
TEST(UnchangingOptions, NeverGiveTwoClustersOfHosts) { run_random_starts(ServerKind::host, 6); }
TEST(UnchangingOptions, NeverGiveTwoClustersWithDurableMachines) {
  run_random_starts(ServerKind::replica, 10, program_with_files);
}

}  // namespace
}  // namespace keel::test
