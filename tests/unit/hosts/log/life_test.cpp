// Groups that append, truncate, compact, vote, save snapshots and are removed at random, while the log is cleaned. After a crash each
// must have a state that it has had, and no older one than was acknowledged.
#include <map>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "damaged_media.hpp"
#include "keel/conformance/log_store.hpp"
#include "keel/port/snapshot_source.hpp"
#include "keel/sim/random.hpp"
#include "seeds.hpp"
#include "shared_disk.hpp"
#include "stores/storage/wal/segment_parity.hpp"

namespace keel::test {
namespace {

struct GroupModel {
  std::uint8_t label = 0;
  HardState hard_state = {};
  std::vector<std::byte> notes = {};
  Index base = {};
  std::vector<Entry> entries = {};

  [[nodiscard]] Index last() const { return base + entries.size(); }
  bool operator==(const GroupModel&) const = default;
};

std::string snapshot_bytes_at(Index index) {
  return std::string(index.value() * 997 % 3000, static_cast<char>(index.value()));
}

class SharedLife {
 public:
  static constexpr std::uint64_t groups = 5;

  explicit SharedLife(std::uint64_t seed) : shared(seed), random_(seed) {}

  // Some groups are much quieter than others, so that the cleaner has to copy.
  void run(int steps) {
    for (; steps > 0 && shared.disk->alive(); --steps) {
      const std::uint64_t most = random_.chance(0.9) ? 2 : groups;
      step(GroupId(random_.between(1, most)));
      if (random_.chance(0.4))
        (void)shared.wait<void>([&](Completion<void> done) { shared.log->when_durable(std::move(done)); });
    }
  }

  // Stops when all is acknowledged.
  void settle(bool until_idle) {
    do {
      ASSERT_TRUE(shared.wait<void>([&](Completion<void> done) { shared.log->when_durable(std::move(done)); }));
    } while (std::ranges::any_of(groups_, [](const auto& each) { return each.second.is_saving; }));
    if (until_idle) shared.executor->run_until_idle();
    shared.crash();
  }

  // What cannot be read counts as it should be, if `may_be_damaged`. Returns how many groups had that.
  int reopen_and_check(bool may_be_damaged = false) {
    for (auto& [id, group] : groups_)
      group.close();
    shared.media.crash_at(0);
    const auto opened = shared.open();
    EXPECT_TRUE(opened) << opened.error().message;
    if (!opened) return 0;
    int damaged = 0;
    for (auto& [id, group] : groups_)
      damaged += check(id, group) ? 0 : 1;
    std::erase_if(groups_, [](const auto& each) { return each.second.log == nullptr; });
    EXPECT_TRUE(may_be_damaged || damaged == 0);
    return damaged;
  }

  SharedDisk shared;

 private:
  struct Group {
    std::unique_ptr<shared::GroupLog> log;
    std::unique_ptr<shared::GroupSnapshots> snapshots;
    std::vector<GroupModel> history;  // each state since the last start
    std::optional<std::size_t> acknowledged;
    std::optional<Index> saved;
    bool is_saving = false;

    void close() {
      log.reset();
      snapshots.reset();
      is_saving = false;
    }
    void open(shared::SharedLog& in, GroupId id) {
      log = std::make_unique<shared::GroupLog>(in, id);
      snapshots = std::make_unique<shared::GroupSnapshots>(in, id);
    }
    Completion<void> becomes(GroupModel next) {
      history.push_back(std::move(next));
      return [this, at = history.size() - 1](const Result<void>& written) {
        if (written) acknowledged = at;
      };
    }
  };

  void step(GroupId id) {
    Group& group = groups_[id];
    if (group.log == nullptr || random_.chance(0.01)) {
      const GroupModel fresh{.label = ++last_label_};
      group.close();
      group.saved.reset();
      shared.log->begin_group(id, {std::byte{fresh.label}}, group.becomes(fresh));
      return group.open(*shared.log, id);
    }
    GroupModel next = group.history.back();
    if (random_.chance(0.05) && next.last() != Index()) return save(group, next.last());
    WriteBatch batch = draw_batch(next);
    group.log->write(std::move(batch), group.becomes(std::move(next)));
  }

