// The stored and sent bytes of ranges, spelled out from range_format.hpp, records.hpp, and the pages on formats in
// docs/internals. A difference is a change of format.
#include <gtest/gtest.h>

#include "client/groups/range_protocol.hpp"
#include "core/base/byte_text.hpp"
#include "core/wire/fields.hpp"
#include "hosts/formats/records.hpp"
#include "hosts/ranges/range_snapshot.hpp"
#include "sim/groups/sim_ranges.hpp"

namespace keel::multi::format_test {
namespace {

std::string little_endian(std::uint64_t number, int size) {
  std::string bytes;
  for (; size > 0; --size, number >>= 8)
    bytes += static_cast<char>(number);
  return bytes;
}
std::string u8(std::uint64_t number) { return little_endian(number, 1); }
std::string u32(std::uint64_t number) { return little_endian(number, 4); }
std::string u64(std::uint64_t number) { return little_endian(number, 8); }
std::string text(const std::string& bytes) { return u32(bytes.size()) + bytes; }
std::string key(char tag, char number) { return tag + std::string(7, '\0') + number; }

template <class Record>
void expect_record(const Record& record, const std::string& fields) {
  EXPECT_EQ(encode_record(record), u8(1) + fields);
  EXPECT_TRUE(decode_record<Record>(as_bytes(u8(1) + fields)) == record);
}

const Origin origin{GroupId(7), "data", GroupId(6), {NodeId(1)}, Index(9)};
const std::string origin_bytes = u64(7) + text("data") + u64(6) + u32(1) + u64(1) + u64(9);
const std::string no_birth = u64(0) + u64(0) + u64(0) + u32(1);
const Label label{Label::State::live, Index(11), origin};
const std::string label_bytes = u8(1) + u64(11) + origin_bytes + no_birth;
const Request request{.kind = Request::Kind::split, .group = GroupId(7), .parent = GroupId(6), .number = 100};
const std::string request_bytes =
    u8(4) + u64(7) + u64(6) + u64(0) + u64(0) + u32(0) + text("") + u64(0) + u64(100) + no_birth;
const Listings listings{Index(12), {}, {{GroupId(7), {origin, {NodeId(1)}, {{NodeId(1), Index(9)}}}}}, {}, {}};
const std::string listing_bytes = origin_bytes + u32(1) + u64(1) + u32(1) + u64(1) + u64(9) + u64(0) + u64(0) + u64(0) +
                                  u64(0) + u8(0) + u32(0) + no_birth;
const std::string listings_bytes = u64(12) + u32(0) + u32(1) + u64(7) + listing_bytes + u32(0) + u32(0);

TEST(RangeFormat, RecordsWithoutRangesHaveTheBytesOfVersion030) {
  expect_record(origin, origin_bytes);
  expect_record(label, label_bytes);
  expect_record(request, request_bytes);
  expect_record(listings, listings_bytes);
}

const KeyRange keys{"c", "mm"};
const std::string keys_bytes = text("c") + text("mm");

TEST(RangeFormat, RangeComesLastInARecordAndAfterItsFlag) {
  Label of_range = label;
  Request for_range = request;
  of_range.needs_other_voters = for_range.is_planned = true;
  expect_record(of_range, label_bytes + u8(1));
  expect_record(for_range, request_bytes + u8(1));
  of_range.origin.range = for_range.range = keys;
  expect_record(of_range.origin, origin_bytes + keys_bytes);
  for (const bool flag : {false, true}) {
    of_range.needs_other_voters = for_range.is_planned = flag;
    expect_record(of_range, label_bytes + u8(flag) + keys_bytes);
    expect_record(for_range, request_bytes + u8(flag) + keys_bytes);
  }
  for (const std::string& end : {u8(0), u8(0) + text("m") + text("c"), u8(1) + keys_bytes + u8(0)})
    EXPECT_FALSE(decode_record<Label>(as_bytes(u8(1) + label_bytes + end)));
}

TEST(RangeFormat, CatalogueEndsWithTheFirstAndThePresentKeysOfEachRange) {
  Listings state = listings;
  state.groups.at(GroupId(7)).origin.range = KeyRange{"c", ""};
  state.groups.at(GroupId(7)).range = keys;
  const std::string before = listings_bytes + (u32(0) + u32(0)) + (u32(0) + u8(0)) + u32(0) + (u32(0) + u32(0) + u8(0));
  expect_record(state, before + u32(1) + u64(7) + text("c") + text("") + keys_bytes);
  for (const std::string& end : {u32(0), u32(1) + u64(8) + keys_bytes + keys_bytes})
    EXPECT_FALSE(decode_record<Listings>(as_bytes(u8(1) + before + end)));
}

// Group 7 has the keys "c" and "d" in space 3. Space 4 is garbage.
const sim::SimRanges::Keys database{{key('g', 4), text(key('k', 4)) + text(key('k', 5))},
                                    {key('i', 0), u32(1) + u64(77)},
                                    {key('k', 3) + "c", "one"},
                                    {key('k', 3) + "d", ""},
                                    {key('p', 7), u64(20) + u64(5)},
                                    {key('r', 7), u64(11) + u64(3) + keys_bytes + text("k")},
                                    {key('v', 7) + "name", "value"}};
const StoredRange stored{{Index(11), KeySpace(3), keys, "k"}, {Index(20), 5}, {{"name", "value"}}};
const std::string snapshot = text("KEELRNG1" + keys_bytes) + text(text("c") + "one") + text(text("d"));

class RangeFormatOnDisk : public testing::Test {
 protected:
  std::unique_ptr<RangeWalk> walk() {
    for (const auto& [name, value] : database)
      files_.overwrite(name, value);
    return std::make_unique<RangeWalk>(table_, stored.record);
  }

