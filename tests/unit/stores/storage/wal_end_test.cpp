// The end of a log: torn writes are cut, damage is reported, and the records that tell the two apart.
#include <gtest/gtest.h>

#include "stores/storage/wal/wal_format.hpp"
#include "stores/storage/wal/wal_scan.hpp"
#include "wal_life.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;
using conformance::append;
using sim::DiskOp;
using sim::SimMedia;
using test::WalLife;

// A log whose process was killed right after the last of these batches was acknowledged: nothing but the log itself
// shows where it ends.
SimMedia killed_after(const std::vector<WriteBatch>& batches) {
  SimMedia media(3);
  WalLife life(media);
  EXPECT_TRUE(life.open());
  for (const WriteBatch& batch : batches) {
    EXPECT_TRUE(life.write(batch));
  }
  life.disk.stop();
  return media;
}

Entry zeros(Index index, std::size_t size) {
  Entry made{index, Term(1), EntryKind::command, Payload::with_size(size)};
  std::ranges::fill(made.payload.mutable_bytes(), std::byte{});
  wire::frame(made, conformance::cluster, conformance::group);
  return made;
}

std::vector<WriteBatch> with_long_end() {
  std::vector<WriteBatch> batches = {append(Index(1), Index(2), Term(1), 60), append(Index(3), Index(4), Term(1), 300)};
  batches.back().entries.push_back(zeros(Index(5), 1200));
  batches.back().entries.push_back(conformance::entry(Index(6), Term(1), 30));
  return batches;
}

// scenario: D-03. A flipped bit in the last record never loses an entry silently.
TEST(WalEnd, DamageToTheLastRecordIsNoTornWrite) {
  const SimMedia media = killed_after(with_long_end());
  const std::string file = segment_name(1);
  const auto bytes = media.contents(file);
  const auto last = std::find_if(bytes.rbegin(), bytes.rend(), [](std::byte b) { return b != std::byte{}; });
  const auto end = static_cast<std::uint64_t>(bytes.rend() - last);
  int named = 0;
  int untrusted = 0;
  for (std::uint64_t at = segment_prefix; at < end; ++at) {
    SCOPED_TRACE("byte " + std::to_string(at));
    SimMedia damaged = media.copy(at);
    damaged.flip(file, at, static_cast<unsigned>(at % 8));
    WalLife life(damaged);
    if (const auto opened = life.open(); !opened) {
      ASSERT_EQ(opened.error().code, ErrorCode::corrupt);
      ++named;
      continue;
    }
    ASSERT_EQ(life.found.recovered.last, Index(6));
    ASSERT_FALSE(life.found.recovered.torn_tail);
    untrusted += life.found.recovered.untrusted.empty() ? 0 : 1;
  }
  EXPECT_GT(named, 100);
  EXPECT_GT(untrusted, 1000);
}

// What the store says about the end of this log, whether or not it can be opened.
LogEnd judged_end(SimMedia& media) {
  WalLife life(media);
  if (!life.open()) {
    EXPECT_TRUE(life.open_damaged());
  }
  return life.found.recovered.doubt.end;
}

// The first record ends between two sectors for one of these sizes. Then nothing is left of the second.
TEST(WalEnd, IsInDoubtFromWhicheverSectorItIsWiped) {
  for (std::size_t size = 200; size < 200 + sector_bytes; size += 8) {
    const SimMedia media =
        killed_after({append(Index(1), Index(1), Term(1), size), append(Index(2), Index(2), Term(1), 1200)});
    for (std::size_t from = segment_prefix; from < segment_prefix + size + 1200; from += sector_bytes) {
      SimMedia wiped = media.copy(from);
      std::vector<std::byte> bytes = wiped.contents(segment_name(1));
      std::ranges::fill(std::span(bytes).subspan(from), std::byte{});
      wiped.put(segment_name(1), bytes);
      ASSERT_NE(judged_end(wiped), LogEnd::certain) << "size " << size << ", from byte " << from;
    }
  }
}

