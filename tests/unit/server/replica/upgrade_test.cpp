// Directories that 0.1 has written (tests/golden/writers/log_of_0_1.cpp), converted on a simulated disk.
#include "keel/replica/upgrade.hpp"

#include <sys/stat.h>
#include <unistd.h>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "golden_data.hpp"
#include "keel/node/node.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/sim/sim_disk.hpp"
#include "keel/storage/posix_disk.hpp"
#include "keel/transport/in_process.hpp"
#include "node/identity/founding_number.hpp"
#include "server/upgrade/log_copy.hpp"
#include "server/upgrade/upgrade.hpp"
#include "stores/storage/wal/wal_format.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keel::upgrading {
namespace {

namespace fs = std::filesystem;
using sim::SimMedia;
using Files = std::map<std::string, std::vector<std::byte>>;

const Genesis& diary() {
  static const Genesis genesis =
      make_genesis("diary", {{.id = NodeId(1), .address = "one:1", .data = "first"},
                             {.id = NodeId(2), .role = MemberRole::learner, .address = "two:2"}});
  return genesis;
}
DirectoryIdentity diary_owner() { return {diary().cluster_id(), "diary", GroupId(), NodeId(1), Incarnation(0x1111)}; }

SimMedia written_by_0_1(const std::string& name, const std::string& archive = "library") {
  const test::TemporaryDirectory folder;
  test::unpack_golden("0.1.0", archive, folder.path());
  SimMedia media(1);
  for (const auto& each : fs::directory_iterator(folder.path() / name)) {
    const std::string bytes = test::whole_file(each.path());
    if (each.path().filename() != "LOCK") media.put(each.path().filename().string(), std::as_bytes(std::span(bytes)));
  }
  return media;
}

Files files_of(const SimMedia& media) {
  Files files;
  for (const std::string& name : media.files())
    files[name] = media.contents(name);
  return files;
}

// One process on the disk.
struct Process {
  explicit Process(SimMedia& media) : disk(executor, media) {}
  test::TestExecutor executor;
  sim::SimDisk disk;
  RunUntil until = [this](const std::function<bool()>& ended) {
    executor.run_until([&] { return ended() || !disk.alive(); }, std::chrono::seconds(0));
  };
};

Result<UpgradeReport> upgrade(SimMedia& media, const UpgradeOptions& options = {}) {
  Process run(media);
  auto report = upgrade_disk(run.disk, run.executor, run.until, options, 5);
  if (run.disk.alive()) run.disk.crash();  // what has succeeded is durable
  return report;
}

template <class T>
testing::AssertionResult is_refused(const Result<T>& result, ErrorCode code, std::string_view words = "") {
  if (result) return testing::AssertionFailure() << "it succeeded";
  if (result.error().code == code && result.error().message.contains(words)) return testing::AssertionSuccess();
  return testing::AssertionFailure() << to_string(result.error().code) << ": " << result.error().message;
}

struct Contents {
  Recovered found;
  std::vector<Entry> entries;

