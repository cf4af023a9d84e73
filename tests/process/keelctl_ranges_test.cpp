// keelctl with hosts whose groups keep their state on disk.
#include "keel/port/snapshot_source.hpp"
#include "keel/rocksdb/rocksdb_ranges.hpp"
#include "keelctl_groups.hpp"
#include "range_commands.hpp"

namespace keel::test {
namespace {

using testing::AllOf;
using testing::HasSubstr;
using testing::StartsWith;

// Counts its commands in a "file" that outlives it.
class CountOnDisk final : public DurableMachine, public Flushable {
 public:
  struct File {
    std::uint64_t count = 0;
    Index applied = {};
  };
  explicit CountOnDisk(File& file) : file_(file) {}

  Index applied() override { return file_.applied; }
  Result<Values> values() override { return {}; }
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override {
    Replies replies;
    while (replies.size() < commands.size())
      replies.push_back(std::to_string(++file_.count));
    if (finish) finish(replies);
    file_.applied = up_to;
    done(std::move(replies));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    return make_snapshot_source([text = std::to_string(file_.count)]() mutable { return std::exchange(text, {}); });
  }
  void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values /*values*/,
                    Completion<void> done) override {
    const auto take = [this, index](std::string_view piece) {
      if (!piece.empty()) file_ = {std::stoull(std::string(piece)), index};
      return Result<void>();
    };
    read_snapshot(std::move(source), take, std::move(done));
  }
  void flush(Completion<Index> done) override { done(file_.applied); }

 private:
  File& file_;
};

class KeelctlRanges : public KeelctlGroups {
 protected:
  KeelctlRanges() {
    options_.ranges = range_test_options();
    options_.ranges->database = rocksdb_ranges();
    options_.make_machine = [this](const GroupInfo& group) {
      return std::make_unique<CountOnDisk>(files_.at(group.id % 2));
    };
    options_.heartbeat_interval = std::chrono::milliseconds(20);
    options_.log_bytes = 64u << 10;
  }
  ~KeelctlRanges() override { hosts_.clear(); }

  // Group 7 is a range on all hosts. Group 8 has a machine of its own, on the first. Both have lost the start of their
  // logs there, and have counted to the result. The first host's directory then becomes `old_`.
  std::string write_and_stop() {
    EXPECT_TRUE(hosts_[0].create_group({.id = 7, .voters = {1, 2, 3}, .range = KeyRange()}).get());
    EXPECT_TRUE(hosts_[0].create_group({.id = 8, .voters = {1}}).get());
    const auto is_trimmed = [this](std::uint64_t id) {
      const FollowOptions patiently{.timeout = patience};
      return !hosts_[0].group(id)->follow(Index(1), patiently).next().get().has_value();
    };
    std::string count;
    do {
      count = hosts_[0].group(7)->submit("add n" + std::string(4000, ' '), patient_).get().value().reply;
      EXPECT_EQ(hosts_[0].group(8)->submit("", patient_).get().value().reply, count);
    } while (!is_trimmed(7) || !is_trimmed(8));
    EXPECT_TRUE(hosts_[0].group(7)->read<RangeReader>([](const RangeReader&) {}, {.timeout = patience}).get());
    hosts_.clear();
    admin_.clear();
    std::filesystem::rename(made_, old_);
    return count;
  }
  // Imports the backup into the salvaged host, whose catalogue knows no range.
  std::string count_in_backup() {
    const auto imported = hosts_[0].import_group({.id = 9, .voters = {1}}, backup_).get();
    return imported ? hosts_[0].group(9)->submit("get n", patient_).get().value().reply : imported.error().message;
  }