// The last bytes of a record are padding and part of a checksum. If they are zero, wiping them leaves the record intact.
TEST(WalEnd, IsInDoubtIfOnlyZerosReachIntoTheLastSector) {
  constexpr std::size_t boundary = segment_prefix + sector_bytes;
  for (const std::size_t written : {boundary, boundary + 1}) {
    std::vector<std::byte> bytes(written, std::byte{1});
    bytes.resize(4096);
    SimMedia media = killed_after({append(Index(1), Index(1), Term(1), 60)});
    media.put(segment_name(1), bytes);
    WalLife life(media);
    const auto file = life.disk.open(segment_name(1)).value();
    FileReader reader(life.disk, *file, bytes.size());
    SegmentHeader header;
    header.size = bytes.size();
    EXPECT_EQ(judge_log_end(reader, header, {.offset = boundary + 8}).value(),
              written == boundary ? LogEnd::torn : LogEnd::certain);
  }
}

TEST(WalEnd, IsLostWithItsFile) {
  std::vector<WriteBatch> batches = with_long_end();
  batches.front().hard_state = HardState{Term(1), nobody};
  SimMedia removed = killed_after(batches);
  removed.erase(segment_name(1));
  EXPECT_EQ(judged_end(removed), LogEnd::lost);
  for (const std::size_t size : std::array<std::size_t, 4>{0, 700, 1500, 3000}) {
    SimMedia shortened = killed_after(batches);
    shortened.put(segment_name(1), ByteView(shortened.contents(segment_name(1))).first(size));
    EXPECT_EQ(judged_end(shortened), LogEnd::lost) << size;
  }
}

TEST(WalEnd, StaysCertainAfterAKillAndAfterEarlierDamage) {
  SimMedia whole = killed_after(with_long_end());
  EXPECT_EQ(judged_end(whole), LogEnd::certain);
  SimMedia damaged = killed_after(with_long_end());
  damaged.flip(segment_name(1), segment_prefix + 30, 0);
  EXPECT_EQ(judged_end(damaged), LogEnd::certain);
}

// scenario: D-02. Whichever sectors of the last record a power cut leaves: the record is cut, and never reported as
// damaged.
TEST(WalEnd, ATornWriteIsCutWhicheverSectorsAreLacking) {
  const SimMedia media = killed_after(with_long_end());
  SimMedia before = killed_after({with_long_end().front()});
  const std::string file = segment_name(1);
  const auto whole = media.contents(file);
  const auto old = before.contents(file);
  std::vector<std::size_t> written;  // sectors changed by the last write
  for (std::size_t at = 0; at < whole.size(); at += sector_bytes) {
    if (!std::equal(whole.begin() + at, whole.begin() + at + sector_bytes, old.begin() + at)) written.push_back(at);
  }
  ASSERT_GE(written.size(), 3u);
  for (std::size_t kept = 0; kept + 1 < std::size_t{1} << written.size(); ++kept) {
    SCOPED_TRACE("kept " + std::to_string(kept));
    auto bytes = old;
    for (std::size_t i = 0; i < written.size(); ++i) {
      if ((kept >> i & 1) != 0) std::copy_n(whole.begin() + written[i], sector_bytes, bytes.begin() + written[i]);
    }
    SimMedia torn = media.copy(kept);
    torn.put(file, bytes);
    WalLife life(torn);
    const auto opened = life.open();
    ASSERT_TRUE(opened) << opened.error().message;
    ASSERT_EQ(life.found.recovered.last, Index(2));
    const auto& cut = life.found.recovered.torn_tail;
    ASSERT_EQ(cut.has_value(), kept != 0);
    if (!cut) continue;
    EXPECT_EQ(cut->file, file);
    EXPECT_EQ(cut->first, Index(3));
    EXPECT_GT(cut->bytes, 0u);
  }
}

std::uint64_t end_of_data(const SimMedia& media, const std::string& file, std::uint64_t before) {
  const auto bytes = media.contents(file);
  while (before > segment_prefix && bytes[before - 1] == std::byte{})
    --before;
  return before;
}