  [[nodiscard]] Notes notes() const { return decode_notes(found.notes).value(); }
  [[nodiscard]] const Entry& at(std::uint64_t index) const {
    return entries.at(index - found.base.position.index.value() - 1);
  }
  bool operator==(const Contents& other) const {
    const auto same = [](const Entry& a, const Entry& b) {
      return std::ranges::equal(a.payload.frame(), b.payload.frame());
    };
    return found.hard_state == other.found.hard_state && found.base.position == other.found.base.position &&
           found.notes == other.found.notes && std::ranges::equal(entries, other.entries, same);
  }
};

// As a program opens it: the identity first, if there is one.
Result<Contents> contents_of(const SimMedia& media) {
  SimMedia copy = media.copy(1);
  Process run(copy);
  Result<DirectoryIdentity> owner = diary_owner();
  if (std::ranges::count(media.files(), "identity") > 0) owner = read_data_directory(run.disk);
  if (!owner) return std::unexpected(owner.error());
  StoppedLog log(run.disk, run.executor, run.until, *owner);
  auto found = log.open();
  if (!found) return std::unexpected(found.error());
  Contents contents{std::move(*found), {}};
  const IndexRange all{contents.found.base.position.index.next(), contents.found.last};
  while (all.first + contents.entries.size() <= all.last) {
    const auto some = log.read({all.first + contents.entries.size(), all.last}, 1u << 20);
    if (!some) return std::unexpected(some.error());
    contents.entries.insert(contents.entries.end(), some->begin(), some->end());
  }
  return contents;
}

Contents converted(SimMedia& media, const UpgradeOptions& options = {}) {
  if (const auto report = upgrade(media, options); !report) throw std::runtime_error(report.error().message);
  auto contents = contents_of(media);
  if (!contents) throw std::runtime_error(contents.error().message);
  return std::move(*contents);
}

std::string command_text(std::uint64_t index, std::uint64_t term) {
  return fmt::format("{:.<{}}", fmt::format("entry {} of term {}", index, term), index == 10 ? 6000 : 200);
}

void expect_command(const Entry& entry, std::uint64_t index, std::uint64_t term) {
  const ByteView bytes = entry.payload.bytes();
  EXPECT_EQ(std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size()), command_text(index, term));
  EXPECT_EQ((LogPosition{entry.term, entry.index}), (LogPosition{Term(term), Index(index)}));
  EXPECT_EQ(entry.kind, index == 12 ? EntryKind{200} : EntryKind::command);
  Envelope envelope;
  if (index % 2 == 0 && index != 12)
    envelope = {.session = 7, .sequence = index, .origin = NodeId(2), .origin_tag = 100 + index};
  envelope.wall_time = WallTime(std::chrono::seconds(index));
  EXPECT_EQ(wire::envelope_of(entry.payload), envelope) << index;
}

// Flips a bit of this text in the log.
void damage_text(SimMedia& media, std::string_view text) {
  for (const auto& [name, bytes] : files_of(media)) {
    const auto found = std::ranges::search(bytes, std::as_bytes(std::span(text)));
    if (!found.empty()) media.flip(name, static_cast<std::uint64_t>(found.begin() - bytes.begin()), 0);
  }
}

TEST(Upgrade, KeepsVotePeersAndEveryEntry) {
  SimMedia media = written_by_0_1("member");
  const Contents log = converted(media);
  EXPECT_EQ(log.found.hard_state, (HardState{Term(4), NodeId(1)}));
  EXPECT_FALSE(log.found.doubt || log.found.torn_tail);
  ASSERT_EQ(log.entries.size(), 43u);
  EXPECT_EQ(decode_genesis(log.at(1).payload.bytes()).value(), diary());
  EXPECT_EQ(decode_configuration(log.at(33).payload.bytes()).value().members.at(1).address, "moved:2");
  for (std::uint64_t index = 2, term = 1; index <= 43; ++index) {
    if (index == 2 || index == 25 || index == 39) {
      EXPECT_EQ(log.at(index).kind, EntryKind::term_start);
      EXPECT_EQ(log.at(index).term, Term(++term));
    } else if (index != 33) {
      expect_command(log.at(index), index, term);
    }
  }
  const std::uint64_t founding = wire::envelope_of(log.at(2).payload).origin_tag;
  EXPECT_NE(founding, 0u);
  EXPECT_EQ(level_of_founding(founding), 1u);
  EXPECT_EQ(log.notes().founding, 0u) << "nothing shows that the entry is committed";
  EXPECT_EQ(log.notes().incarnation, Incarnation(0x1111));
  EXPECT_EQ(log.notes().peers.at(NodeId(2)).incarnation, Incarnation(0x2222));
  EXPECT_FALSE(log.notes().recovery_state.doubt);
  EXPECT_THAT(media.files(), testing::Each(testing::MatchesRegex("identity|peers|vote|notes|log-[0-9]+")));
}

