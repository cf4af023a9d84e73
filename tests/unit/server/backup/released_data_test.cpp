// Data that each release has written with each store, opened by this build.
#include "released_data.hpp"

#include <sstream>

#include "clusters.hpp"
#include "golden_data.hpp"
#include "keel/replica/upgrade.hpp"

namespace keel::test {
namespace {

class ReleasedData : public Clusters, public testing::WithParamInterface<std::tuple<std::string_view, ReleasedKind>> {
 protected:
  ReleasedData() {
    const auto& [release, kind] = GetParam();
    store_ = kind.store;
    wrapper_ = kind.wrapper;
    unpack_golden(release, "library", path(""));
    const std::filesystem::path from = path(std::string(kind.name));
    std::filesystem::rename(from / "data", options("released").directory);
    if (store_ != Store::wal) {
      for (const auto& each : std::filesystem::directory_iterator(from)) {
        const std::string name = each.path().filename();
        if (name.starts_with("store")) std::filesystem::rename(each.path(), path("released-1-" + name));
      }
    }
    std::filesystem::rename(from / "backup", path("backup"));
    std::istringstream expected(whole_file(from / "expected"));
    std::getline(expected, saved_);
    std::getline(expected, last_);
    expected >> session_;
  }

  [[nodiscard]] std::unique_ptr<Program> start(const std::string& cluster) const {
    auto made = program(options(cluster));
    let_sessions_last(*made);
    if (const auto opened = made->open(); !opened) throw std::runtime_error(opened.error().message);
    return made;
  }

  // Submits the session's command with this number again, and returns the reply.
  [[nodiscard]] std::string repeat(Program& to, std::uint64_t number) const {
    return submit_in_session(*to.replica, "again", {.session = session_, .sequence = session_sequence(number, number)});
  }

  std::string saved_;  // the state in the snapshot and the backup
  std::string last_;
  std::uint64_t session_ = 0;
};

TEST_P(ReleasedData, OpensWithItsStateAndSessions) {
  EXPECT_FALSE(upgrade_directory(options("released").directory).value().converted);
  const auto opened = start("released");
  ASSERT_TRUE(last_.starts_with(saved_) && last_ != saved_);
  EXPECT_EQ(opened->state(), last_);
  if (wrapper_ == Wrapper::sessions) {
    EXPECT_EQ(repeat(*opened, 2), last_);
  }
  if (wrapper_ != Wrapper::gate) return;
  for (const std::string_view text : {"saved", "logged"})
    EXPECT_EQ(opened->files->get(ContentId::of(std::as_bytes(std::span(text)))).get().value(), text);
}

TEST_P(ReleasedData, KeepsItsSessionsBehindAWrapperBelowLevelFive) {
  if (wrapper_ != Wrapper::sessions) return;
  std::string first;
  for (int start = 0; start < 2; ++start) {
    const auto member = program(options("released"));
    let_sessions_last(*member);
    ForwardingMachine wrapper(*member->machine);
    member->machine = &wrapper;
    ASSERT_TRUE(succeeds(member->open()));
    (void)member->state();
    if (start == 0) first = repeat(*member, 3);
    EXPECT_EQ(repeat(*member, 3), first);
    EXPECT_EQ(member->state(), first);
    member->replica.reset();
  }
}

TEST_P(ReleasedData, IsRestoredFromItsBackup) {
  ASSERT_TRUE(succeeds(restore(options("new"), "backup")));
  const auto restored = start("new");
  EXPECT_EQ(restored->state(), saved_);
  if (wrapper_ == Wrapper::sessions) {
    EXPECT_EQ(repeat(*restored, 1), saved_);
  }
}

std::vector<ReleasedData::ParamType> each_release_and_kind() {
  std::vector<ReleasedData::ParamType> all{{"0.6.0", lmdb_with_sessions}};
  for (const std::string_view release : releases) {
    for (const ReleasedKind& kind : released_kinds)
      all.emplace_back(release, kind);
  }
  return all;
}

INSTANTIATE_TEST_SUITE_P(, ReleasedData, testing::ValuesIn(each_release_and_kind()), [](const auto& info) {
  std::string name = fmt::format("{}_{}", std::get<1>(info.param).name, std::get<0>(info.param));
  std::ranges::replace(name, '.', '_');
  return name;
});

class DataOfOtherReleases : public Clusters {};

TEST_F(DataOfOtherReleases, NamesTheUpgradeAtAStartAndARecovery) {
  unpack_golden("0.1.0", "library", path(""));
  ReplicaOptions old = options("diary");
  old.directory = path("member");
  EXPECT_TRUE(fails(program(old)->open(), ErrorCode::wrong_version, "keelctl upgrade DIR"));
  EXPECT_TRUE(fails(Survivor::open(old.directory), ErrorCode::wrong_version, "keelctl upgrade DIR"));
}

TEST_F(DataOfOtherReleases, HasNoDamagedBackup) {
  ASSERT_TRUE(succeeds(back_up(*started(options("old")), "backup")));
  std::fstream(path("backup"), std::ios::in | std::ios::out).seekp(-1, std::ios::end).put('2');
  EXPECT_TRUE(fails(SnapshotFile::open(path("backup")), ErrorCode::wrong_version, "format 2"));
}

TEST_F(DataOfOtherReleases, HasNoDamagedSchema) {
  store_ = Store::sqlite;
  started(options("old"))->submit("a");
  sqlite3* db = nullptr;
  ASSERT_EQ(sqlite3_open(path("old-1-store").c_str(), &db), SQLITE_OK);
  EXPECT_EQ(sqlite3_exec(
                db, "PRAGMA writable_schema = ON; UPDATE sqlite_schema SET sql = sql || ' LATER' WHERE name = 'diary'",
                nullptr, nullptr, nullptr),
            SQLITE_OK);
  sqlite3_close(db);
  EXPECT_TRUE(fails(program(options("old"))->open(), ErrorCode::wrong_version, "the version that wrote it"));
}

TEST_F(DataOfOtherReleases, HasNoDamagedTables) {
  store_ = Store::rocksdb;
  started(options("old"))->submit("a");
  for (const auto& each : std::filesystem::directory_iterator(path("old-1-store"))) {
    if (each.path().extension() == ".sst")  // the version stands before the magic at the end
      std::fstream(each.path(), std::ios::in | std::ios::out).seekp(-12, std::ios::end).put('\x40');
  }
  EXPECT_TRUE(fails(program(options("old"))->open(), ErrorCode::wrong_version, "the version that wrote them"));
}

}  // namespace
}  // namespace keel::test
