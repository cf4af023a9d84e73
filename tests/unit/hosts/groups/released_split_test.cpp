// Hosts with a group that a release has left at format level 2 (tests/golden/writers/split_without_a_host.cpp).
#include <gtest/gtest.h>

#include "../../../golden/writers/split_hosts.hpp"
#include "golden_data.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class ReleasedSplit : public testing::Test {
 protected:
  static constexpr std::chrono::minutes patience{2};

  ReleasedSplit() { unpack_golden("0.6.0", "split", folder_.path()); }

  [[nodiscard]] Host open(std::uint64_t id) const {
    return Host::open(split_host_options(folder_.path(), ports_, id)).value();
  }
  // A host that has missed the split has the child only after it has caught up.
  static Group group_of(const Host& host, std::uint64_t id) {
    while (!host.group(id)) {  // the timeout of the test ends it
    }
    return host.group(id).value();
  }
  static std::string count_of(const Group& group, const std::string& key) {
    const auto query = [&](const Counters& counters) { return counters.get(key); };
    return group.read<Counters>(query, {.timeout = patience}).get().value();
  }
  static void expect_whole(const Host& host) {
    EXPECT_EQ(count_of(group_of(host, 1), "a"), "1");
    EXPECT_EQ(count_of(group_of(host, 1), "z"), "elsewhere");
    EXPECT_EQ(count_of(group_of(host, 2), "z"), "4");
    EXPECT_EQ(group_of(host, 2).status().get().value().timers, 1u);
  }

  TemporaryDirectory folder_;
  std::array<ReservedPort, 3> ports_;
};

TEST_F(ReleasedSplit, TakesTheLevelOfTheCatalogueBeforeACommandAlthoughAHostIsMissing) {
  const Host first = open(1);
  const Host second = open(2);
  expect_whole(first);
  expect_whole(second);
  const Group child = group_of(first, 2);
  ASSERT_TRUE(child.submit("n", {.timeout = patience}).get());
  EXPECT_EQ(child.status().get().value().members->format_level, 4u) << "the way back to 0.6 must stay open";

  expect_whole(open(3));
}

}  // namespace
}  // namespace keel::test
