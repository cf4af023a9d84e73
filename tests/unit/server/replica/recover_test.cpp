// A new cluster from what one member has left: on a simulated disk, whose power is cut at every operation.
#include "keel/replica/recover.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/conformance/log_store.hpp"
#include "keel/conformance/snapshot_store.hpp"
#include "keel/sim/sim_disk.hpp"
#include "node/identity/peers.hpp"
#include "server/offline/survivor.hpp"
#include "test_executor.hpp"

namespace keel::conformance {

// Only their data is used here.
GTEST_ALLOW_UNINSTANTIATED_PARAMETERIZED_TEST(LogStoreConformance);
GTEST_ALLOW_UNINSTANTIATED_PARAMETERIZED_TEST(SnapshotStoreConformance);

}  // namespace keel::conformance

namespace keel {
namespace {

using sim::DiskOp;
using sim::SimMedia;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr LogPosition last{Term(3), Index(40)};
constexpr LogPosition saved{Term(2), Index(12)};
constexpr Index moved{21};  // an entry that changes the members
constexpr std::size_t state_bytes = 3'000;

const DirectoryIdentity old_owner{conformance::cluster, "conformance", conformance::group, conformance::node};
const Genesis new_genesis = make_genesis("conformance", {{.id = conformance::node, .address = "here:1"}});
const DirectoryIdentity new_owner{new_genesis.cluster_id(), "conformance", conformance::group, conformance::node};

LogIdentity log_of(const DirectoryIdentity& owner) { return {owner.cluster, owner.group, owner.node}; }
WallTime time_of(Index index) { return WallTime(std::chrono::milliseconds(1'000'000 + index.value())); }

// One run of a process on a simulated disk.
struct Run {
  explicit Run(SimMedia& media) : disk(executor, media) {}
  test::TestExecutor executor;
  sim::SimDisk disk;
  RunUntil until = [this](const std::function<bool()>& ended) {
    executor.run_until([&] { return ended() || !disk.alive(); }, std::chrono::seconds(0));
  };
};

Entry old_entry(Index index) {
  const Term term(index <= Index(20) ? 2 : 3);
  Entry entry = conformance::entry(index, index == Index(1) ? Term(1) : term, 300,
                                   index == Index(1) ? EntryKind::genesis
                                   : index == moved  ? EntryKind::configuration
                                                     : EntryKind::command);
  Payload payload = Payload::copy_of(entry.payload.bytes());
  wire::set_envelope(payload, {.wall_time = time_of(index), .origin = NodeId(7), .origin_tag = index.value()});
  entry.payload = std::move(payload);
  wire::frame(entry, conformance::cluster, conformance::group);
  return entry;
}

// The disk of a node that has 40 entries, of which a snapshot may contain the first 12.
SimMedia old_node(bool has_snapshot, bool is_compacted = false) {
  SimMedia media(7);
  Run run(media);
  EXPECT_TRUE(open_data_directory(run.disk, old_owner));
  const LogBase base = conformance::base(saved.term, saved.index, time_of(saved.index));
  if (has_snapshot) {
    FileSnapshotStore store(run.disk, run.executor, log_of(old_owner), {.part_bytes = 1'000, .reserve_bytes = 0});
    EXPECT_TRUE(store.open());
    auto state = std::make_unique<conformance::StateSource>(conformance::snapshot_state(state_bytes));
    EXPECT_TRUE(
        wait_for<SnapshotInfo>(run.until, [&](auto done) { store.save(base, std::move(state), std::move(done)); }));
  }
  WriteAheadLog log(run.disk, run.executor, {.segment_bytes = 4096, .salt_seed = 1}, log_of(old_owner));
  EXPECT_TRUE(log.open());
  WriteBatch batch;
  batch.hard_state = HardState{Term(5), NodeId(7)};
  Notes notes;
  notes.incarnation = Incarnation(9);
  batch.notes = encode(notes);
  for (Index index(1); index <= last.index; ++index)
    batch.entries.push_back(old_entry(index));
  if (is_compacted) batch.compact_to = base;
  EXPECT_TRUE(wait_for<void>(run.until, [&](auto done) { log.write(std::move(batch), std::move(done)); }));
  log.close();
  return media;
}

using Files = std::map<std::string, std::vector<std::byte>>;
Files files_of(const SimMedia& media) {
  Files files;
  for (const std::string& name : media.files())
    files[name] = media.contents(name);
  return files;
}

Result<void> recover(SimMedia& from, SimMedia& to) {
  Run old(from);
  SurvivorData survivor(old.disk, old.executor, old.until);
  if (auto opened = survivor.open({}); !opened) return opened;
  Run fresh(to);
  NewDirectory made(fresh.disk, fresh.executor, fresh.until, new_owner, 1);
  if (auto locked = made.lock_empty(); !locked) return locked;
  if (auto copied = survivor.copy_to(made, new_genesis, {}); !copied) return copied;
  return made.finish();
}

// Whether a node of the new cluster would start here, and if so that it has everything.
bool is_complete(SimMedia& media, bool has_snapshot) {
  Run run(media);
  const auto owner = read_data_directory(run.disk);
  if (!owner) return false;
  EXPECT_EQ(*owner, new_owner);
  WriteAheadLog log(run.disk, run.executor, {.salt_seed = 1}, log_of(new_owner));
  const auto found = log.open();
  EXPECT_TRUE(found) << found.error().message;
  if (!found) return true;
  const LogPosition base = has_snapshot ? saved : LogPosition{Term(1), Index(1)};
  EXPECT_EQ(found->base.position, base);
  EXPECT_EQ(*found->base.genesis, new_genesis);
  EXPECT_EQ(found->base.time, has_snapshot ? time_of(saved.index) : WallTime());
  EXPECT_EQ(found->hard_state, (HardState{Term(5), nobody}));
  EXPECT_EQ(found->last, last.index);
  EXPECT_TRUE(found->untrusted.empty());
  const auto entries = wait_for<std::vector<Entry>>(
      run.until, [&](auto done) { log.read({base.index.next(), last.index}, 1u << 20, std::move(done)); });
  EXPECT_TRUE(entries && entries->size() == last.index - base.index);
  if (!entries) return true;
  const auto notes = decode_notes(found->notes);
  for (const Entry& entry : *entries) {
    const Entry old = old_entry(entry.index);
    const Envelope envelope = wire::envelope_of(entry.payload);
    EXPECT_EQ(entry.term, old.term);
    EXPECT_EQ(entry.kind, old.kind);
    EXPECT_EQ(envelope.wall_time, time_of(entry.index));
    EXPECT_EQ(envelope.origin_tag, entry.index == founding_index ? notes->founding : entry.index.value());
    if (entry.index != moved) {
      EXPECT_EQ(entry.payload, old.payload);
    } else {
      EXPECT_EQ(decode_configuration(entry.payload.bytes()).value().members, new_genesis.configuration.members);
    }
  }
  FileSnapshotStore store(run.disk, run.executor, log_of(new_owner));
  const auto snapshots = store.open();
  EXPECT_TRUE(snapshots && snapshots->damaged.empty() && snapshots->snapshots.size() == (has_snapshot ? 1 : 0));
  if (has_snapshot) {
    EXPECT_EQ(snapshots->snapshots[0].base.configuration->members, new_genesis.configuration.members);
    const auto state = wait_for<std::vector<std::byte>>(
        run.until, [&](auto done) { store.read(saved.index, 0, 1u << 20, std::move(done)); });
    EXPECT_EQ(state, conformance::snapshot_state(state_bytes));
  }
  return true;
}

class Recover : public testing::TestWithParam<bool> {};

// scenario: M-16
TEST_P(Recover, APowerCutAtAnyOperationLeavesTheOldNodeOrBoth) {
  SimMedia old = old_node(GetParam());
  const Files before = files_of(old);
  SimMedia whole(1);
  const auto recovered = recover(old, whole);
  ASSERT_TRUE(recovered) << recovered.error().message;
  ASSERT_TRUE(is_complete(whole, GetParam()));
  const std::uint64_t operations = whole.ops();
  std::uint64_t complete = 0;
  for (std::uint64_t at = 1; at <= operations; ++at) {
    for (std::uint64_t seed = 1; seed <= 5; ++seed) {
      SCOPED_TRACE("power cut at operation " + std::to_string(at) + ", seed " + std::to_string(seed));
      SimMedia cut(seed);
      cut.crash_at(at);
      const bool reported = recover(old, cut).has_value();
      cut.crash_at(0);
      const bool is_there = is_complete(cut, GetParam());
      EXPECT_TRUE(is_there || !reported);
      complete += is_there ? 1 : 0;
      EXPECT_TRUE(files_of(old) == before) << "the old data was changed";
      if (HasFailure()) return;
    }
  }
  EXPECT_GT(operations, 10u);
  EXPECT_LT(complete, 5 * operations / 2) << "most cuts come before the end";
}

// scenario: D-04
TEST_P(Recover, AnyFailedOperationIsReported) {
  SimMedia old = old_node(GetParam());
  std::uint64_t failed = 0;
  for (const DiskOp op : {DiskOp::write, DiskOp::sync, DiskOp::create, DiskOp::rename, DiskOp::replace}) {
    for (std::uint64_t nth = 1;; ++nth) {
      SCOPED_TRACE(std::string(to_string(op)) + " " + std::to_string(nth));
      SimMedia media(nth);
      media.fail(op, nth);
      const bool done = recover(old, media).has_value();
      const bool was_reached = media.ops(op) >= nth;
      media.heal();
      EXPECT_EQ(is_complete(media, GetParam()), done);
      failed += done ? 0 : 1;
      if (HasFailure() || !was_reached) break;
    }
  }
  EXPECT_GT(failed, 5u);
}

INSTANTIATE_TEST_SUITE_P(Each, Recover, testing::Bool(),
                         [](const auto& info) { return info.param ? "WithASnapshot" : "FromTheLogAlone"; });

struct Look {
  Result<void> opened;
  SurvivorInfo info;
};
Look look_at(SimMedia& media) {
  Run run(media);
  SurvivorData survivor(run.disk, run.executor, run.until);
  auto opened = survivor.open({});
  return {std::move(opened), survivor.info()};
}

// Flips a bit of these bytes, in the only file of this kind that has them.
void damage(SimMedia& media, std::string_view prefix, ByteView bytes) {
  for (const std::string& name : media.files()) {
    const std::vector<std::byte> contents = media.contents(name);
    const auto at = std::ranges::search(contents, bytes);
    if (!name.starts_with(prefix) || at.empty()) continue;
    return media.flip(name, static_cast<std::uint64_t>(at.begin() - contents.begin()), 3);
  }
  FAIL() << "no file " << prefix << "* has these bytes";
}

TEST(Survivor, SaysWhatItHas) {
  SimMedia media = old_node(true, true);
  const auto [opened, info] = look_at(media);
  ASSERT_TRUE(opened) << opened.error().message;
  EXPECT_EQ(info.cluster, "conformance");
  EXPECT_EQ(info.owner.node, conformance::node);
  EXPECT_EQ(info.members->members.front().address, "moved:21");
  EXPECT_EQ(info.term, Term(5));
  EXPECT_EQ(info.last, last);
  EXPECT_EQ(info.committed, saved.index);
  EXPECT_EQ(info.snapshot->base.position, saved);
  EXPECT_THAT(info.problems, IsEmpty());
}

TEST(Survivor, SaysThatItFindsNoLog) {
  SimMedia media = old_node(true, true);
  for (const std::string& name : media.files()) {
    if (name == "vote" || name.starts_with("notes") || name.starts_with("log-")) media.erase(name);
  }
  const auto [opened, info] = look_at(media);
  ASSERT_TRUE(opened) << opened.error().message;
  EXPECT_EQ(info.last, saved);
  EXPECT_THAT(info.problems, testing::Contains(HasSubstr("there is no write-ahead log here")));
}

TEST(Survivor, UsesWhatIsReadable) {
  SimMedia torn_log = old_node(true);
  damage(torn_log, "log-", old_entry(Index(30)).payload.bytes());
  const Look until_damage = look_at(torn_log);
  ASSERT_TRUE(until_damage.opened);
  EXPECT_EQ(until_damage.info.last, (LogPosition{Term(3), Index(29)}));
  EXPECT_THAT(until_damage.info.problems, ElementsAre("entries 30 to 40 cannot be used, because entry 30 is damaged"));

  SimMedia covered = old_node(true);
  damage(covered, "log-", old_entry(Index(9)).payload.bytes());
  EXPECT_EQ(look_at(covered).info.last, last) << "the snapshot has what is damaged";

  const std::vector<std::byte> state = conformance::snapshot_state(state_bytes);
  SimMedia no_snapshot = old_node(true);
  damage(no_snapshot, "snapshot-", ByteView(state).last(100));
  const Look from_log = look_at(no_snapshot);
  EXPECT_FALSE(from_log.info.snapshot);
  EXPECT_EQ(from_log.info.last, last) << "the log goes back to the beginning";
  EXPECT_THAT(from_log.info.problems, ElementsAre(HasSubstr("a snapshot cannot be read: snapshot-00000001.part-")));

  SimMedia no_log = old_node(true);
  for (const std::string& name : no_log.files()) {
    if (name.starts_with("log-")) no_log.erase(name);
  }
  const Look from_snapshot = look_at(no_log);
  ASSERT_TRUE(from_snapshot.opened) << from_snapshot.opened.error().message;
  EXPECT_EQ(from_snapshot.info.last, saved);
  EXPECT_THAT(from_snapshot.info.problems,
              ElementsAre(HasSubstr("the log cannot be used: "),
                          "the end of this node's log is lost: it may have acknowledged later entries"));
}

// The disk of a node without a snapshot that has written its entries one by one, into several files.
SimMedia node_with_many_records() {
  SimMedia media(7);
  Run run(media);
  EXPECT_TRUE(open_data_directory(run.disk, old_owner));
  WriteAheadLog log(run.disk, run.executor, {.segment_bytes = 4096, .salt_seed = 1}, log_of(old_owner));
  EXPECT_TRUE(log.open());
  for (Index index(1); index <= last.index; ++index) {
    WriteBatch batch;
    batch.hard_state = HardState{Term(5), NodeId(7)};
    batch.entries.push_back(old_entry(index));
    EXPECT_TRUE(wait_for<void>(run.until, [&](auto done) { log.write(std::move(batch), std::move(done)); }));
  }
  log.close();
  return media;
}

TEST(Survivor, KeepsTheIntactEntriesOfALogThatCannotBeOpened) {
  const Entry lost = old_entry(Index(39));
  for (const bool is_cut_off : {false, true}) {
    SimMedia media = node_with_many_records();
    for (const std::string& name : media.files()) {
      std::vector<std::byte> bytes = media.contents(name);
      const auto found = std::ranges::search(bytes, lost.payload.frame());
      if (found.empty()) continue;
      if (is_cut_off) bytes.erase(found.begin() + 10, bytes.end());
      if (!is_cut_off) *(found.begin() - 3) ^= std::byte{1};  // in the head of its record
      media.put(name, bytes);
    }
    const Look look = look_at(media);
    ASSERT_TRUE(look.opened) << look.opened.error().message;
    EXPECT_EQ(look.info.last, (LogPosition{Term(3), Index(38)}));
    EXPECT_EQ(look.info.members->members.front().address, "moved:21");
    EXPECT_THAT(look.info.problems, testing::Contains(HasSubstr("it may have acknowledged later entries")));

    SimMedia made(8);
    ASSERT_TRUE(recover(media, made));
    EXPECT_EQ(look_at(made).info.last, look.info.last);
  }
}

TEST(Survivor, RefusesWhatHasNoCompleteState) {
  const std::vector<std::byte> state = conformance::snapshot_state(state_bytes);
  SimMedia media = old_node(true, true);
  damage(media, "snapshot-", ByteView(state).last(100));
  const Look look = look_at(media);
  ASSERT_FALSE(look.opened);
  EXPECT_EQ(look.opened.error().code, ErrorCode::corrupt);
  EXPECT_THAT(look.opened.error().message, HasSubstr("nothing can be recovered here, because there is no intact "));
}

}  // namespace
}  // namespace keel