TEST(Upgrade, KeepsTheBaseOfACompactedLogThatHasNoIdentity) {
  SimMedia media = written_by_0_1("compacted");
  const Contents log = converted(media);
  EXPECT_EQ(log.found.base.position, (LogPosition{Term(2), Index(165)}));
  EXPECT_EQ(*log.found.base.genesis, diary());
  ASSERT_EQ(log.found.last, Index(180));
  for (std::uint64_t index = 166; index <= 180; ++index)
    expect_command(log.at(index), index, 2);
  EXPECT_THAT(media.files(), testing::Not(testing::Contains("identity")));
}

TEST(Upgrade, EmptiesADirectoryThatNeverHadAnEntry) {
  SimMedia media = written_by_0_1("empty");
  EXPECT_TRUE(upgrade(media).value().converted);
  EXPECT_THAT(media.files(), testing::IsEmpty());
  EXPECT_FALSE(upgrade(media).value().converted);
}

TEST(Upgrade, ChangesNothingTheSecondTime) {
  for (const char* const name : {"member", "compacted"}) {
    SimMedia media = written_by_0_1(name);
    const UpgradeReport first = upgrade(media).value();
    EXPECT_TRUE(first.converted);
    EXPECT_EQ(first.cluster, "diary");
    EXPECT_THAT(first.first_members, testing::ElementsAre(std::pair(1, "one:1"), std::pair(2, "two:2")));
    const Files before = files_of(media);
    EXPECT_FALSE(upgrade(media).value().converted);
    EXPECT_TRUE(files_of(media) == before);
  }
}

TEST(Upgrade, IsNamedByEveryWayToOpenAnOldDirectory) {
  for (const char* const name : {"member", "compacted", "empty"}) {
    SimMedia media = written_by_0_1(name);
    const Files before = files_of(media);
    Process run(media);
    const auto names_it = [](const auto& result) {
      return is_refused(result, ErrorCode::wrong_version, "keelctl upgrade DIR");
    };
    EXPECT_TRUE(names_it(open_data_directory(run.disk, diary_owner()))) << name;
    EXPECT_TRUE(names_it(read_data_directory(run.disk))) << name;
    WriteAheadLog log(run.disk, run.executor, {.salt_seed = 1}, {diary().cluster_id(), GroupId(), NodeId(1)});
    EXPECT_TRUE(names_it(log.open())) << name;
    EXPECT_TRUE(files_of(media) == before);
  }
}

TEST(Upgrade, LetsAProgramWithABareNodeContinue) {
  struct Texts : SimpleMachine {
    std::string execute(const Command& command) override { return all.emplace_back(command.text()); }
    std::vector<std::string> all;
  } machine;
  SimMedia media = written_by_0_1("member");
  ASSERT_TRUE(upgrade(media));
  Process run(media);
  ASSERT_EQ(open_data_directory(run.disk, diary_owner()).value(), diary_owner());
  WriteAheadLog log(run.disk, run.executor, {.segment_bytes = 4096, .salt_seed = 1},
                    {diary().cluster_id(), GroupId(), NodeId(1)});
  Exchange exchange;
  InProcessTransport transport(exchange, NodeId(1), run.executor);
  const auto node = Node::start({.raft = {.id = NodeId(1), .seed = 1}},
                                {.transport = transport, .log = log, .machine = machine}, run.executor);
  ASSERT_TRUE(node) << node.error().message;
  run.executor.advance(std::chrono::seconds(5));
  (*node)->submit(std::as_bytes(std::span(std::string_view("new"))), {}, [](const Result<Applied>&) {});
  run.executor.advance(std::chrono::seconds(1));
  ASSERT_EQ(machine.all.size(), 39u);
  EXPECT_EQ(machine.all.front(), command_text(3, 2));
  EXPECT_EQ(machine.all.at(37), command_text(43, 4));
  EXPECT_EQ(machine.all.back(), "new");
}