  WriteBatch draw_batch(GroupModel& next) {
    WriteBatch batch;
    if (next.hard_state.term == Term() || random_.chance(0.1))
      batch.hard_state = next.hard_state = {next.hard_state.term.next(), NodeId(random_.below(3))};
    if (random_.chance(0.05)) batch.notes = next.notes = std::vector<std::byte>(random_.between(1, 200), std::byte{7});
    if (random_.chance(0.02)) {
      next.base = next.last() + 5;
      next.entries.clear();
      batch.reset_to = conformance::base(next.hard_state.term, next.base);
    } else if (!next.entries.empty() && random_.chance(0.15)) {
      next.entries.resize(next.entries.size() - random_.below(std::min<std::size_t>(next.entries.size(), 4)) - 1);
      batch.truncate_from = next.last().next();
    }
    for (std::uint64_t count = random_.below(4); count > 0; --count) {
      const EntryKind kind = random_.chance(0.03) ? EntryKind::configuration : EntryKind::command;
      next.entries.push_back(conformance::entry(next.last().next(), next.hard_state.term, random_.below(1500), kind));
      batch.entries.push_back(next.entries.back());
    }
    if (next.entries.size() > 12) {
      const auto last = next.entries.begin() + static_cast<std::ptrdiff_t>(random_.below(next.entries.size()));
      batch.compact_to = conformance::base(last->term, next.base = last->index);
      next.entries.erase(next.entries.begin(), last + 1);
    }
    return batch;
  }

  static void save(Group& group, Index index) {
    if (group.is_saving || group.saved == index) return;
    group.is_saving = true;
    auto source =
        make_snapshot_source([bytes = snapshot_bytes_at(index)]() mutable { return std::exchange(bytes, {}); });
    group.snapshots->save(conformance::base(Term(1), index), std::move(source),
                          [&group, index](const Result<SnapshotInfo>& saved) {
                            group.is_saving = false;
                            if (!saved) return;
                            if (const auto old = std::exchange(group.saved, index))
                              group.snapshots->drop(*old, [](const Result<void>&) {});
                          });
  }

  bool check(GroupId id, Group& group) {
    const auto stored = shared.log->groups().find(id);
    EXPECT_TRUE(stored != shared.log->groups().end() || !group.acknowledged);
    if (stored == shared.log->groups().end()) return true;
    group.open(*shared.log, id);
    const Recovered found = group.log->open().value();
    GroupModel model{static_cast<std::uint8_t>(stored->second.label().front()), found.hard_state, found.notes,
                     found.base.position.index};
    bool is_whole = true;
    while (is_whole && model.last() < found.last) {
      const auto read = shared.wait<std::vector<Entry>>(
          [&](auto done) { group.log->read({model.last().next(), found.last}, 3000, std::move(done)); });
      is_whole = read.has_value();
      EXPECT_TRUE(read || read.error().code == ErrorCode::corrupt);
      if (read) model.entries.insert(model.entries.end(), read->begin(), read->end());
    }
    const auto match = std::find_if(group.history.begin() + static_cast<std::ptrdiff_t>(group.acknowledged.value_or(0)),
                                    group.history.end(), [&](GroupModel each) {
                                      if (each.last() != found.last) return false;
                                      each.entries.resize(std::min(each.entries.size(), model.entries.size()));
                                      return each == model;
                                    });
    EXPECT_NE(match, group.history.end()) << "group " << id.value();
    if (match == group.history.end()) return true;
    check_outline(found, *match);
    if (match->label != group.history.back().label) group.saved.reset();
    group.history = {*match};
    group.acknowledged = 0;
    return check_snapshots(group) && is_whole;
  }

  static void check_outline(const Recovered& found, const GroupModel& model) {
    std::vector<TermRun> terms;
    std::vector<Entry> configurations;
    for (const Entry& entry : model.entries) {
      if (terms.empty() || terms.back().term != entry.term) terms.push_back({entry.index, entry.term});
      if (entry.kind == EntryKind::configuration) configurations.push_back(entry);
    }
    EXPECT_EQ(found.terms, terms);
    EXPECT_EQ(found.configurations, configurations);
  }

  bool check_snapshots(Group& group) {
    const std::vector<SnapshotInfo> found = group.snapshots->open().value().snapshots;
    bool is_whole = true;
    bool has_saved = !group.saved;
    for (const SnapshotInfo& info : found) {
      const Index index = info.base.position.index;
      const auto read = shared.wait<std::vector<std::byte>>(
          [&](auto done) { group.snapshots->read(index, 0, 3000, std::move(done)); });
      is_whole = is_whole && read;
      EXPECT_TRUE(!read || std::ranges::equal(*read, std::as_bytes(std::span<const char>(snapshot_bytes_at(index)))));
      has_saved = has_saved || index == group.saved;
      if (index != group.saved) group.snapshots->drop(index, [](const Result<void>&) {});
    }
    EXPECT_TRUE(has_saved);
    return is_whole;
  }