// scenario: D-02, D-03. The footer of the previous segment is damaged, so only the torn record shows where that segment
// ends.
TEST(WalEnd, ATornFirstRecordStillTellsWhereTheSegmentBeforeEnds) {
  SimMedia media(3);
  const std::string full = segment_name(1);
  const std::string last = segment_name(2);
  Index next{1};
  {
    WalLife life(media);
    ASSERT_TRUE(life.open());
    const auto has_begun = [&] {
      return std::ranges::count(media.files(), last) != 0 &&
             end_of_data(media, last, media.size(last)) > segment_prefix;
    };
    for (; !has_begun(); next = Index(next.value() + 3)) {
      ASSERT_LT(next, Index(100));
      ASSERT_TRUE(life.write(append(next, Index(next.value() + 2), Term(1), 300)));
    }
    life.disk.stop();
  }
  auto bytes = media.contents(last);
  const std::uint64_t end = end_of_data(media, last, bytes.size());
  std::fill(bytes.begin() + static_cast<std::ptrdiff_t>((end - 1) / sector_bytes * sector_bytes), bytes.end(),
            std::byte{});
  media.put(last, bytes);
  media.flip(full, media.size(full) - 30, 0);
  {
    SimMedia torn = media.copy(1);
    WalLife life(torn);
    const auto opened = life.open();
    ASSERT_TRUE(opened) << opened.error().message;
    EXPECT_EQ(life.found.recovered.last, Index(next.value() - 4));
  }
  // And the last record of the full segment, starting with its head.
  const std::uint64_t footer = 600;
  const std::uint64_t record = end_of_data(media, full, media.size(full) - footer);
  for (std::uint64_t at = record - 1100; at < record; ++at)
    media.flip(full, at, 0);
  WalLife life(media);
  const auto opened = life.open();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, ErrorCode::corrupt);
}

// The log ends in a recycled segment: there an intact record and a torn one look alike, and only what was written later
// shows that the last record was complete.
class InARecycledSegment : public testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(life.open());
    while (last < Index(200) || !is_recycled()) {
      write_two();
      ASSERT_LT(last, Index(400));
    }
  }
  [[nodiscard]] bool is_recycled() const {
    const std::uint64_t sequence = *segment_sequence(media.files()[media.files().size() - 4]);
    return decode_segment_header(media.contents(segment_name(sequence)))->recycled;
  }
  void write_two(std::optional<HardState> hard_state = {}) {
    if (hard_state) term = hard_state->term;
    WriteBatch batch = append(last.next(), last + 2, term, 200);
    batch.hard_state = hard_state;
    last += 2;
    if (last > Index(8)) batch.compact_to = conformance::base(term, last - 6);
    ASSERT_TRUE(life.write(std::move(batch)));
  }
  // As after a crash now, with one flipped bit in the last entry's payload.
  [[nodiscard]] SimMedia with_damaged_end(std::uint64_t seed) const {
    SimMedia damaged = media.copy(seed);
    const Entry entry = conformance::entry(last, term, 200);
    for (const std::string& file : damaged.files()) {
      const auto bytes = damaged.contents(file);
      const auto found = std::ranges::search(bytes, entry.payload.frame());
      if (!found.empty()) damaged.flip(file, static_cast<std::uint64_t>(found.begin() - bytes.begin()) + 150, 0);
    }
    return damaged;
  }
  void expect_damage_is_named() const {
    SimMedia damaged = with_damaged_end(2);
    WalLife next(damaged);
    ASSERT_TRUE(next.open());
    EXPECT_EQ(next.found.recovered.last, last);
    EXPECT_EQ(next.found.recovered.untrusted, (std::vector<IndexRange>{{last, last}}));
  }

  SimMedia media{3};
  WalLife life{media};
  Index last;
  Term term{1};
};

TEST_F(InARecycledSegment, DamageIsNamedOnceTheLogWasIdle) {
  SimMedia damaged = with_damaged_end(1);
  WalLife next(damaged);
  ASSERT_TRUE(next.open());
  EXPECT_EQ(next.found.recovered.last, last - 2) << "at most the last record is cut, and reported";
  ASSERT_TRUE(next.found.recovered.torn_tail);
  EXPECT_EQ(next.found.recovered.torn_tail->first, last - 1);
  life.executor.advance(300ms);
  expect_damage_is_named();
}

