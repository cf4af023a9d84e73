// Files as a later release might write them are refused with `wrong_version`, and stay as they are.
#include "stores/storage/other_formats.hpp"

#include <gtest/gtest.h>

#include "keel/storage/data_directory.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"
#include "stores/storage/wal/log_check.hpp"
#include "wal_fuzz.hpp"

namespace keel::later_release {
namespace {

template <class T>
testing::AssertionResult is_other_version(const Result<T>& result) {
  if (result) return testing::AssertionFailure() << "it succeeded";
  const Error& error = result.error();
  if (error.code == ErrorCode::wrong_version && !error.message.contains("damage")) return testing::AssertionSuccess();
  return testing::AssertionFailure() << to_string(error.code) << ": " << error.message;
}

class OtherFormats : public testing::Test {
 protected:
  OtherFormats() {
    for (const std::string& name : media_.files()) {
      if (segment_sequence(name) && record_at(name, segment_prefix)) segments_.push_back(name);
    }
  }

  [[nodiscard]] std::optional<RecordExtent> record_at(const std::string& name, std::uint64_t offset) const {
    const auto bytes = media_.contents(name);
    const auto header = decode_segment_header(bytes);
    return header ? record_extent(ByteView(bytes).subspan(offset), header->salt) : std::nullopt;
  }
  [[nodiscard]] std::uint64_t last_record_of(const std::string& name) const {
    std::uint64_t at = segment_prefix;
    while (record_at(name, at + record_at(name, at).value().size()))
      at += record_at(name, at).value().size();
    return at;
  }
  void set(const std::string& name, std::initializer_list<std::uint64_t> offsets, std::uint8_t value) {
    auto bytes = media_.contents(name);
    for (const std::uint64_t offset : offsets)
      bytes.at(offset) = std::byte{value};
    media_.put(name, bytes);
  }
  void expect_refused() {
    const sim::SimMedia before = media_.copy(1);
    {
      fuzz::Process process(media_);
      EXPECT_TRUE(is_other_version(process.log.open()));
      EXPECT_TRUE(is_other_version(check_log(process.disk, fuzz::identity)));
      process.executor.advance(std::chrono::seconds(1));
    }
    ASSERT_EQ(media_.files(), before.files());
    for (const std::string& name : before.files())
      EXPECT_TRUE(media_.contents(name) == before.contents(name)) << name;
  }

  sim::SimMedia media_ = fuzz::good_directory();
  std::vector<std::string> segments_;  // with records
};

TEST_F(OtherFormats, OfTheLastFrameIsNoTornWrite) {
  const std::string& name = segments_.back();
  const std::uint64_t record = last_record_of(name);
  set(name, {record + record_at(name, record).value().head_size + 4}, 2);
  fuzz::fix_checksums(media_);
  expect_refused();
}

TEST_F(OtherFormats, OfTheLastRecordIsNoTornWrite) {
  set(segments_.back(), {last_record_of(segments_.back()) + 41}, 1);  // a flag
  fuzz::fix_checksums(media_);
  expect_refused();
}

TEST_F(OtherFormats, OfAFooterIsNotIgnored) {
  const std::string& name = segments_.at(segments_.size() - 2);
  set(name, {media_.size(name) - footer_size(media_.contents(name)).value() + 108}, 2);
  fuzz::fix_checksums(media_);
  expect_refused();
}

TEST_F(OtherFormats, OfAFrameInAClosedSegmentIsNotFetchedFromAPeer) {
  const std::string& name = segments_.at(segments_.size() - 2);
  const RecordExtent record = record_at(name, last_record_of(name)).value();
  set(name, {last_record_of(name) + record.head_size + 4}, 2);
  fuzz::fix_checksums(media_);
  fuzz::Process process(media_);
  ASSERT_TRUE(process.log.open());
  Result<std::vector<Entry>> read;
  process.log.read({record.first, record.first}, 1, [&](auto result) { read = std::move(result); });
  process.executor.advance(std::chrono::seconds(1));
  EXPECT_TRUE(is_other_version(read));
}

// The checksums stay wrong here, as if the format had them elsewhere.
TEST_F(OtherFormats, OfTheVoteIsNotOverwritten) {
  set("vote", {8, vote_slot_distance + 8}, 2);
  expect_refused();
}

TEST_F(OtherFormats, OfTheNotesIsNoDamage) {
  set("notes", {7, notes_copy_distance + 7}, '2');
  expect_refused();
}

TEST_F(OtherFormats, OfASegmentIsNotRemoved) {
  set(segments_.back(), {8, sector_bytes + 8}, 2);
  expect_refused();
}

TEST_F(OtherFormats, OfTheNotesExplainsALogThatLooksDamaged) {
  set("notes", {8, notes_copy_distance + 8}, 2);
  fuzz::fix_checksums(media_);
  media_.erase(segments_.back());
  expect_refused();
}

TEST_F(OtherFormats, OfTheIdentityIsNoDamage) {
  fuzz::Process process(media_);
  ASSERT_TRUE(assign_data_directory(process.disk, {ClusterId(1), "later", GroupId(), NodeId(1)}));
  auto bytes = media_.contents(identity_file_name);
  bytes.resize(300);
  bytes.at(8) = std::byte{2};
  media_.put(identity_file_name, bytes);
  EXPECT_TRUE(is_other_version(read_data_directory(process.disk)));
}

TEST_F(OtherFormats, OfASnapshotIsToldFromAFlippedBit) {
  auto head = encode(SnapshotHead{.identity = fuzz::identity, .info = {}, .part_bytes = 4096, .parts = {}});
  head.at(8) = std::byte{3};
  EXPECT_EQ(decode_snapshot_head(head).error().code, ErrorCode::corrupt);
  head.resize(head.size() + 8);
  EXPECT_TRUE(is_other_version(decode_snapshot_head(head)));
}

}  // namespace
}  // namespace keel::later_release
