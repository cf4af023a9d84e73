// Plain structs with variants and enums that a release has stored (tests/golden/writers/plain_orders.cpp), opened by this build.
#include <gtest/gtest.h>

#include "../../golden/writers/golden_replica.hpp"
#include "../../golden/writers/plain_orders.hpp"
#include "golden_data.hpp"
#include "keel/replica/restore.hpp"
#include "keel/typed/caller.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class ReleasedPlainStructs : public testing::Test {
 protected:
  ReleasedPlainStructs() { unpack_golden("0.6.0", "plain", folder_.path()); }

  // The start compares today's schema with the recorded one, and the replay today's results.
  static void expect_whole(const ReplicaOptions& options, const std::vector<orders::Order>& placed) {
    constexpr std::chrono::minutes patience(2);
    orders::Machine machine;
    Result<Replica> replica = Replica::open(options, machine);
    ASSERT_TRUE(replica) << replica.error().message;
    const auto calls = typed(*replica, machine);
    const auto place = [&](const orders::Order& order) {
      return calls.submit(order, {.timeout = patience}).get().value();
    };
    EXPECT_EQ(calls.read(orders::List(), {.timeout = patience}).get().value(), placed);
    for (const orders::Order& order : placed)
      EXPECT_EQ(place(order), orders::Placed(std::unexpected(orders::Refusal::duplicate)));
    EXPECT_EQ(place(orders::order("next")), orders::Placed(placed.size() + 1));
  }

  TemporaryDirectory folder_;
  ReservedPort port_;
};

TEST_F(ReleasedPlainStructs, OpenWithTheirSnapshotAndTheirLog) {
  expect_whole(golden_options(folder_.path(), port_), {orders::order("saved"), orders::order("logged")});
}

TEST_F(ReleasedPlainStructs, AreRestoredFromTheirBackup) {
  const ReplicaOptions options = golden_options(folder_.path(), port_, "new");
  ASSERT_TRUE(restore_replica(options, SnapshotFile::open(folder_.path() / "backup").value()));
  expect_whole(options, {orders::order("saved")});
}

}  // namespace
}  // namespace keel::test
