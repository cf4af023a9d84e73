#include "node/state/small_map.hpp"

#include <algorithm>
#include <cstdint>
#include <map>

#include <gtest/gtest.h>

#include "keel/raft/random.hpp"

namespace keel {
namespace {

TEST(SmallMap, AgreesWithTheStandardMap) {
  SmallMap<std::uint64_t, int> small;
  std::map<std::uint64_t, int> standard;
  Random random(1);
  for (int step = 0; step < 1000; ++step) {
    const std::uint64_t key = random.next() % 8;
    ASSERT_EQ(small.contains(key), standard.contains(key));
    switch (random.next() % 5) {
      case 0: ASSERT_EQ(small[key]++, standard[key]++); break;
      case 1: ASSERT_EQ(small.insert({key, step}).second, standard.insert({key, step}).second); break;
      case 2: ASSERT_EQ(small.insert_or_assign(key, step).second, standard.insert_or_assign(key, step).second); break;
      default: ASSERT_EQ(small.erase(key), standard.erase(key));
    }
    ASSERT_TRUE(std::ranges::equal(small, standard)) << step;
  }
}

}  // namespace
}  // namespace keel