// hazard: H51  The writes of a follower that learns of a new leader: the second copy of the term, in the vote file,
// immediately shows that they were complete.
TEST_F(InARecycledSegment, DamageIsNamedInEntriesWrittenWithANewTerm) {
  write_two(HardState{Term(2), nobody});
  ASSERT_TRUE(is_recycled());
  expect_damage_is_named();
}

// A torn write that lost its beginning is cut. If the next record were written there and torn in turn, it could
// complete the old one, since equal records start with equal bytes. So nothing is written there.
TEST(WalEnd, NothingIsWrittenOverWhatATornWriteLeft) {
  SimMedia media = killed_after({append(Index(1), Index(2), Term(1), 60), append(Index(3), Index(4), Term(1), 400)});
  std::vector<std::byte> bytes = media.contents(segment_name(1));
  const auto header = decode_segment_header(bytes);
  const auto first = record_extent(ByteView(bytes).subspan(segment_prefix), header->salt);
  ASSERT_TRUE(first);
  const auto end = static_cast<std::ptrdiff_t>(segment_prefix + first->size());
  const auto lost = static_cast<std::ptrdiff_t>(sector_bytes - end % sector_bytes);
  std::fill_n(bytes.begin() + end, lost, std::byte{});
  media.put(segment_name(1), bytes);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_EQ(life.found.recovered.last, Index(2));
  ASSERT_TRUE(life.write(append(Index(3), Index(4), Term(1), 400)));
  const auto after = media.contents(segment_name(1));
  EXPECT_TRUE(std::equal(bytes.begin() + end, bytes.begin() + end + lost, after.begin() + end));
}

std::uint64_t vouched_for(const SimMedia& media) {
  const auto bytes = media.contents(vote_file_name);
  std::uint64_t offset = 0;
  for (const std::size_t slot : {std::size_t{0}, vote_slot_distance}) {
    const auto found = decode_vote_slot(ByteView(bytes).subspan(slot, sector_bytes));
    if (found) offset = std::max(offset, found->offset);
  }
  return offset;
}

// After a while without writes, the vote file records how far the log is durable. A busy log does no extra writes.
TEST(WalEnd, VouchesForItsEndWhenItIsIdle) {
  SimMedia media(1);
  WalLife life(media, 65536);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(append(Index(1), Index(1), Term(1))));
  const std::uint64_t before = media.ops(DiskOp::write);
  for (std::uint64_t i = 2; i <= 50; ++i) {
    life.executor.advance(100ms);
    ASSERT_TRUE(life.write(append(Index(i), Index(i), Term(1))));
  }
  EXPECT_EQ(media.ops(DiskOp::write) - before, 49u + 1) << "one to each write, and a segment's header";
  EXPECT_LT(vouched_for(media), life.log->stats().bytes);
  life.executor.advance(10s);
  EXPECT_EQ(media.ops(DiskOp::write) - before, 49u + 2) << "once";
  EXPECT_EQ(vouched_for(media), life.log->stats().bytes);
}

TEST(WalEnd, VouchesForItsEndWhenItIsClosed) {
  SimMedia media(1);
  WalLife life(media, 65536);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(append(Index(1), Index(3), Term(1))));
  const std::uint64_t end = life.log->stats().bytes;
  ASSERT_LT(vouched_for(media), end);
  life.log->close();
  life.log.reset();
  life.executor.run_until_idle();
  EXPECT_EQ(vouched_for(media), end);
}

// Closing a log during a write does not touch the disk, which may hang.
TEST(WalEnd, WritesNothingMoreWhenItIsClosedInTheMiddleOfAWrite) {
  SimMedia media(1);
  WalLife life(media, 65536);
  ASSERT_TRUE(life.open());
  life.executor.advance(1s);
  media.hang(true);
  life.begin(append(Index(1), Index(3), Term(1)));
  const std::uint64_t before = media.ops(DiskOp::write);
  life.log->close();
  EXPECT_EQ(media.ops(DiskOp::write), before);
}

}  // namespace
}  // namespace keel