  std::array<CountOnDisk::File, 2> files_;
  const std::string old_ = folder_.path() / "old";
  const std::string made_ = folder_.path() / "1";
  const std::string backup_ = folder_.path() / "backup";
};

TEST_F(KeelctlRanges, CreatesAndShowsRangesWithAnyKeysAndTheirPause) {
  const std::string odd("m\0\xff\x1b\"% ", 7);
  const std::string shown = "m%00%FF%1B%22%25%20";
  EXPECT_THAT(tool({"groups", "create", "1", "--voters", "1", "--end", "m"}), HasSubstr("--range"));
  EXPECT_THAT(tool({"groups", "create", "1", "--voters", "1", "--range", "--end", "5%"}), HasSubstr("invalid key 5%"));
  ASSERT_THAT(tool({"groups", "create", "1", "--voters", "1", "--range", "--end", "m%00\xff\x1b\"%25 "}),
              StartsWith("0"));
  EXPECT_THAT(tool({"groups"}), HasSubstr("no range has the keys [\"" + shown + "\", end)"));
  EXPECT_THAT(tool({"groups", "create", "2", "--voters", "1", "--range"}), StartsWith("2"));
  ASSERT_THAT(tool({"groups", "create", "2", "--voters", "1", "--range", "--begin", shown}), StartsWith("0"));
  EXPECT_EQ(hosts_[0].find_range("z", patient_).get().value().range, KeyRange{odd});
  EXPECT_THAT(tool({"groups", "--all"}),
              AllOf(HasSubstr("keys [\"\", \"" + shown + "\")\n"), HasSubstr("keys [\"" + shown + "\", end)\n")));
  EXPECT_THAT(tool({"groups", "--all", "--json"}), HasSubstr("\"begin\":\"" + shown + "\",\"end\":\"\""));

  ASSERT_THAT(tool({"groups", "pause"}), StartsWith("0"));
  EXPECT_THAT(tool({"groups"}), HasSubstr("splits of ranges are paused"));
  ASSERT_THAT(tool({"groups", "resume"}), StartsWith("0"));
  EXPECT_THAT(tool({"groups"}), Not(HasSubstr("paused")));
}

TEST_F(KeelctlRanges, BacksUpAndRestoresAllGroups) {
  ASSERT_TRUE(hosts_[0].create_group({.id = 7, .voters = {1, 2, 3}, .range = KeyRange()}).get());
  for (const std::string key : {"a", "b", "c", "x"})  // more than one part of an upload
    ASSERT_TRUE(hosts_[0].group(7)->submit("set " + key + " " + std::string(400'000, 'v'), patient_).get());
  ASSERT_TRUE(hosts_[0].group(7)->split({.child = 8, .key = "m"}).get());
  ASSERT_THAT(tool({"backup", backup_}), AllOf(StartsWith("0"), HasSubstr("[2/2] saved group 7")));
  ASSERT_THAT(tool({"backup", backup_ + "7", "--group", "7"}), StartsWith("0"));
  EXPECT_THAT(tool({"restore", backup_}), AllOf(StartsWith("2"), HasSubstr("--missing")));
  EXPECT_THAT(tool({"restore", backup_, "--id", "1"}), AllOf(StartsWith("2"), HasSubstr("DIR is required")));
  EXPECT_THAT(tool({"groups", "recover"}), StartsWith("0 no group"));

  hosts_.clear();
  admin_.clear();
  options_.start = Start::new_cluster;
  for (const std::uint64_t id : {1, 2, 3}) {
    std::filesystem::remove_all(folder_.path() / std::to_string(id));
    open(id);
  }
  ASSERT_THAT(tool({"restore", backup_}), AllOf(StartsWith("0"), HasSubstr("2 were restored now")));
  EXPECT_THAT(tool({"restore", backup_}), AllOf(StartsWith("0"), HasSubstr("0 were restored now")));
  EXPECT_THAT(tool({"backup", backup_}), AllOf(StartsWith("2"), HasSubstr("another cluster")));
  EXPECT_EQ(hosts_[2].group(7)->submit("list a", patient_).get().value().reply, "a,b,c,");
  EXPECT_EQ(hosts_[2].group(8)->submit("list m", patient_).get().value().reply, "x,");

  ASSERT_THAT(tool({"groups", "remove", "7"}), StartsWith("0"));
  ASSERT_THAT(
      tool({"groups", "import", "9", backup_ + "7", "--host", "1", "--voters", "1", "--begin", "b", "--end", "c"}),
      StartsWith("0"));
  EXPECT_EQ(hosts_[0].group(9)->submit("list b", patient_).get().value().reply, "b,");
  ASSERT_TRUE(hosts_[0].create_group({.id = 10, .voters = {1}, .range = KeyRange{"", "b"}}).get());
  EXPECT_THAT(tool({"restore", backup_, "--missing"}),
              AllOf(StartsWith("1"), HasSubstr("not restored: the cluster has group 10"), Not(HasSubstr("complete"))));

  EXPECT_THAT(offline({"snapshot", "verify", backup_}), AllOf(StartsWith("0"), HasSubstr("2 groups: no damage")));
  for (const auto& file : std::filesystem::directory_iterator(backup_)) {
    if (file.path().extension() == ".group") resize_file(file.path(), 10);
  }
  EXPECT_THAT(offline({"snapshot", "verify", backup_}), AllOf(StartsWith("1"), HasSubstr("2 cannot be restored")));
  EXPECT_THAT(tool({"restore", backup_, "--skip-damaged"}), AllOf(StartsWith("1"), HasSubstr("2 skipped")));
}

TEST_F(KeelctlRanges, ShowsThePlanOfARecoveryAndCarriesItOut) {
  ASSERT_TRUE(hosts_[0].create_group({.id = 7, .voters = {1, 3}, .range = KeyRange()}).get());
  ASSERT_TRUE(hosts_[0].group(7)->submit("add n", patient_).get());
  hosts_[2].close();
  EXPECT_THAT(await({"groups", "recover"}, "--yes"), AllOf(StartsWith("1"), HasSubstr("from host 1")));
  ASSERT_THAT(tool({"groups", "recover", "--yes", "--group", "7", "--new-id", "9"}),
              AllOf(StartsWith("0"), HasSubstr("replaced by group 9 on hosts 1,2")));
  EXPECT_EQ(hosts_[1].group(9)->submit("add n", patient_).get().value().reply, "2");
}

TEST_F(KeelctlRanges, FindsTrimmedLogsIntactAndSalvagesThem) {
  const std::string count = write_and_stop();
  EXPECT_THAT(offline({"log", "verify", old_}),
              AllOf(StartsWith("0"), HasSubstr("2 groups found: no damage"), HasSubstr("was not checked")));
  EXPECT_THAT(offline({"log", "groups", old_}), testing::ContainsRegex("^0.* 7 .*database.* 8 .*own files"));
  ASSERT_THAT(offline({"log", "salvage", old_, made_}), AllOf(StartsWith("0"), HasSubstr("--group 8 --local")));
  open(1);
  EXPECT_THAT(tool({"backup", backup_ + "s", "--whole-log"}),
              AllOf(StartsWith("1"), HasSubstr("saved group 7"), HasSubstr("not saved: group 8")));
  ASSERT_THAT(tool({"backup", backup_, "--group", "7", "--whole-log"}), StartsWith("0"));
  EXPECT_EQ(count_in_backup(), count);
  ASSERT_THAT(tool({"backup", backup_ + "8", "--group", "8", "--local"}), StartsWith("0"));
  ASSERT_TRUE(hosts_[0].import_group({.id = 11, .voters = {1}}, backup_ + "8").get());
  EXPECT_EQ(hosts_[0].group(11)->submit("", patient_).get().value().reply, std::to_string(std::stoi(count) + 1));
}

TEST_F(KeelctlRanges, SalvagesFromTheDatabaseWhatTheLogHasLost) {
  write_and_stop();
  const auto earlier = folder_.path() / "earlier";
  std::filesystem::copy(old_, earlier);  // without folders
  std::filesystem::rename(old_, made_);
  for (const std::uint64_t id : {1, 2})
    open(id);
  const std::string count = hosts_[0].group(7)->submit("add n", patient_).get().value().reply;
  ASSERT_TRUE(hosts_[0].group(7)->read<RangeReader>([](const RangeReader&) {}, {.timeout = patience}).get());
  hosts_.clear();  // RocksDB flushes when it closes
  admin_.clear();
  std::filesystem::rename(made_ + "/ranges", earlier / "ranges");
  std::filesystem::remove_all(made_);

  ASSERT_THAT(offline({"log", "salvage", earlier, made_}), StartsWith("0"));
  open(1);
  EXPECT_THAT(tool({"backup", backup_, "--group", "7", "--whole-log"}), HasSubstr("--last-index"));
  ASSERT_THAT(tool({"backup", backup_, "--group", "7", "--whole-log", "--last-index", "1000000"}), StartsWith("0"));
  EXPECT_EQ(count_in_backup(), count);
}

TEST_F(KeelctlRanges, SaysWhatAMissingDatabaseCosts) {
  write_and_stop();
  std::filesystem::remove_all(old_ + "/ranges");
  EXPECT_THAT(offline({"log", "verify", old_}), AllOf(StartsWith("1"), HasSubstr("ranges is missing")));
  ASSERT_THAT(offline({"log", "salvage", old_, made_}), AllOf(StartsWith("0"), HasSubstr("Range 7 cannot be saved")));
  open(1);
  EXPECT_THAT(tool({"backup", backup_, "--group", "7", "--whole-log"}), HasSubstr("no intact snapshot"));
  EXPECT_THAT(tool({"backup", backup_, "--group", "8", "--local"}), StartsWith("0"));
}

}  // namespace
}  // namespace keel::test
