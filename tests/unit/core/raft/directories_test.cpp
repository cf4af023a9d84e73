// Configurations that name directories (format level 2).
#include <gtest/gtest.h>

#include "keel/raft/configurations.hpp"

namespace keel {
namespace {

// Node 3 is being replaced.
Configuration during_replacement() {
  const Genesis genesis = make_genesis("test", {{.id = NodeId(1)}, {.id = NodeId(2)}, {.id = NodeId(3)}});
  const Configuration recorded = with_records(
      genesis.configuration, {format_with_directories, {{NodeId(1), Incarnation(11)}, {NodeId(3), Incarnation(13)}}});
  const MemberChange join{.id = NodeId(3), .directory = Incarnation(23)};
  Configuration joint = joint_configuration(recorded, {&join, 1}, Index(9)).value();
  joint.changed_at = Index(9);
  return joint;
}

TEST(RecordedDirectories, AreReadAsTheyWereWritten) {
  const Payload bytes = encode(during_replacement());
  EXPECT_EQ(decode_configuration(bytes.bytes()).value(), during_replacement());
  for (std::size_t size = 1; size < bytes.size(); ++size)
    EXPECT_EQ(decode_configuration(bytes.bytes().first(size)).error().code, ErrorCode::corrupt) << size;
}

TEST(RecordedDirectories, AreNotWrittenAtLevelOne) {
  const Configuration old = make_genesis("test", {{.id = NodeId(1)}}).configuration;
  EXPECT_EQ(with_records(old, {.directories = {{NodeId(1), Incarnation(11)}}}), old);
  const MemberChange join{.id = NodeId(2), .directory = Incarnation(12)};
  EXPECT_EQ(joint_configuration(old, {&join, 1}, Index(9)).error().code, ErrorCode::wrong_version);
  Configuration mixed = during_replacement();
  mixed.format_level = 1;
  EXPECT_FALSE(validate(mixed));
}

TEST(RecordedDirectories, LeaveTheSeatOfAReplacedOneEmpty) {
  const Cluster cluster(during_replacement());
  EXPECT_FALSE(cluster.is_voter(NodeId(3)));
  EXPECT_EQ(cluster.outgoing().size(), 3u);
  EXPECT_EQ(cluster.quorum_value([](NodeId id) { return Index(id == NodeId(2) ? 5 : 9); }), Index(5));
}

TEST(RecordedDirectories, GiveTheSameMembersIndexAfterASnapshot) {
  LogBase base;
  base.position = {Term(2), Index(500)};
  base.configuration = std::make_shared<const Configuration>(new_half(during_replacement()));
  EXPECT_EQ(Configurations(base).changed_at(), Index(9));
}

}  // namespace
}  // namespace keel
