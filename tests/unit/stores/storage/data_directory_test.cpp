#include "keel/storage/data_directory.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/wire/bytes.hpp"
#include "core/wire/checksum.hpp"
#include "keel/sim/sim_disk.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

using testing::HasSubstr;

class DataDirectoryTest : public testing::Test {
 protected:
  Result<DirectoryIdentity> open(const DirectoryIdentity& expected) {
    disk_ = std::make_unique<sim::SimDisk>(executor_, media_);
    return open_data_directory(*disk_, expected);
  }
  static DirectoryIdentity identity() { return {ClusterId(77), "orders", GroupId(0), NodeId(3)}; }

  test::TestExecutor executor_;
  sim::SimMedia media_{5};
  std::unique_ptr<sim::SimDisk> disk_;
};

// After a cluster has moved, its nodes start with new addresses, which would result in another cluster id.
TEST_F(DataDirectoryTest, KeepsTheClusterIdItWasMadeWith) {
  EXPECT_EQ(open(identity()).value(), identity());
  DirectoryIdentity again = identity();
  again.cluster = ClusterId(99);
  EXPECT_EQ(open(again).value(), identity());
}

// scenario: D-06
TEST_F(DataDirectoryTest, RefusesAnothersDirectoryInWords) {
  ASSERT_TRUE(open(identity()));

  DirectoryIdentity other = identity();
  other.cluster_name = "billing";
  auto refused = open(other);
  EXPECT_EQ(refused.error().code, ErrorCode::wrong_cluster);
  EXPECT_THAT(refused.error().message, HasSubstr("belongs to cluster \"orders\""));
  EXPECT_THAT(refused.error().message, HasSubstr("\"billing\""));

  other = identity();
  other.node = NodeId(4);
  refused = open(other);
  EXPECT_EQ(refused.error().code, ErrorCode::wrong_node);
  EXPECT_THAT(refused.error().message, HasSubstr("belongs to node 3, not to node 4"));

  other = identity();
  other.group = GroupId(9);
  EXPECT_EQ(open(other).error().code, ErrorCode::wrong_node);
}

// scenario: D-06
TEST_F(DataDirectoryTest, IsOneProcessesAtATime) {
  ASSERT_TRUE(open(identity()));
  sim::SimDisk second(executor_, media_);
  EXPECT_EQ(open_data_directory(second, identity()).error().code, ErrorCode::locked);
}

TEST_F(DataDirectoryTest, NeverTakesADirectoryThatHoldsSomethingElse) {
  const std::vector<std::byte> something(100);
  media_.put("family-photo.jpg", something);
  const auto refused = open(identity());
  EXPECT_EQ(refused.error().code, ErrorCode::corrupt);
  EXPECT_THAT(refused.error().message, HasSubstr("family-photo.jpg"));
  EXPECT_EQ(media_.files().size(), 1u);
}

// scenario: D-03 — each bit of the file, flipped. The second copy repairs the first, and the first the second.
TEST_F(DataDirectoryTest, RepairsADamagedCopy) {
  ASSERT_TRUE(open(identity()));
  const auto good = media_.contents("identity");
  for (std::uint64_t at = 0; at < good.size(); ++at) {
    for (unsigned bit = 0; bit < 8; ++bit) {
      media_.flip("identity", at, bit);
      ASSERT_EQ(open(identity()).value(), identity()) << "byte " << at;
      ASSERT_EQ(media_.contents("identity"), good) << "byte " << at;
    }
  }
}

TEST_F(DataDirectoryTest, NamesADamagedIdentity) {
  ASSERT_TRUE(open(identity()));
  media_.flip("identity", 30, 0);
  media_.flip("identity", 512 + 31, 0);
  const auto refused = open(identity());
  EXPECT_EQ(refused.error().code, ErrorCode::corrupt);
  EXPECT_THAT(refused.error().message, HasSubstr("both copies in the file 'identity'"));
}

// scenario: D-06 — with a valid checksum: really another format, not damage.
TEST_F(DataDirectoryTest, TellsAnotherFormatFromDamage) {
  ASSERT_TRUE(open(identity()));
  auto bytes = media_.contents("identity");
  for (const std::size_t copy : {std::size_t{0}, bytes.size() / 2}) {
    std::byte* const at = bytes.data() + copy;
    at[8] = std::byte{2};
    const std::size_t checked = bytes.size() / 2 - 8;
    wire::store(at + checked, wire::checksum_of({at, checked}, wire::load<std::uint64_t>(at)));
  }
  media_.put("identity", bytes);
  const auto refused = open(identity());
  EXPECT_EQ(refused.error().code, ErrorCode::wrong_version);
  EXPECT_THAT(refused.error().message, HasSubstr("format 2, this build reads format 1"));
}

TEST_F(DataDirectoryTest, ACrashWhileItIsMadeLeavesNothingOrAll) {
  for (std::uint64_t seed = 0; seed < 20; ++seed) {
    sim::SimMedia media(seed);
    media.crash_at(1);
    sim::SimDisk first(executor_, media);
    EXPECT_FALSE(open_data_directory(first, identity()));
    media.crash_at(0);
    sim::SimDisk second(executor_, media);
    EXPECT_EQ(open_data_directory(second, identity()).value(), identity());
  }
}

}  // namespace
}  // namespace keel
