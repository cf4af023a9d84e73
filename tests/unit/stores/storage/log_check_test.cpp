// Reading a stopped node's log without changing anything, and finding what is damaged in it.
#include "stores/storage/wal/log_check.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "stores/storage/disk/read_only_disk.hpp"
#include "stores/storage/wal/wal_format.hpp"
#include "wal_life.hpp"

namespace keel {
namespace {

using sim::DiskOp;
using sim::SimMedia;
using test::run_script;
using test::wal_script;
using test::WalLife;
using testing::HasSubstr;

SimMedia disk_with(const std::vector<WriteBatch>& batches) {
  SimMedia media(3);
  WalLife life(media);
  EXPECT_TRUE(life.open());
  run_script(life, batches);
  life.executor.advance(std::chrono::milliseconds(100));  // the next segment is prepared
  life.log->close();
  return media;
}

Result<LogCheck> check(SimMedia& media) {
  test::TestExecutor executor;
  sim::SimDisk disk(executor, media);
  ReadOnlyDisk shown(disk);
  return check_log(shown, test::wal_identity);
}

bool costs(const LogCheck& check, Index index) {
  return std::ranges::any_of(check.damage, [index](const LogDamage& damage) {
    return damage.entries.first <= index && index <= damage.entries.last;
  });
}

// The entry that a reader could not pass. Its frame's size may be damaged, and then it hides the entries after it.
Index damaged_entry(const Error& error) {
  constexpr std::string_view mark = "entries from ";
  return Index(std::stoull(error.message.substr(error.message.find(mark) + mark.size())));
}

std::uint64_t changes(const SimMedia& media) {
  std::uint64_t count = 0;
  for (const DiskOp op : {DiskOp::write, DiskOp::sync, DiskOp::create, DiskOp::rename, DiskOp::remove, DiskOp::replace})
    count += media.ops(op);
  return count;
}

TEST(LogCheck, FindsNothingInAnIntactLog) {
  SimMedia media = disk_with(wal_script());
  std::vector<std::uint64_t> progress;
  test::TestExecutor executor;
  sim::SimDisk disk(executor, media);
  ReadOnlyDisk shown(disk);
  const auto checked = check_log(shown, test::wal_identity, [&](std::uint64_t done, std::uint64_t total) {
    EXPECT_LE(done, total);
    progress.push_back(done);
  });
  ASSERT_TRUE(checked) << checked.error().message;
  EXPECT_TRUE(checked->damage.empty()) << checked->damage.front().what;
  EXPECT_EQ(progress.size(), checked->files + 1);
  EXPECT_EQ(progress.back(), checked->bytes);
}

// A log whose files a node would repair when it opens them.
TEST(ReadOnlyDisk, ShowsALogAsTheNodeWouldFindItAndChangesNothing) {
  SimMedia media = disk_with(wal_script());
  media.erase(vote_file_name);
  media.flip(notes_file_name, 40, 3);
  const std::uint64_t before = changes(media);
  test::TestExecutor executor;
  std::optional<Recovered> found;
  {
    sim::SimDisk disk(executor, media);
    ReadOnlyDisk shown(disk);
    WriteAheadLog log(shown, executor, {.segment_bytes = 4096, .salt_seed = 1}, test::wal_identity);
    found = log.open().value();
    std::optional<Result<std::vector<Entry>>> read;
    log.read({found->base.position.index.next(), found->last}, 1u << 30,
             [&](auto entries) { read = std::move(entries); });
    ASSERT_TRUE(executor.run_until([&] { return read.has_value(); }, std::chrono::seconds(0)));
    EXPECT_EQ(read->value().size(), found->last - found->base.position.index);
    log.close();
    executor.advance(std::chrono::seconds(10));
  }
  EXPECT_EQ(changes(media), before);
  WalLife life(media);
  ASSERT_TRUE(life.open());
  EXPECT_EQ(life.found.recovered.last, found->last);
  EXPECT_EQ(life.found.recovered.hard_state, found->hard_state);
  EXPECT_EQ(life.found.recovered.notes, found->notes);
}

// hazard: H51. Whatever a node could not read is reported, and nothing is repaired.
TEST(LogCheck, NamesEveryEntryThatAFlippedBitCosts) {
  SimMedia media = disk_with(wal_script());
  int refused = 0;
  int named = 0;
  int harmless = 0;
  for (const std::string& file : media.files()) {
    if (!segment_sequence(file)) continue;
    for (std::uint64_t at = 0; at < media.size(file); at += 11) {
      SCOPED_TRACE(file + " byte " + std::to_string(at));
      SimMedia damaged = media.copy(at);
      damaged.flip(file, at, static_cast<unsigned>(at % 8));
      const auto checked = check(damaged);
      EXPECT_EQ(changes(damaged), 0u);
      WalLife life(damaged);
      const auto opened = life.open();
      ASSERT_EQ(opened.has_value(), checked.has_value());
      if (!checked) {
        EXPECT_THAT(checked.error().message, HasSubstr("at byte"));
        ++refused;
        continue;
      }
      for (Index index = checked->found.base.position.index.next(); index <= checked->found.last; ++index) {
        const auto read = life.read(index, index);
        ASSERT_TRUE(read || costs(*checked, damaged_entry(read.error()))) << read.error().message;
      }
      for (const LogDamage& damage : checked->damage)
        ASSERT_EQ(damage.file, file) << damage.what;
      ++(checked->damage.empty() ? harmless : named);
    }
  }
  EXPECT_GT(refused, 10);
  EXPECT_GT(named, 200);
  EXPECT_GT(harmless, 10) << "a flipped bit in unused space is no damage";
}

TEST(LogCheck, DoesNotCallAMissingLogIntact) {
  SimMedia media(3);
  EXPECT_EQ(check(media).error().code, ErrorCode::not_found);
}

TEST(LogCheck, SaysWhereTheDamageIs) {
  std::vector<WriteBatch> batches;
  for (std::uint64_t i = 1; i <= 40; ++i)
    batches.push_back(conformance::append(Index(i), Index(i), Term(1), 100));
  const SimMedia media = disk_with(batches);
  const auto damage_at = [&](std::uint64_t at) {
    SimMedia damaged = media.copy(1);
    damaged.flip(segment_name(1), at, 0);
    const auto checked = check(damaged);
    EXPECT_TRUE(checked);
    EXPECT_EQ(checked->damage.size(), 1u);
    return checked->damage.at(0);
  };
  // A head of 104 bytes and a frame of 164; then a head of 88, and the frame of entry 2.
  EXPECT_EQ(damage_at(1024 + 272 + 88 + 70), (LogDamage{segment_name(1), 1384, {Index(2), Index(2)}, "damaged entry"}));
  const LogDamage head = damage_at(1024 + 272 + 60);
  EXPECT_EQ(head.offset, 1024u + 272);
  EXPECT_EQ(head.entries.first, Index(2));
  EXPECT_THAT(head.what, HasSubstr("damaged record"));
  EXPECT_EQ(damage_at(512 + 20).offset, 512u) << "the second copy of the header";
  EXPECT_EQ(damage_at(media.size(segment_name(1)) - 30).what, "damaged footer");
}

}  // namespace
}  // namespace keel
