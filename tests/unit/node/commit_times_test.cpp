#include <numeric>

#include <gtest/gtest.h>

#include "node/io/raft_output.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;

Instant at(Duration time) { return Instant(time); }

std::uint64_t count(const CommitTimes& commits) {
  const auto& counts = commits.times().counts();
  return std::accumulate(counts.begin(), counts.end(), std::uint64_t{0});
}

TEST(CommitTimes, CountEachEntryOnceFromItsOwnTurn) {
  CommitTimes commits;
  commits.appended(Index(5), Index(6), at(1ms));
  commits.appended(Index(7), Index(7), at(3ms));
  commits.committed(Index(4), at(3ms));
  EXPECT_EQ(count(commits), 0u);
  commits.committed(Index(5), at(4ms));
  EXPECT_EQ(commits.times().sum(), 3ms);
  commits.committed(Index(5), at(9ms));
  commits.committed(Index(9), at(5ms));
  EXPECT_EQ(count(commits), 3u);
  EXPECT_EQ(commits.times().sum(), 3ms + 4ms + 2ms);
}

TEST(CommitTimes, ForgetWhatAnotherLeaderMayCommit) {
  CommitTimes commits;
  commits.appended(Index(1), Index(100), at(1ms));
  commits.forget();
  commits.committed(Index(100), at(2ms));
  EXPECT_EQ(count(commits), 0u);
  commits.appended(Index(101), Index(101), at(3ms));
  commits.committed(Index(101), at(4ms));
  EXPECT_EQ(commits.times().sum(), 1ms);
}

TEST(CommitTimes, CountEverythingWhenCommitsStandStill) {
  CommitTimes commits;
  for (std::uint64_t i = 1; i <= 10000; ++i)
    commits.appended(Index(i), Index(i), at(1ms));
  commits.committed(Index(10000), at(2ms));
  EXPECT_EQ(count(commits), 10000u);
  EXPECT_EQ(commits.times().sum(), 10s);
}

}  // namespace
}  // namespace keel
