// Ids that a release has held out (tests/golden/writers/held_ids.cpp), opened by this build.
#include <gtest/gtest.h>

#include "../../../golden/writers/golden_replica.hpp"
#include "golden_data.hpp"
#include "keel/replica/restore.hpp"
#include "key_counters.hpp"
#include "temporary_directory.hpp"

namespace keel::test {
namespace {

class ReleasedHolds : public testing::Test {
 protected:
  static constexpr CallOptions patient{.timeout = std::chrono::minutes(2)};

  ReleasedHolds() { unpack_golden("0.6.0", "holds", folder_.path()); }

  void expect_held(Replica& replica, const std::vector<NodeId>& ids) const {
    EXPECT_EQ(replica.status().get().value().members->access.held_ids(), ids);
    for (const NodeId id : ids) {
      const MemberChange add{
          .id = id, .role = MemberRole::learner, .address = "127.0.0.1:" + std::to_string(silent_port_.number())};
      const auto added = replica.change_members({add}).get();
      ASSERT_FALSE(added);
      EXPECT_EQ(added.error().code, ErrorCode::denied) << added.error().message;
    }
  }

  TemporaryDirectory folder_;
  ReservedPort port_;
  ReservedPort silent_port_;
  Counters machine_;
};

TEST_F(ReleasedHolds, StayAtTheirOwnFormatLevelAndAtTheNewest) {
  Result<Replica> replica = Replica::open(golden_options(folder_.path(), port_), machine_);
  ASSERT_TRUE(replica) << replica.error().message;
  EXPECT_EQ(replica->submit("a", patient).get().value().reply, "5");
  expect_held(*replica, {NodeId(7), NodeId(8)});
  if (replica->status().get().value().members->format_level < newest_format) {
    ASSERT_TRUE(replica->change_members({}, {.cluster = {.format_level = newest_format}}).get());
  }
  expect_held(*replica, {NodeId(7), NodeId(8)});
}

TEST_F(ReleasedHolds, AreRestoredFromTheirBackup) {
  const ReplicaOptions options = golden_options(folder_.path(), port_, "new");
  ASSERT_TRUE(restore_replica(options, SnapshotFile::open(folder_.path() / "backup").value()));
  Result<Replica> replica = Replica::open(options, machine_);
  ASSERT_TRUE(replica) << replica.error().message;
  EXPECT_EQ(replica->submit("a", patient).get().value().reply, "3");
  expect_held(*replica, {NodeId(7)});
}

}  // namespace
}  // namespace keel::test