TEST(Upgrade, CutsATornWriteAndRecordsTheDoubt) {
  SimMedia media = written_by_0_1("member");
  damage_text(media, "entry 43 of term 4");
  const Contents log = converted(media);
  EXPECT_EQ(log.found.last, Index(41));
  EXPECT_EQ(log.notes().recovery_state.doubt, (Doubt{LogEnd::torn, Term(4)}));
}

TEST(Upgrade, RefusesDamageBeforeTheLastWrite) {
  SimMedia media = written_by_0_1("member");
  damage_text(media, "entry 41 of term 4");
  EXPECT_TRUE(is_refused(upgrade(media), ErrorCode::corrupt, "entry 41 is damaged"));
}

// Either the bit does not matter, or it is in the last write, or nothing is changed.
TEST(Upgrade, NeverConvertsDamageIntoOtherData) {
  const SimMedia old = written_by_0_1("member");
  SimMedia intact = old.copy(1);
  const Contents whole = converted(intact);
  int refused = 0;
  for (const std::string& name : old.files()) {
    for (std::uint64_t at = 3; at < old.size(name); at += 131) {
      SimMedia media = old.copy(1);
      media.flip(name, at, static_cast<unsigned>(at % 8));
      const Files before = files_of(media);
      if (const auto report = upgrade(media); !report) {
        ++refused;
        ASSERT_TRUE(is_refused(report, ErrorCode::corrupt)) << name << " " << at;
        ASSERT_TRUE(files_of(media) == before) << name << " " << at;
        continue;
      }
      Contents log = contents_of(media).value();
      if (log.notes().recovery_state.doubt && log.found.last == Index(41)) {
        log.entries.insert(log.entries.end(), {whole.at(42), whole.at(43)});
        log.found.notes = whole.found.notes;
      }
      ASSERT_TRUE(log == whole) << name << " " << at;
    }
  }
  EXPECT_GT(refused, 100);
}

TEST(Upgrade, RefusesALogThatLacksASegment) {
  const SimMedia old = written_by_0_1("member");
  SimMedia intact = old.copy(1);
  const Contents whole = converted(intact);
  SimMedia without_any = old.copy(1);
  for (const std::string& name : old.files()) {
    if (!segment_sequence(name)) continue;
    SimMedia media = old.copy(1);
    media.erase(name);
    without_any.erase(name);
    const auto report = upgrade(media);
    EXPECT_TRUE(report ? contents_of(media).value() == whole : report.error().code == ErrorCode::corrupt) << name;
  }
  EXPECT_TRUE(is_refused(upgrade(without_any), ErrorCode::corrupt));
  without_any.erase("vote");
  EXPECT_TRUE(is_refused(upgrade(without_any), ErrorCode::unsupported));
  EXPECT_THAT(without_any.files(), testing::ElementsAre("identity", "peers"));
}

// 0.1 reads `vote` before it uses a log, and refuses a slot that is intact and has another format.
bool is_refused_by_0_1(const SimMedia& media) {
  const Files files = files_of(media);
  if (!files.contains("vote")) return false;
  const auto slot = decode_vote_slot(files.at("vote"));
  return !slot && slot.error().code == ErrorCode::wrong_version;
}

// After any interruption the directory is the old one, the new one, or refused by both releases; and a second call ends it.
void expect_to_recover(const SimMedia& old, SimMedia& media, const Contents& whole, const UpgradeOptions& options) {
  media.heal();
  const Files before = files_of(old);
  const bool is_old = std::ranges::includes(files_of(media), before);
  const auto opened = contents_of(media);
  if (is_refused_by_0_1(media)) {
    ASSERT_TRUE(is_refused(opened, ErrorCode::wrong_version, "keelctl upgrade DIR"));
  } else if (!is_old) {
    ASSERT_TRUE(opened && *opened == whole);
  }
  ASSERT_TRUE(converted(media, options) == whole);
  if (const Files now = files_of(media); now.contains("identity")) {
    SimMedia undisturbed = old.copy(1);
    ASSERT_TRUE(upgrade(undisturbed, options));
    ASSERT_TRUE(now.at("identity") == undisturbed.contents("identity"));
  }
  ASSERT_THAT(media.files(), testing::Each(testing::MatchesRegex("identity|peers|vote|notes|log-[0-9]+")));
}

