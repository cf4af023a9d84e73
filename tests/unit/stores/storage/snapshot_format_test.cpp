#include "stores/storage/snapshot/snapshot_format.hpp"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>

#include <gtest/gtest.h>

#include "core/wire/bytes.hpp"
#include "core/wire/checksum.hpp"
#include "snapshot_life.hpp"

namespace keel {
namespace {

SnapshotHead sample_head() {
  SnapshotHead head;
  head.identity = test::snapshot_owner;
  head.info = {conformance::snapshot_base(Index(77)), 2'500, 0x1234};
  head.part_bytes = 1'000;
  head.parts = {1, 2, 3};
  return head;
}

// A head that an earlier build wrote; also the fuzz target's first input. A difference is a change of format and needs a
// new format version. KEEL_UPDATE_GOLDEN=1 rewrites the file.
TEST(SnapshotFormat, ThisBuildWritesAndReadsTheSameBytes) {
  const auto path =
      std::filesystem::path(KEEL_SOURCE_DIR) / "tests" / "fuzz" / "corpus" / "storage_snapshot" / "three_parts";
  const std::vector<std::byte> written = encode(sample_head());
  if (std::getenv("KEEL_UPDATE_GOLDEN") != nullptr) {
    std::ofstream(path, std::ios::binary)
        .write(reinterpret_cast<const char*>(written.data()), static_cast<std::streamsize>(written.size()));
  }
  std::ifstream file(path, std::ios::binary);
  const std::vector<char> golden{std::istreambuf_iterator<char>(file), {}};
  EXPECT_TRUE(std::ranges::equal(std::as_bytes(std::span(golden)), written));
  const auto head = decode_snapshot_head(written);
  ASSERT_TRUE(head) << head.error().message;
  EXPECT_TRUE(conformance::same(head->info.base, sample_head().info.base));
  EXPECT_EQ(head->identity, sample_head().identity);
  EXPECT_EQ(head->parts, sample_head().parts);
  EXPECT_EQ(head->part_size(1), 1'000u);
  EXPECT_EQ(head->part_size(2), 500u);
}

TEST(SnapshotFormat, RefusesAnotherFormat) {
  std::vector<std::byte> bytes = encode(sample_head());
  bytes[8] = std::byte{2};
  wire::store(bytes.data() + bytes.size() - 8,
              wire::checksum_of(ByteView(bytes).first(bytes.size() - 8), wire::load<std::uint64_t>(bytes.data())));
  const auto refused = decode_snapshot_head(bytes);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::wrong_version);
  EXPECT_EQ(refused.error().message, "format 2, this build reads format 1");
}

TEST(SnapshotFormat, RecognisesItsFilesOnly) {
  for (const std::uint64_t number : {1ull, 123'456'789'012ull}) {
    for (const std::string& name :
         {snapshot_name(number), unfinished_snapshot_name(number), snapshot_part_name(number, 7)}) {
      EXPECT_EQ(snapshot_number(name), number) << name;
    }
  }
  for (const char* const name :
       {"", "snapshot-", "snapshot-1", "snapshot-00000001.old", "snapshot-00000001.part-", "snapshot-00000001.part-1",
        "snapshot-00000001.part-000001.gz", "log-00000001", "snapshot-99999999999999999999999"}) {
    EXPECT_FALSE(snapshot_number(name)) << name;
  }
}

// A later release may add to the configuration in a head. The store removes damaged snapshots in the end.
TEST(SnapshotFormat, UnknownContentsWithAGoodChecksumAreNoDamage) {
  std::vector<std::byte> bytes = encode(sample_head());
  bytes.insert(bytes.end() - 8, 3, std::byte{1});
  wire::store(bytes.data() + bytes.size() - 8,
              wire::checksum_of(ByteView(bytes).first(bytes.size() - 8), wire::load<std::uint64_t>(bytes.data())));
  const auto refused = decode_snapshot_head(bytes);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::wrong_version);
}

}  // namespace
}  // namespace keel
