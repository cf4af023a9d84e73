// The files that a busy log keeps beyond its spares, and the prints that show torn writes in them.
#include <algorithm>
#include <functional>

#include <gtest/gtest.h>

#include "stores/storage/wal/sector_prints.hpp"
#include "wal_life.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;

class WalStock : public testing::Test {
 protected:
  static constexpr std::uint64_t segment = 16u << 10;
  using Image = std::vector<std::byte>;

  // One record of about 5 KiB, and its file before and after it.
  struct LastWrite {
    std::string file;
    Image before;
    Image after;
    std::size_t frame;  // its offset
    [[nodiscard]] std::vector<std::size_t> changed_sectors() const {
      std::vector<std::size_t> offsets;
      for (std::size_t at = 0; at < segment; at += sector_bytes) {
        if (!std::equal(&before[at], &before[at] + sector_bytes, &after[at])) offsets.push_back(at);
      }
      return offsets;
    }
  };

  // Commands of one repeated byte make sectors that equal the old ones, or zeros.
  Entry append(char fill = 'x') {
    Entry entry{++last, Term(1), EntryKind::command, Payload::copy_of(Image(5000, static_cast<std::byte>(fill)))};
    wire::frame(entry, conformance::cluster, conformance::group);
    WriteBatch batch;
    batch.hard_state = HardState{Term(1), nobody};
    batch.entries = {entry};
    if (life->disk.alive() && life->write(std::move(batch))) acknowledged = last;
    life->executor.advance(100ms);
    return entry;
  }
  // Compacts as a node does, which keeps the entries after the older of two snapshots.
  void cycle(std::uint64_t entries = 8, std::uint64_t kept = 8) {
    for (std::uint64_t i = 0; i < entries; ++i)
      append();
    WriteBatch batch;
    batch.compact_to = conformance::base(Term(1), last - kept);
    Configuration configuration = *batch.compact_to->configuration;
    configuration.format_level = level;
    batch.compact_to->configuration = std::make_shared<const Configuration>(configuration);
    ASSERT_TRUE(life->write(std::move(batch)));
    life->executor.advance(1s);
  }
  void start() {
    if (life) life->disk.crash();
    life.emplace(media, segment);
    life->options.spare_segments = spares;
    ASSERT_TRUE(life->open());
  }
  void start_with_stock() {
    start();
    cycle(20);
  }
  std::uint64_t files_made_in_a_later_cycle() {
    start_with_stock();
    cycle();
    const std::uint64_t before = media.ops(sim::DiskOp::create);
    cycle();
    return media.ops(sim::DiskOp::create) - before;
  }
  bool has_prints(const std::string& name) {
    const auto header = decode_segment_header(media.contents(name));
    return header && SectorPrints::load(life->disk, *life->disk.open(name).value(), *header).value() != nullptr;
  }
  LastWrite write_over_prints(char fill) {
    for (int tries = 0; tries < 8; ++tries) {
      const sim::SimMedia before = media.copy(1);
      const Entry entry = append(fill);
      for (const std::string& name : media.files()) {
        if (!segment_sequence(name) || !has_prints(name)) continue;
        const Image bytes = media.contents(name);
        if (const auto found = std::ranges::search(bytes, entry.payload.frame()); !found.empty())
          return {name, before.contents(name), bytes, static_cast<std::size_t>(found.begin() - bytes.begin())};
      }
    }
    throw std::runtime_error("no file has prints");
  }
  // What a start finds after a crash now, if the file is changed in this way.
  Result<Recovered> start_after(const LastWrite& write, const std::function<void(Image&)>& change) {
    sim::SimMedia copy = media.copy(1);
    Image bytes = write.after;
    change(bytes);
    copy.put(write.file, bytes);
    test::WalLife next(copy, segment);
    if (const auto opened = next.open(); !opened) return std::unexpected(opened.error());
    return next.found.recovered;
  }
  void expect_each_tear_is_cut(const LastWrite& write) {
    for (const std::size_t at : write.changed_sectors()) {
      if (at > write.frame + 5000) break;  // only padding may follow
      const auto found =
          start_after(write, [&](Image& bytes) { std::copy_n(&write.before[at], sector_bytes, &bytes[at]); });
      ASSERT_TRUE(found) << found.error().message;
      EXPECT_EQ(found->last, last.previous()) << "without the sector at " << at;
      EXPECT_EQ(found->doubt.end, LogEnd::torn) << "without the sector at " << at;
    }
  }

  sim::SimMedia media{3};
  std::optional<test::WalLife> life;
  Index last;
  Index acknowledged;
  std::uint16_t level = format_with_sector_prints;
  std::uint32_t spares = 1;
};

TEST_F(WalStock, ABusyLogNeedsNoNewFiles) { EXPECT_EQ(files_made_in_a_later_cycle(), 0u); }