  sim::SimRanges files_{1};
  const std::shared_ptr<RangeTable> table_ =
      std::make_shared<RangeTable>(files_.opener()({.directory = {}, .may_create = true}).value());
};

TEST_F(RangeFormatOnDisk, SnapshotBecomesTheseKeys) {
  ASSERT_TRUE(table_->claim(Incarnation(77)));
  while (table_->new_space() != KeySpace(2)) {
  }
  RangeLoad load(table_);
  ASSERT_TRUE(load.begin() && load.take(as_bytes(snapshot)) && load.end());
  ASSERT_TRUE(table_->install(GroupId(7), load.staging(), stored));
  ASSERT_TRUE(RangeTable::stage(table_));
  EXPECT_EQ(files_.keys(), database);
  EXPECT_EQ(range_in_snapshot(as_bytes(snapshot)), keys);
}

TEST_F(RangeFormatOnDisk, KeysAreFoundAndBecomeThisSnapshot) {
  RangeDump dump(walk());
  ASSERT_TRUE(table_->load());
  EXPECT_EQ(table_->directory(), Incarnation(77));
  EXPECT_EQ(table_->new_space(), KeySpace(5));
  const StoredRange found = table_->take_found(GroupId(7), Index(11)).value();
  EXPECT_EQ(std::tie(found.record, found.progress, found.values),
            std::tie(stored.record, stored.progress, stored.values));
  std::string dumped;
  for (auto piece = dump.next(10).value(); !piece.empty(); piece = dump.next(10).value())
    dumped += as_text(piece);
  EXPECT_EQ(dumped, snapshot);
}

// Replicas of different releases compare their digests.
TEST_F(RangeFormatOnDisk, DigestStaysTheSame) {
  EXPECT_EQ(RangeDigest(walk()).step().value().value().value, 528'412'964'227'004'236u);
}

TEST(RangeFormat, ReplyEndsInItsKind) {
  const std::pair<Result<Reply>, std::string> replies[] = {{"ok", "ok" + u8(0)},
                                                           {"", u8(0)},
                                                           {fail(ErrorCode::wrong_range, "why"), "why" + u8(1)},
                                                           {fail(ErrorCode::rejected, "why"), "why" + u8(2)}};
  for (const auto& [reply, bytes] : replies) {
    EXPECT_EQ(encode_range_reply(reply), bytes);
    EXPECT_TRUE(decode_range_reply(bytes) == reply) << bytes;
  }
  EXPECT_EQ(encode_range_reply(fail(ErrorCode::rejected, std::string(2000, 'x'))), std::string(1024, 'x') + u8(2));
}

TEST(RangeFormat, ClientAsksForAKeyAndGetsRanges) {
  const client::RangeQuestion question{true, "d"};
  EXPECT_EQ(client::encode_body(question), u8(1) + text("d"));
  EXPECT_TRUE(client::decode_range_question(u8(1) + text("d")) == question);
  const client::FoundRanges found{{GroupId(7), "c", "mm"}, {GroupId(8), "mm", ""}};
  const std::string bytes = u32(2) + u64(7) + keys_bytes + u64(8) + text("mm") + text("");
  EXPECT_EQ(client::encode_body(found), bytes);
  EXPECT_TRUE(client::decode_found_ranges(bytes) == found);
  EXPECT_EQ(client::range_directory.value(), 0xffff'ffff'ffff'fffeu);
  EXPECT_EQ(wire::number_of(ErrorCode::wrong_range), 29);
  EXPECT_EQ(wire::number_of(ErrorCode::rejected), 30);
}

}  // namespace
}  // namespace keel::multi::format_test
