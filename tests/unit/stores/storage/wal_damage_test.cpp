// Flipped bits, anywhere in the files.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/wire/bytes.hpp"
#include "core/wire/checksum.hpp"
#include "stores/storage/wal/wal_format.hpp"
#include "wal_life.hpp"

namespace keel {
namespace {

using sim::SimMedia;
using test::run_script;
using test::wal_script;
using test::WalLife;
using testing::HasSubstr;

LogImage image_of(const std::vector<WriteBatch>& batches) {
  LogImage image;
  for (const WriteBatch& batch : batches) {
    image.apply(batch);
  }
  return image;
}

SimMedia written(const std::vector<WriteBatch>& batches, std::uint64_t segment_bytes = 4096) {
  SimMedia media(3);
  WalLife life(media, segment_bytes);
  EXPECT_TRUE(life.open());
  run_script(life, batches);
  EXPECT_EQ(life.acknowledged, batches.size());
  life.executor.advance(std::chrono::milliseconds(100));  // the next segment is prepared
  life.log->close();
  return media;
}

bool is_untrusted(const Recovered& found, Index index) {
  return std::ranges::any_of(found.untrusted, [index](IndexRange r) { return r.first <= index && index <= r.last; });
}

// Almost all of the file `notes` is never read.
bool is_unused(const std::string& file, std::uint64_t at) {
  return file == notes_file_name && at % notes_copy_distance >= sector_bytes;
}

// How flipped bits were detected.
struct Outcome {
  int named = 0;      // open failed and named the place
  int untrusted = 0;  // open reported the damaged entries
  int unread = 0;     // a read failed and named the entry
  int healed = 0;     // nothing was lost
};

// The log is damaged, but the node's promises are not lost with it. An empty log replaces it, atomically.
void replace(WalLife& life, SimMedia& media, const LogImage& image) {
  const auto rest = life.open_damaged();
  ASSERT_TRUE(rest) << rest.error().message;
  const Recovered& found = life.found.recovered;
  ASSERT_EQ(found.hard_state, image.hard_state());
  ASSERT_EQ(found.notes, image.recovered().notes);
  ASSERT_GE(found.acknowledged, image.last_position());
  ASSERT_EQ(found.last, Index(0));

  const Index base = image.last() - 3;
  WriteBatch again;
  again.reset_to = conformance::base(Term(1), base);
  again.entries = {conformance::entry(base.next(), image.hard_state().term)};
  ASSERT_TRUE(life.write(again));
  life.disk.crash();
  WalLife next(media);
  const auto opened = next.open();
  ASSERT_TRUE(opened) << opened.error().message;
  ASSERT_EQ(next.found.recovered.hard_state, image.hard_state());
  ASSERT_EQ(next.found.recovered.base.position.index, base);
  ASSERT_EQ(next.found.recovered.last, base.next());
  ASSERT_TRUE(next.read_all());
}

// No entry is misread, and none is missing silently.
void judge(SimMedia& media, const LogImage& image, Outcome& outcome) {
  WalLife life(media);
  const auto opened = life.open();
  if (!opened) {
    EXPECT_EQ(opened.error().code, ErrorCode::corrupt) << opened.error().message;
    EXPECT_THAT(opened.error().message, HasSubstr("at byte"));
    ++outcome.named;
    return replace(life, media, image);
  }
  const Recovered& found = life.found.recovered;
  ASSERT_EQ(found.hard_state, image.hard_state());
  ASSERT_EQ(found.last, image.last());
  ASSERT_EQ(found.base.position, image.base().position);
  ASSERT_EQ(found.acknowledged, image.last_position());
  ASSERT_EQ(found.terms, image.recovered().terms);
  ASSERT_EQ(found.configurations, image.recovered().configurations);
  ASSERT_EQ(found.notes, image.recovered().notes);
  bool all_read = true;
  for (const Entry& entry : image.entries()) {
    const auto read = life.read(entry.index, entry.index);
    if (read) {
      ASSERT_EQ(read->front(), entry);
      ASSERT_FALSE(is_untrusted(found, entry.index)) << "an untrusted entry that reads well is none";
    } else {
      ASSERT_EQ(read.error().code, ErrorCode::corrupt);
      ASSERT_THAT(read.error().message, HasSubstr("at byte"));
      all_read = false;
    }
  }
  ++(!found.untrusted.empty() ? outcome.untrusted : all_read ? outcome.healed : outcome.unread);

  // Writing the entries again, from the first damaged one on, repairs the log.
  const Index last = found.last;
  WriteBatch again;
  again.truncate_from = image.first();
  again.entries.assign(image.entries().begin(), image.entries().end());
  again.entries.push_back(conformance::entry(last.next(), image.hard_state().term));
  ASSERT_TRUE(life.write(again));
  life.disk.crash();
  WalLife next(media);
  ASSERT_TRUE(next.open());
  ASSERT_TRUE(next.found.recovered.untrusted.empty());
  ASSERT_TRUE(next.read_all());
  ASSERT_TRUE(std::equal(image.entries().begin(), image.entries().end(), next.found.entries.begin()));
}

// scenario: D-03 — hazard: H51. Every byte of a small directory, all of it known to have been synced.
TEST(WalDamage, OfAnyByteIsNamedOrHealed) {
  const auto script = wal_script();
  const LogImage image = image_of(script);
  SimMedia media = written(script);
  {
    WalLife life(media);  // records the end of the log in the vote file
    ASSERT_TRUE(life.open());
    life.log->close();
  }
  Outcome outcome;
  std::uint64_t cases = 0;
  for (const std::string& file : media.files()) {
    for (std::uint64_t at = 0; at < media.size(file); ++at) {
      if (is_unused(file, at)) continue;
      ++cases;
      SCOPED_TRACE(file + " byte " + std::to_string(at));
      SimMedia damaged = media.copy(at);
      damaged.flip(file, at, static_cast<unsigned>(at * 5 + 3) % 8);
      judge(damaged, image, outcome);
      if (testing::Test::HasFailure()) return;
    }
  }
  RecordProperty("cases", std::to_string(cases));
  EXPECT_GT(cases, 20'000u);
  EXPECT_GT(outcome.named, 100);
  EXPECT_GT(outcome.untrusted, 100);
  EXPECT_GT(outcome.unread, 100);
  EXPECT_GT(outcome.healed, 1000);
}

// scenario: D-03. A node must not vote before it has everything again that it may have acknowledged, but no longer.
TEST(WalDamage, TheLastEntryOfADamagedLogIsKnown) {
  std::vector<WriteBatch> batches;
  for (std::uint64_t i = 1; i <= 9; i += 3)
    batches.push_back(conformance::append(Index(i), Index(i + 2), Term(i), 100));
  batches.front().hard_state = HardState{Term(7), NodeId(2)};
  SimMedia media(3);
  {
    WalLife life(media);  // killed before it could record the end of the log
    ASSERT_TRUE(life.open());
    run_script(life, batches);
    life.disk.stop();
  }
  const std::string file = segment_name(1);
  int replaced = 0;
  for (std::uint64_t at = segment_prefix; at < media.size(file); ++at) {
    SimMedia damaged = media.copy(at);
    damaged.flip(file, at, static_cast<unsigned>(at % 8));
    WalLife life(damaged);
    if (life.open()) continue;
    ++replaced;
    ASSERT_TRUE(life.open_damaged()) << at;
    ASSERT_EQ(life.found.recovered.acknowledged, (LogPosition{Term(7), Index(9)})) << at;
  }
  EXPECT_GT(replaced, 100);
}

// The damaged segments stay until the new log is compacted: without any other copy, an expert may need them.
TEST(WalDamage, ADamagedLogIsSetAside) {
  SimMedia media = written({conformance::append(Index(1), Index(3), Term(1), 100)});
  media.flip(segment_name(1), segment_prefix + 20, 0);
  const auto damaged = media.contents(segment_name(1));
  {
    WalLife life(media);
    ASSERT_FALSE(life.open());
    ASSERT_TRUE(life.open_damaged());
    EXPECT_EQ(media.contents(segment_name(1)), damaged) << "nothing is changed before the first write";
    WriteBatch reset;
    reset.reset_to = conformance::base(Term(1), Index(1));
    ASSERT_TRUE(life.write(reset));
    life.executor.advance(std::chrono::seconds(1));
    EXPECT_EQ(media.contents(set_aside_name(segment_name(1))), damaged);
    life.log->close();
  }
  WalLife life(media);
  ASSERT_TRUE(life.open());
  ASSERT_TRUE(life.write(conformance::append(Index(2), Index(9), Term(1))));
  life.executor.advance(std::chrono::seconds(1));
  EXPECT_EQ(std::ranges::count_if(media.files(), is_set_aside), 2) << "the segment, and the one prepared after it";
  WriteBatch compact;
  compact.compact_to = conformance::base(Term(1), Index(5));
  ASSERT_TRUE(life.write(compact));
  life.executor.advance(std::chrono::seconds(1));
  EXPECT_EQ(std::ranges::count_if(media.files(), is_set_aside), 0);
}

// With both damaged, the newest vote may be lost: the node must not start.
TEST(WalDamage, LogAndVoteTogetherAreALostNode) {
  for (const std::uint64_t slot : {0u, 1u}) {
    SimMedia media = written({conformance::append(Index(1), Index(3), Term(1), 100)});
    media.flip(segment_name(1), segment_prefix + 20, 0);
    media.flip(vote_file_name, slot * vote_slot_distance + 60, 0);
    WalLife life(media);
    ASSERT_FALSE(life.open());
    const auto rest = life.open_damaged();
    ASSERT_FALSE(rest);
    EXPECT_THAT(rest.error().message, HasSubstr("vote at byte 0: the second copy of this node's vote is damaged"));
  }
}

// A vote is stored in two places: damage to either one loses nothing.
TEST(WalDamage, NeverLosesAVoteToOneDamagedPlace) {
  std::vector<WriteBatch> batches(3);
  batches[0].hard_state = HardState{Term(1), nobody};
  batches[1].hard_state = HardState{Term(2), NodeId(7)};
  batches[2].hard_state = HardState{Term(3), NodeId(2)};
  // The last record is the newest vote, and only the vote file shows that it was complete.
  SimMedia media = written(batches);
  for (const std::string& file : media.files()) {
    for (std::uint64_t at = 0; at < media.size(file); ++at) {
      if (is_unused(file, at)) continue;
      SimMedia damaged = media.copy(at);
      damaged.flip(file, at, 6);
      WalLife life(damaged);
      if (const auto opened = life.open(); !opened) {
        ASSERT_EQ(opened.error().code, ErrorCode::corrupt);
      } else {
        ASSERT_EQ(life.found.recovered.hard_state, (HardState{Term(3), NodeId(2)})) << file << " byte " << at;
      }
    }
  }
}

// scenario: D-03. One damaged copy does no harm, even if the other is damaged after the next start. If both are damaged
// or the file is missing, opening fails: lost notes are never treated as empty.
TEST(WalDamage, NeverLosesNotesWithoutAWord) {
  const WriteBatch notes = conformance::notes(1, 3000);
  const SimMedia media = written({notes});
  for (const std::uint64_t at : {0, 12, 40, 1000, 3050}) {
    SimMedia damaged = media.copy(at);
    for (const std::uint64_t copy : {0, 1, 0}) {
      damaged.flip(notes_file_name, copy * notes_copy_distance + at, 3);
      WalLife life(damaged);
      ASSERT_TRUE(life.open());
      EXPECT_EQ(life.found.recovered.notes, *notes.notes);
    }
    damaged.flip(notes_file_name, at, 3);
    damaged.flip(notes_file_name, notes_copy_distance + at, 3);
    WalLife life(damaged);
    const auto opened = life.open();
    ASSERT_FALSE(opened);
    EXPECT_EQ(opened.error().code, ErrorCode::corrupt);
    EXPECT_THAT(opened.error().message, HasSubstr("notes at byte 0: both copies of this node's notes are damaged"));
  }
  SimMedia missing = media.copy(1);
  missing.erase(notes_file_name);
  WalLife life(missing);
  const auto opened = life.open();
  ASSERT_FALSE(opened);
  EXPECT_THAT(opened.error().message, HasSubstr("notes at byte 0: this file is missing"));
}

TEST(WalDamage, HealsAWholeVoteFileAndWholeFooters) {
  const auto script = wal_script();
  const LogImage image = image_of(script);
  SimMedia media = written(script);
  media.put(vote_file_name, std::vector<std::byte>(vote_file_size, std::byte{0xff}));
  for (const std::string& file : media.files()) {
    if (segment_sequence(file)) {
      for (std::uint64_t at = media.size(file) - 60; at < media.size(file); ++at) {
        media.flip(file, at, 0);
      }
    }
  }
  WalLife life(media);
  const auto opened = life.open();
  ASSERT_TRUE(opened) << opened.error().message;
  ASSERT_TRUE(life.read_all());
  EXPECT_TRUE(conformance::same(life.found, image));
}

TEST(WalDamage, CountsASegmentWhoseFooterIsDamaged) {
  SimMedia media(1);
  std::uint64_t bytes = 0;
  {
    WalLife life(media);
    ASSERT_TRUE(life.open());
    for (std::uint64_t at = 1; at <= 60; at += 3) {
      ASSERT_TRUE(life.write(conformance::append(Index(at), Index(at + 2), Term(1), 300)));
    }
    bytes = life.log->stats().bytes;
    life.disk.stop();
  }
  media.flip(segment_name(2), media.size(segment_name(2)) - 30, 0);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  EXPECT_EQ(life.log->stats().bytes, bytes);
  WriteBatch compact;
  compact.compact_to = conformance::base(Term(1), Index(58));
  ASSERT_TRUE(life.write(compact));
  EXPECT_LE(life.log->stats().bytes, 2u * 4096);
}

TEST(WalDamage, NamesAMissingSegment) {
  const auto script = wal_script();
  SimMedia media = written(script);
  {
    WalLife life(media);
    ASSERT_TRUE(life.open());
    life.log->close();
  }
  int missed = 0;
  for (const std::string& file : media.files()) {
    if (!segment_sequence(file)) continue;
    SimMedia damaged = media.copy(1);
    damaged.erase(file);
    WalLife life(damaged);
    if (const auto opened = life.open(); !opened) {
      ++missed;
      EXPECT_EQ(opened.error().code, ErrorCode::corrupt);
    } else {
      ASSERT_TRUE(life.read_all()) << file;
      EXPECT_TRUE(conformance::same(life.found, image_of(script))) << "only one that was spare, or not yet begun";
    }
  }
  EXPECT_GE(missed, 2);
}

// scenario: D-03
// A file restored from an old copy: owner, sequence number and every checksum are right, but it does not belong to this
// log.
TEST(WalDamage, NamesASegmentOfAnotherHistory) {
  const auto history = [](NodeId first_vote) {
    std::vector<WriteBatch> batches;
    for (std::uint64_t i = 1; i <= 40; ++i) {
      batches.push_back(conformance::append(Index(i), Index(i), Term(1), 200));
    }
    batches.front().hard_state = HardState{Term(1), first_vote};
    batches.back().hard_state = HardState{Term(2), nobody};
    return batches;
  };
  const SimMedia media = written(history(NodeId(2)));
  const SimMedia other = written(history(NodeId(3)));
  for (const std::string& file : {segment_name(1), segment_name(2)}) {
    SimMedia mixed = media.copy(1);
    mixed.put(file, other.contents(file));
    WalLife life(mixed);
    const auto opened = life.open();
    ASSERT_FALSE(opened) << file;
    EXPECT_EQ(opened.error().code, ErrorCode::corrupt);
    EXPECT_THAT(opened.error().message, HasSubstr(file));
    EXPECT_THAT(opened.error().message, HasSubstr("does not continue"));
  }
}

// scenario: D-03
// A write to a sealed segment was lost, and its place has older contents: an intact entry with the same index and
// another term.
TEST(WalDamage, ReadsNoEntryOfAnotherTerm) {
  std::vector<WriteBatch> batches;
  for (std::uint64_t i = 1; i <= 40; ++i) {
    batches.push_back(conformance::append(Index(i), Index(i), Term(3), 200));
  }
  SimMedia media = written(batches);
  auto bytes = media.contents(segment_name(1));
  const auto header = decode_segment_header(bytes);
  ASSERT_TRUE(header);
  const auto record = record_extent(ByteView(bytes).subspan(segment_prefix), header->salt);
  ASSERT_TRUE(record);
  const Entry old = conformance::entry(Index(1), Term(2), 200);
  ASSERT_EQ(old.payload.frame().size(), record->frames_size);
  std::ranges::copy(old.payload.frame(),
                    bytes.begin() + static_cast<std::ptrdiff_t>(segment_prefix + record->head_size));
  media.put(segment_name(1), bytes);

  WalLife life(media);
  ASSERT_TRUE(life.open());
  const auto read = life.read(Index(1), Index(1));
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, ErrorCode::corrupt);
  EXPECT_THAT(read.error().message, HasSubstr("entry 1: found the frame of another entry"));
}

// Errors name what an operator needs: file, offset, entry.
TEST(WalDamage, SaysWhere) {
  std::vector<WriteBatch> batches;
  for (std::uint64_t i = 1; i <= 4; ++i) {
    batches.push_back(conformance::append(Index(i), Index(i), Term(1), 100));
  }
  SimMedia media = written(batches);
  SimMedia payload = media.copy(1);
  SimMedia head = media.copy(1);
  head.flip(segment_name(1), segment_prefix + 20, 0);
  WalLife life(head);
  const auto opened = life.open();
  ASSERT_FALSE(opened);
  EXPECT_THAT(opened.error().message, HasSubstr("log-00000001 at byte 1024: a synced record is damaged; "
                                                "entries from 1 on cannot be recovered"));

  // A head of 104 bytes and a frame of 164; then a head of 88, and the frame of entry 2.
  payload.flip(segment_name(1), 1024 + 272 + 88 + 70, 0);
  WalLife reader(payload);
  ASSERT_TRUE(reader.open());
  ASSERT_EQ(reader.found.recovered.untrusted, (std::vector<IndexRange>{{Index(2), Index(2)}}));
  const auto read = reader.read(Index(2), Index(2));
  ASSERT_FALSE(read);
  EXPECT_THAT(read.error().message, HasSubstr("log-00000001 at byte 1384: entry 2: payload checksum mismatch"));
  EXPECT_EQ(reader.read(Index(1), Index(4)).value().size(), 1u) << "what comes before the damage can be had";
}

// Changes the format number in both copies of a segment's header, and corrects the checksums.
TEST(WalDamage, TellsANewerFormatFromDamage) {
  SimMedia media = written({conformance::append(Index(1), Index(1), Term(1))});
  auto bytes = media.contents(segment_name(1));
  for (const std::size_t copy : {std::size_t{0}, sector_bytes}) {
    std::byte* const header = bytes.data() + copy;
    const auto magic = wire::load<std::uint64_t>(header);
    wire::store(header + 8, std::uint32_t{2});
    wire::store(header + 64, wire::checksum_of({header, 64}, magic));
  }
  media.put(segment_name(1), bytes);
  WalLife life(media);
  const auto opened = life.open();
  ASSERT_FALSE(opened);
  EXPECT_EQ(opened.error().code, ErrorCode::wrong_version);
  EXPECT_THAT(opened.error().message, HasSubstr("log-00000001: format 2, this build reads format 1"));
}

// Not only when the log is idle or closed, which writes the vote file too.
TEST(WalDamage, AVoteHasItsSecondCopyWhenItIsAcknowledged) {
  SimMedia media(1);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  const auto vote_file = [&] { return life.disk.read_now(*life.disk.open("vote").value(), 0, 1u << 20).value(); };
  const auto before = vote_file();
  WriteBatch batch;
  batch.hard_state = HardState{Term(2), NodeId(7)};
  ASSERT_TRUE(life.write(batch));
  EXPECT_FALSE(vote_file() == before);
}

}  // namespace
}  // namespace keel