TEST_F(WalStock, IsNotKeptWhileAnOlderReleaseMayReturn) {
  --level;
  EXPECT_GT(files_made_in_a_later_cycle(), 0u);
}

TEST_F(WalStock, IsNotKeptByALogWithoutSpares) {
  spares = 0;
  EXPECT_GT(files_made_in_a_later_cycle(), 0u);
}

TEST_F(WalStock, IsNoLargerThanTheLog) {
  start();
  cycle(40, 1);
  EXPECT_EQ(std::ranges::count_if(media.files(), [](auto& name) { return segment_sequence(name).has_value(); }), 5)
      << "the log's last and next file, as many in stock, and a spare";
}

TEST_F(WalStock, GoesWhenTheLoadEnds) {
  start_with_stock();
  const std::uint64_t used = media.used_bytes();
  life->executor.advance(50s);
  EXPECT_EQ(media.used_bytes(), used);
  life->executor.advance(15s);
  EXPECT_LE(media.used_bytes(), used - (3 * segment));
}

TEST_F(WalStock, GoesWhenTheDiskFills) {
  start_with_stock();
  const std::uint64_t used = media.used_bytes();
  media.set_capacity(used + (5 * segment));
  life->executor.advance(2s);
  EXPECT_LE(media.used_bytes(), used - (3 * segment));
}

TEST_F(WalStock, AFileThatCannotBeReadIsReplaced) {
  start_with_stock();
  media.fail_all(sim::DiskOp::read, true);
  cycle();
  EXPECT_EQ(acknowledged, last);
  EXPECT_GT(media.troubles().failed[std::to_underlying(sim::DiskOp::read)], 0u);
}

// hazard: H51
TEST_F(WalStock, DamageToTheLastRecordIsNoTornWrite) {
  start_with_stock();
  for (const char fill : {'x', 'x', '\0', '\0', 'y'}) {
    const LastWrite write = write_over_prints(fill);
    EXPECT_EQ(start_after(write, [](Image&) {}).value().doubt.end, LogEnd::certain);
    EXPECT_FALSE(start_after(write, [&](Image& bytes) { bytes[write.frame - 1] ^= std::byte{1}; })) << "in the head";
    for (std::size_t at = write.frame; at < write.frame + 5000; at += 990) {
      const Recovered found = start_after(write, [&](Image& bytes) { bytes[at] ^= std::byte{1}; }).value();
      EXPECT_EQ(found.untrusted, (std::vector<IndexRange>{{last, last}})) << "at byte " << at;
      EXPECT_EQ(found.doubt.end, LogEnd::certain);
    }
  }
}

TEST_F(WalStock, ATornWriteIsNoDamage) {
  start_with_stock();
  for (const char fill : {'x', 'x', '\0', '\0', 'y'})
    expect_each_tear_is_cut(write_over_prints(fill));
}

TEST_F(WalStock, APreparedFileKeepsItsPrintsOverARestart) {
  start_with_stock();
  write_over_prints('x');
  start();
  expect_each_tear_is_cut(write_over_prints('\0'));
}

TEST_F(WalStock, ATornHeaderDoesNotTurnALaterTearIntoDamage) {
  start_with_stock();
  const std::string next = segment_name(*segment_sequence(write_over_prints('x').file) + 1);
  ASSERT_TRUE(has_prints(next));
  life->disk.crash();
  life.reset();
  Image bytes = media.contents(next);
  std::fill(&bytes[segment_prefix], &bytes[SectorPrints::block], std::byte{'x'});
  media.put(next, bytes);
  start();
  expect_each_tear_is_cut(write_over_prints('y'));
}

TEST_F(WalStock, DamagedPrintsCostNoEntry) {
  start_with_stock();
  const auto found = start_after(write_over_prints('x'),
                                 [](Image& bytes) { bytes[SectorPrints::offset_in(segment) + 80] ^= std::byte{1}; });
  EXPECT_EQ(found.value().last, last);
  EXPECT_EQ(found.value().doubt.end, LogEnd::certain);
}

TEST_F(WalStock, SurvivesACrashAtEveryOperation) {
  bool is_over = false;
  for (std::uint64_t at = 1; !is_over; ++at) {
    life.reset();
    media = sim::SimMedia(at);
    last = {};
    start_with_stock();
    media.crash_at(at);
    for (int i = 0; i < 8; ++i)
      append(i % 3 == 0 ? '\0' : 'x');
    is_over = life->disk.alive();
    media.crash_at(0);
    ASSERT_NO_FATAL_FAILURE(start()) << at;
    ASSERT_GE(life->found.recovered.last, acknowledged) << at;
    ASSERT_TRUE(life->read_all()) << at;
  }
}

}  // namespace
}  // namespace keel