void interrupt_everywhere(const SimMedia& old, const UpgradeOptions& options = {}) {
  SimMedia undisturbed = old.copy(1);
  const Contents whole = converted(undisturbed, options);
  for (std::uint64_t nth = 1; nth <= undisturbed.ops() && !testing::Test::HasFailure(); ++nth) {
    SCOPED_TRACE(fmt::format("power cut at operation {}", nth));
    SimMedia media = old.copy(nth);
    media.crash_at(nth);
    std::ignore = upgrade(media, options);
    expect_to_recover(old, media, whole, options);
  }
  for (std::size_t kind = 0; kind < sim::disk_ops; ++kind) {
    const auto op = static_cast<sim::DiskOp>(kind);
    for (std::uint64_t nth = 1; nth <= undisturbed.ops(op) && !testing::Test::HasFailure(); ++nth) {
      SCOPED_TRACE(fmt::format("{} {} fails", to_string(op), nth));
      SimMedia media = old.copy(nth);
      media.fail(op, nth);
      const auto report = upgrade(media, options);
      EXPECT_TRUE(report || report.error().code == ErrorCode::io) << report.error().message;
      expect_to_recover(old, media, whole, options);
    }
  }
}

TEST(Upgrade, SurvivesAnInterruptionAtEveryOperation) { interrupt_everywhere(written_by_0_1("member")); }
TEST(Upgrade, SurvivesEveryInterruptionWithoutAnIdentity) { interrupt_everywhere(written_by_0_1("compacted")); }
TEST(Upgrade, SurvivesEveryInterruptionOfAnEmptyLog) { interrupt_everywhere(written_by_0_1("empty")); }

TEST(Upgrade, KeepsTheOldFilesIfTheNewOnesAreRemovedMeanwhile) {
  const SimMedia old = written_by_0_1("member");
  SimMedia media = old.copy(1);
  media.fail(sim::DiskOp::remove);
  ASSERT_FALSE(upgrade(media));
  ASSERT_TRUE(is_refused_by_0_1(media));
  for (const std::string& name : media.files()) {
    if (name.starts_with("upgrade-")) media.erase(name);
  }
  const Files before = files_of(media);
  EXPECT_TRUE(is_refused(upgrade(media), ErrorCode::corrupt, "upgrade-*"));
  EXPECT_TRUE(files_of(media) == before);
}

TEST(Upgrade, LeavesAFullDiskAsItWas) {
  const SimMedia old = written_by_0_1("member");
  SimMedia undisturbed = old.copy(1);
  const Contents whole = converted(undisturbed);
  bool has_fitted = false;
  for (std::uint64_t free = 0; free < (320u << 10); free += 4096) {
    SimMedia media = old.copy(1);
    media.set_capacity(media.used_bytes() + free);
    const auto report = upgrade(media);
    has_fitted = report.has_value();
    if (report) {
      ASSERT_TRUE(contents_of(media).value() == whole) << free;
    } else {
      ASSERT_TRUE(is_refused(report, ErrorCode::overloaded)) << free;
      ASSERT_TRUE(files_of(media) == files_of(old)) << free;
    }
  }
  EXPECT_TRUE(has_fitted);
}