  sim::Random random_;
  std::map<GroupId, Group> groups_;
  std::uint8_t last_label_ = 0;
};

TEST(SharedLog, SurvivesAPowerCutAtEveryFileOperation) {
  constexpr int steps = 260;
  SharedLife whole(1);
  ASSERT_TRUE(whole.shared.open());
  whole.run(steps);
  ASSERT_GT(whole.shared.log->stats().first, Index(100)) << "nothing was cleaned";
  for (std::uint64_t nth = 1; nth <= whole.shared.media.ops() && !HasFailure(); nth += all_seeds ? 1 : 10) {
    SCOPED_TRACE(nth);
    SharedLife life(1);
    life.shared.media.crash_at(nth);
    if (life.shared.open()) life.run(steps);
    life.reopen_and_check();
    life.run(20);
    life.reopen_and_check();
  }
}

TEST(SharedLog, CleaningRevivesNothingAndBoundsTheFiles) {
  for (std::uint64_t seed = 1; seed <= seed_count(20) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    SharedLife life(seed);
    ASSERT_TRUE(life.shared.open());
    for (int round = 0; round < 8; ++round) {
      life.run(300);
      EXPECT_LT(life.shared.media.used_bytes(), 1u << 20);
      life.reopen_and_check();
    }
    EXPECT_GT(life.shared.log->stats().first, Index(2000));
  }
}

TEST(SharedLog, AFlippedBitCostsAtMostEntriesOrASnapshotOfOneGroup) {
  int damaged = 0;
  for (std::uint64_t seed = 1; seed <= seed_count(150) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    SharedLife life(seed);
    ASSERT_TRUE(life.shared.open());
    life.run(60);
    life.shared.executor->run_until_idle();
    life.shared.crash();
    drop_parity(life.shared.media);
    sim::Random random(seed);
    const std::vector<std::string> files = life.shared.media.files();
    const std::string file = random.pick(files);
    const std::uint64_t offset = random.below(life.shared.media.size(file));
    life.shared.media.flip(file, offset, static_cast<unsigned>(random.below(8)));
    const int now = life.reopen_and_check(true);
    EXPECT_LE(now, 1);
    damaged += now;
    life.run(300);  // the cleaner meets the damage
    EXPECT_LE(life.reopen_and_check(true), now);
  }
  EXPECT_TRUE(damaged > 0 || !all_seeds);
}

// Odd seeds stop right after a write, when nothing else has recorded the end. The files are new at first, and recycled later.
TEST(SharedLog, ADamagedSectorOrBlockCostsNothingWhereverItIs) {
  for (std::uint64_t seed = 1; seed <= seed_count(4); ++seed) {
    SharedLife life(seed);
    sim::SimMedia& media = life.shared.media;
    ASSERT_TRUE(life.shared.open());
    life.run(seed % 4 < 2 ? 30 : 400);
    life.settle(seed % 2 == 0);
    const MediaFiles whole = files_of(media);
    sim::Random random(seed);
    for (const auto& [name, bytes] : whole) {
      for (std::size_t block = 0; block < bytes.size() && !HasFailure(); block += name == "notes" ? 102'400 : 4096) {
        for (const std::size_t size : {512u, 4096u}) {
          const std::size_t offset = block + (size * random.below(4096 / size));
          SCOPED_TRACE(fmt::format("seed {}: {} bytes at {} of {}", seed, size, offset, name));
          life.shared.crash();
          replace_files(media, whole);
          wipe(media, name, offset, size, random.chance(0.5));
          life.reopen_and_check();
        }
      }
    }
  }
}

TEST(SharedLog, AnUnreadableSectorCostsNothingWhereverItIs) {
  for (std::uint64_t seed = 1; seed <= seed_count(4); ++seed) {
    SharedLife life(seed);
    sim::SimMedia& media = life.shared.media;
    ASSERT_TRUE(life.shared.open());
    life.run(seed % 4 < 2 ? 30 : 400);
    life.settle(seed % 2 == 0);
    const MediaFiles whole = files_of(media);
    for (const auto& [name, bytes] : whole) {
      for (std::size_t block = 0; block < bytes.size() && !HasFailure(); block += name == "notes" ? 102'400 : 4096) {
        SCOPED_TRACE(fmt::format("seed {}: byte {} of {}", seed, block, name));
        life.shared.crash();
        replace_files(media, whole);
        media.set_unreadable(name, block);
        life.reopen_and_check();
      }
    }
  }
}

TEST(SharedLog, StartsWithAnUnreadableTrailerRightAfterItsLastRecord) {
  SharedDisk shared;
  ASSERT_TRUE(shared.open());
  sim::Random random(1);
  Trailer last{.end = 1};
  std::vector<std::byte> label;
  while (last.end % 4096 != 0) {
    label.resize(random.between(1, 200));
    ASSERT_TRUE(
        shared.wait<void>([&](Completion<void> done) { shared.log->begin_group(GroupId(1), label, std::move(done)); }));
    last = decode_trailer(shared.log->mark(0, {}).trailer).value();
  }
  shared.crash();
  shared.media.set_unreadable(segment_name(last.sequence), last.end);
  const auto opened = shared.open();
  ASSERT_TRUE(opened) << opened.error().message;
  EXPECT_EQ(shared.log->groups().at(GroupId(1)).label().size(), label.size());
}

// A power cut may tear the parity, and release 0.3 wrote none.
TEST(SharedLog, AStartProtectsSegmentsThatHaveNoParity) {
  for (std::uint64_t seed = 1; seed <= seed_count(40) && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    SharedLife life(seed);
    sim::SimMedia& media = life.shared.media;
    sim::Random random(seed);
    ASSERT_TRUE(life.shared.open());
    media.crash_at(random.between(5, 100));
    life.run(200);
    life.shared.crash();
    if (seed % 2 == 0) drop_parity(media);
    life.reopen_and_check();
    life.run(static_cast<int>(random.below(10)));
    life.settle(true);
    for (const auto& [name, bytes] : files_of(media, "log-"))
      wipe(media, name, 4096 * random.below(3), 4096);
    life.reopen_and_check();
  }
}

TEST(SharedLog, RestartsUseUpNoSegments) {
  SharedLife life(1);
  ASSERT_TRUE(life.shared.open());
  for (int starts = 0; starts < 6; ++starts) {
    life.settle(true);
    life.reopen_and_check();
  }
  EXPECT_EQ(life.shared.media.files(), (std::vector<std::string>{"log-00000001", "log-00000002", "notes", "vote"}));
}

// A torn write ends its segment, however little that holds.
TEST(SharedLog, TheSegmentsThatPowerCutsHaveEndedAreCleaned) {
  SharedDisk shared;
  ASSERT_TRUE(shared.open());
  shared.log->begin_group(GroupId(1), {});
  const auto append = [&] {
    shared::GroupLog log(*shared.log, GroupId(1));
    const Index next = log.stats().last.next();
    return shared.wait<void>(
        [&](auto done) { log.write(conformance::append(next, next, Term(1), 900), std::move(done)); });
  };
  for (int cuts = 0; cuts < 60; ++cuts) {
    ASSERT_TRUE(append());
    shared.media.crash_at(1);
    (void)append();
    shared.media.crash_at(0);
    ASSERT_TRUE(shared.open());
  }
  ASSERT_TRUE(append());
  shared.executor->run_until_idle();
  EXPECT_LT(shared.media.used_bytes(), 1u << 20);
}

TEST(SharedLog, OneSyncServesAllGroupsThatWait) {
  SharedDisk shared(1, 8u << 20);
  ASSERT_TRUE(shared.open());
  const auto wait = [&] {
    ASSERT_TRUE(shared.wait<void>([&](Completion<void> done) { shared.log->when_durable(std::move(done)); }));
  };
  for (std::uint64_t id = 1; id <= 50; ++id)
    shared.log->begin_group(GroupId(id), {});
  wait();
  const std::uint64_t before = shared.log->stats().syncs;
  for (std::uint64_t id = 1; id <= 50; ++id)
    shared::GroupLog(*shared.log, GroupId(id)).write(conformance::append(Index(1), Index(1), Term(1), 1), {});
  wait();
  EXPECT_LE(shared.log->stats().syncs - before, 2u);  // and the footer of a small first segment
}

TEST(SharedLog, AFullDiskIsFreedWithoutNewSpace) {
  SharedDisk shared;
  shared.media.set_capacity(1200u << 10);
  ASSERT_TRUE(shared.open());
  shared.log->begin_group(GroupId(1), {});
  shared.log->begin_group(GroupId(2), {});
  shared::GroupLog kept(*shared.log, GroupId(1));
  shared::GroupLog removed(*shared.log, GroupId(2));
  Index last;
  while (shared.log->ledger().fits(SpaceUse::command)) {
    ++last;
    kept.write(conformance::append(last, last, Term(1), 1000), {});
    ASSERT_TRUE(shared.wait<void>([&](Completion<void> done) {
      removed.write(conformance::append(last, last, Term(1), 2000), std::move(done));
    }));
  }
  ASSERT_GT(last, Index(100));
  shared.log->begin_group(GroupId(2), {});
  const Instant end = shared.executor->now() + std::chrono::minutes(1);
  ASSERT_TRUE(
      shared.executor->run_until([&] { return kept.stats().free_bytes > 100'000 || shared.executor->now() > end; }));
  EXPECT_GT(kept.stats().free_bytes, 100'000u);
  EXPECT_TRUE(
      shared.wait<std::vector<Entry>>([&](auto done) { kept.read({Index(1), last}, 1u << 20, std::move(done)); }));
}

// The flush lets a range drop its entries, so the cleaner begins just when the log's idea of the free space is wrong.
TEST(SharedLog, TheCleanerDoesNotCountOnTheSpaceThatAFlushHasTaken) {
  for (const bool knows_of_flush : {false, true}) {
    SharedDisk shared;
    shared.media.set_capacity(1200u << 10);
    ASSERT_TRUE(shared.open());
    for (const auto& [id, entries] : {std::pair(GroupId(1), Index(6)), {GroupId(2), Index(8)}}) {
      shared.log->begin_group(id, {});
      shared::GroupLog log(*shared.log, id);
      const WriteBatch batch = conformance::append(Index(1), entries, Term(1), 29'000);
      ASSERT_TRUE(shared.wait<void>([&](Completion<void> done) { log.write(batch, std::move(done)); }));
    }
    const auto rest = [&shared] {
      bool has_rested = false;
      shared.executor->at(shared.executor->now() + std::chrono::milliseconds(300), [&] { has_rested = true; });
      shared.executor->run_until([&] { return has_rested; });
    };
    rest();
    const std::uint64_t flushed = shared.media.free_bytes() - 50'000;
    shared.log->set_needs_of_ranges(flushed, 0);
    shared.media.put("database", std::vector<std::byte>(flushed));
    shared.log->begin_group(GroupId(2), {});
    if (knows_of_flush) shared.log->set_needs_of_ranges(0, 0);
    shared.log->update_space();
    rest();
    EXPECT_TRUE(shared.wait<void>([&](Completion<void> done) { shared.log->when_durable(std::move(done)); }));
  }
}

TEST(SharedLog, CopiesOfLargeEntriesNeverOverfillTheDisk) {
  for (const std::size_t entry_bytes : {17'000, 19'000, 28'000, 33'000, 45'000}) {
    for (std::uint64_t capacity = 700'000; capacity < 1'600'000; capacity += 25'000) {
      SCOPED_TRACE(testing::Message() << "entries of " << entry_bytes << " bytes on a disk of " << capacity);
      SharedDisk shared;
      shared.media.set_capacity(capacity);
      ASSERT_TRUE(shared.open());
      shared.log->begin_group(GroupId(1), {});
      shared.log->begin_group(GroupId(2), {});
      shared::GroupLog kept(*shared.log, GroupId(1));
      shared::GroupLog removed(*shared.log, GroupId(2));
      const auto write = [&](shared::GroupLog& log, const WriteBatch& batch) {
        return shared.wait<void>([&](Completion<void> done) { log.write(batch, std::move(done)); });
      };
      ASSERT_TRUE(write(kept, conformance::append(Index(1), Index(8), Term(1), entry_bytes)));
      for (Index last(1); last <= Index(30) && shared.log->ledger().fits(SpaceUse::command); ++last)
        ASSERT_TRUE(write(removed, conformance::append(last, last, Term(1), 4000)));
      shared.log->begin_group(GroupId(2), {});
      shared.executor->advance(std::chrono::seconds(10));
      ASSERT_TRUE(write(kept, conformance::append(Index(9), Index(9), Term(1), 10)));
    }
  }
}

TEST(CleaningPolicy, ALargeChunkLeavesOneGapHoweverManySegmentsItFills) {
  constexpr std::uint64_t segment = 1u << 20;
  shared::CleaningPolicy policy(segment);
  shared::StoredGroup group;
  const shared::Change change{.group = GroupId(1),
                              .appended_until = Index(1),
                              .terms = {{Index(1), Term(1)}},
                              .runs = {{{Index(1), Index(1)}, {Index(2), 3 * segment}}}};
  group.apply(change, Index(1), 0);
  policy.follow_large_chunks(change, group);
  const shared::CleaningPolicy::Copies stretch{4 * segment, policy.gap_before(3 * segment)};
  EXPECT_FALSE(policy.allows_copying(5 * segment, stretch));
  const auto floors =
      floors_of({.segment = segment, .large_chunks = policy.large_bytes(), .largest_chunk = policy.largest_chunk()});
  EXPECT_TRUE(policy.allows_copying(floors[std::to_underlying(SpaceUse::snapshot)], stretch))
      << "snapshots leave what the cleaner needs";
}

}  // namespace
}  // namespace keel::test
