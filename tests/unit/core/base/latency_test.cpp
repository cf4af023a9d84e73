#include "keel/base/latency.hpp"

#include <numeric>

#include <gtest/gtest.h>

namespace keel {
namespace {

using namespace std::chrono_literals;

std::size_t bucket_of(Duration taken) {
  LatencyHistogram times;
  times.add(taken);
  return static_cast<std::size_t>(std::ranges::find(times.counts(), 1u) - times.counts().begin());
}

TEST(LatencyHistogram, ABucketIncludesItsBound) {
  EXPECT_EQ(bucket_of(-1ns), 0u);
  EXPECT_EQ(bucket_of(0ns), 0u);
  for (std::size_t i = 0; i + 1 < LatencyHistogram::buckets; ++i) {
    EXPECT_EQ(bucket_of(LatencyHistogram::bound(i)), i);
    EXPECT_EQ(bucket_of(LatencyHistogram::bound(i) + 1ns), i + 1);
  }
  EXPECT_EQ(bucket_of(24h), LatencyHistogram::buckets - 1);
  EXPECT_EQ(LatencyHistogram::bound(LatencyHistogram::buckets - 2), 10485760us);
}

TEST(LatencyHistogram, AddsUp) {
  LatencyHistogram times;
  times.add(2ms, 3);
  times.add(1s);
  EXPECT_EQ(times.sum(), 1006ms);
  EXPECT_EQ(std::accumulate(times.counts().begin(), times.counts().end(), std::uint64_t{0}), 4u);
}

}  // namespace
}  // namespace keel