TEST(Upgrade, GivesAllMembersTheSameEntries) {
  std::vector<Contents> logs;
  for (const char* const node : {"node-1", "node-2", "node-3"}) {
    SimMedia media = written_by_0_1(node, "keelkv");
    logs.push_back(converted(media));
  }
  std::ranges::sort(logs, {}, [](const Contents& log) { return log.found.last; });
  EXPECT_LT(logs[0].found.last, logs[1].found.last);
  EXPECT_LT(logs[1].found.last, logs[2].found.last);
  for (const Contents& log : logs) {
    for (const Entry& entry : log.entries)
      EXPECT_TRUE(std::ranges::equal(entry.payload.frame(), logs[2].at(entry.index.value()).payload.frame()));
  }
}

TEST(Upgrade, ReplacesTheFirstAddressesThenOrLater) {
  const UpgradeOptions others{.first_members = {{1, "a:1"}, {2, "b:2"}, {3, "c:3"}}};
  SimMedia at_once = written_by_0_1("node-1", "keelkv");
  SimMedia later = at_once.copy(1);
  EXPECT_TRUE(is_refused(upgrade(at_once, {.first_members = {{1, "a:1"}}}), ErrorCode::invalid, "only addresses"));
  const Contents whole = converted(at_once, others);
  const Genesis genesis = decode_genesis(whole.at(1).payload.bytes()).value();
  EXPECT_EQ(genesis, make_genesis("keelkv", {{.id = NodeId(1), .address = "a:1"},
                                             {.id = NodeId(2), .address = "b:2"},
                                             {.id = NodeId(3), .address = "c:3"}}));
  {
    Process run(at_once);
    EXPECT_EQ(read_data_directory(run.disk).value().cluster, genesis.cluster_id());
  }
  EXPECT_FALSE(upgrade(at_once, others).value().converted);

  EXPECT_FALSE(converted(later) == whole);
  interrupt_everywhere(later, others);
  EXPECT_TRUE(converted(later, others) == whole);

  later.put("snapshot-00000001", {});
  const UpgradeOptions too_late{.first_members = {{1, "d:1"}, {2, "b:2"}, {3, "c:3"}}};
  EXPECT_TRUE(is_refused(upgrade(later, too_late), ErrorCode::invalid, "cannot be changed"));
}

TEST(UpgradeDirectory, TouchesNoOtherDirectory) {
  const test::TemporaryDirectory folder;
  EXPECT_TRUE(is_refused(upgrade_directory(folder.path() / "absent"), ErrorCode::not_found, "absent: "));
  EXPECT_TRUE(is_refused(upgrade_directory(folder.path()), ErrorCode::not_found, "not a data directory"));
  EXPECT_TRUE(fs::is_empty(folder.path()));
}

TEST(UpgradeDirectory, WaitsForNoNodeAndKeepsTheOwner) {
  const test::TemporaryDirectory folder;
  test::unpack_golden("0.1.0", "library", folder.path());
  const fs::path directory = folder.path() / "member";
  uid_t service = ::geteuid();
  for (const auto& each : fs::directory_iterator(directory)) {
    if (::chown(each.path().c_str(), 1, 1) == 0) service = 1;  // only root can
  }
  {
    test::TestExecutor executor;
    const auto disk = PosixDisk::open(directory, executor).value();
    ASSERT_TRUE(disk->lock());  // as 0.1 does
    EXPECT_TRUE(is_refused(upgrade_directory(directory), ErrorCode::locked, "stop it"));
  }
  std::pair<std::uint64_t, std::uint64_t> shown;
  const auto report = upgrade_directory(
      directory, {.progress = [&](std::uint64_t done, std::uint64_t total) { shown = {done, total}; }});
  ASSERT_TRUE(report) << report.error().message;
  EXPECT_EQ(report->last, Index(43));
  EXPECT_TRUE(shown.first > 0 && shown.first == shown.second);
  for (const auto& each : fs::directory_iterator(directory)) {
    struct stat status{};
    ASSERT_EQ(::stat(each.path().c_str(), &status), 0);
    EXPECT_EQ(status.st_uid, service) << each.path();
  }
}

}  // namespace
}  // namespace keel::upgrading
