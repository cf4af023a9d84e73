// Reading the groups of a stopped host, and saving those of a host that cannot start.
#include "hosts/offline/stopped_host.hpp"
#include "virtual_backup.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

// Group 1 writes at the start and at the end of the log, and group 2 in between. Group 3 is a child of group 1, so both have snapshots.
class HostSalvage : public BackupTest {
 protected:
  using State = StoppedGroup::State;
  struct Findings {
    std::vector<State> states;
    std::string problems;
    bool can_start = false;
  };

  void SetUp() override {
    found(3, [](HostOptions& options) { options.log_bytes = 64u << 20; });
    create_many(2);
    ASSERT_EQ(add(1, 1, "z"), "1");
    ASSERT_TRUE(split(1, {3, "m"}));
    ASSERT_EQ(add(1, 1, "a"), "1");
    run_for(5s);
    for (int write = 0; write < 60; ++write)
      ASSERT_EQ(add(1, 2, fmt::format("key-{:02}{:3000}", write, "")), "1");
    ASSERT_EQ(add(1, 1, "a"), "2");
    run_for(2s);
    kill_all();
  }
  sim::SimMedia& media(std::uint64_t id = 1) { return server(id).computer.media; }
  void with_copy_of(std::uint64_t id, const std::function<void(StoppedHost&)>& use) {
    sim::Computer other(environment(), address_of(99), sim::Random(1));
    const MediaFiles files = files_of(media(id));
    replace_files(other.media, files);
    sim::SimPlatform platform(other);
    const auto disk = platform.open_directory("data").value();
    const auto host = StoppedHost::open(*disk);
    ASSERT_TRUE(host) << host.error().message;
    use(**host);
    EXPECT_TRUE(files_of(other.media) == files);
  }
  Findings inspect() {
    Findings findings;
    with_copy_of(1, [&](StoppedHost& host) {
      std::ranges::transform(host.groups(), std::back_inserter(findings.states), &StoppedGroup::state);
      findings.problems = fmt::to_string(fmt::join(host.survey().problems(), "\n"));
      findings.can_start = host.survey().can_start();
    });
    return findings;
  }
  void start_salvaged(std::uint64_t id) {
    with_copy_of(id, [&](StoppedHost& host) {
      replace_files(media(id), {});
      sim::SimPlatform platform(server(id).computer);
      const Result<void> made = salvage_host(platform, host, "data");
      ASSERT_TRUE(made) << made.error().message;
    });
    start(id);
    run_for(3s);
  }
  // The value in a backup of the whole log, or the error.
  std::string saved(std::uint64_t group, const std::string& key, std::uint64_t last_index = 0) {
    if (const auto made = back_up(1, group, {.whole_log = true, .last_index = last_index}); !made)
      return made.error().message;
    VirtualHosts others(2);
    others.found(1);
    EXPECT_TRUE(import_on(others, 1, {9, {1}}));
    std::filesystem::remove(file_);
    return others.get(1, 9, key);
  }
};
INSTANTIATE_TEST_SUITE_P(Threads, HostSalvage, testing::Values(std::size_t{1}));

TEST_P(HostSalvage, NamesTheGroupsThatDamageAffects) {
  EXPECT_EQ(inspect().problems, "");
  const MediaFiles whole = files_of(media());
  wipe(media(), "groups.log-00000003", 8192, 4096);
  EXPECT_EQ(inspect().states, (std::vector{State::intact, State::restorable, State::intact}));
  replace_files(media(), whole);
  ASSERT_EQ(flip_first(media(), "key-30"), 1);
  EXPECT_EQ(inspect().states, (std::vector{State::intact, State::damaged, State::intact}));
  EXPECT_TRUE(inspect().can_start);
}

TEST_P(HostSalvage, ReportsEachMissingFileAndWhetherTheHostStarts) {
  const MediaFiles whole = files_of(media());
  for (const auto& [name, bytes] : files_of(media(), "groups.")) {
    replace_files(media(), whole);
    media().erase(name);
    const Findings findings = inspect();
    EXPECT_THAT(findings.problems, testing::AllOf(HasSubstr(name), HasSubstr("missing")));
    EXPECT_EQ(findings.can_start, try_start(1).has_value()) << name;
    kill(1);
  }
  replace_files(media(), {}, "groups.");
  EXPECT_THAT(inspect().problems, HasSubstr("missing"));
}

TEST_P(HostSalvage, SavesWhatIsIntactBeforeAndAfterAHole) {
  const MediaFiles whole = files_of(media());
  for (const bool is_missing : {true, false}) {
    replace_files(media(), whole);
    is_missing ? media().erase("groups.log-00000003") : wipe(media(), "groups.log-00000003", 0, 20'000, true);
    const Result<void> started = try_start(1);
    ASSERT_FALSE(started);
    EXPECT_THAT(started.error().message, HasSubstr("keelctl log salvage"));
    EXPECT_EQ(inspect().states, (std::vector{State::uncertain, State::damaged, State::uncertain}));
    ASSERT_NO_FATAL_FAILURE(start_salvaged(1));
    EXPECT_THAT(saved(3, "z"), HasSubstr("last_index")) << "the hole may have had writes of this group";
    EXPECT_EQ(saved(1, "a", 1000), "2");
    EXPECT_EQ(saved(3, "z", 1000), "1");
    EXPECT_THAT(saved(2, "key"), HasSubstr("last_index"));
    kill(1);
  }
}

TEST_P(HostSalvage, NeedsNeitherTheCataloguesLogNorTheIdentity) {
  replace_files(media(), {}, "log-");
  wipe(media(), "identity", 0, 4096);
  ASSERT_NO_FATAL_FAILURE(start_salvaged(1));
  start(1);
  EXPECT_EQ(saved(1, "a"), "2");
}

TEST_P(HostSalvage, ACopyFormsNoMajorityWithAnOldHostOrAnotherCopy) {
  start(3);
  ASSERT_NO_FATAL_FAILURE(start_salvaged(1));
  ASSERT_NO_FATAL_FAILURE(start_salvaged(2));
  for (std::uint64_t id = 1; id <= 3; ++id)
    EXPECT_NE(add(id, 1, "a"), "3");
  EXPECT_EQ(leader_of(1), 0u);
  EXPECT_TRUE(runs(3));
  EXPECT_EQ(saved(1, "a"), "2");
}

// Many programs create their groups at each start, and the catalogue of a copy knows none.
TEST_P(HostSalvage, NoNewGroupReplacesASalvagedOne) {
  ASSERT_NO_FATAL_FAILURE(start_salvaged(1));
  for (std::uint64_t group = 10; group < 30; ++group)  // past the indices of the old catalogue
    ASSERT_TRUE(create({group, {1}}));
  ASSERT_EQ(add(1, 10, "b"), "1");
  ASSERT_TRUE(back_up(1, 10));
  EXPECT_EQ(code_of(import_on(*this, 1, {1, {1}})), ErrorCode::exists);
  EXPECT_EQ(code_of(split(10, {2, "m"})), ErrorCode::exists);
  EXPECT_EQ(code_of(create({3, {1}})), ErrorCode::exists);
  std::filesystem::remove(file_);
  EXPECT_EQ(saved(1, "a"), "2");
  EXPECT_EQ(saved(2, "key-59"), "1");
  EXPECT_EQ(saved(3, "z"), "1");
}

TEST_P(HostSalvage, AStartWithTheWrongChoiceOfSessionsCanBeCorrected) {
  server(1).options.sessions.emplace();
  ASSERT_NO_FATAL_FAILURE(start_salvaged(1));
  run_for(30s);
  server(1).options.sessions.reset();
  ASSERT_NO_FATAL_FAILURE(start(1));
  EXPECT_EQ(saved(1, "a"), "2");
}

TEST_P(HostSalvage, NoCallThroughAnotherHostReplacesASalvagedGroup) {
  ASSERT_NO_FATAL_FAILURE(start_salvaged(1));
  ASSERT_NO_FATAL_FAILURE(join(2));
  run_for(10s);
  for (std::uint64_t group = 10; group < 30; ++group)  // past the indices of the old catalogue
    ASSERT_TRUE(create({group, {1, 2}}));
  EXPECT_EQ(code_of(split(10, {2, "m"}, 2)), ErrorCode::exists);
  EXPECT_TRUE(create({3, {2}}, 2));
  EXPECT_THAT(whole_log_of(1, 2).value_or(""), HasSubstr("key-59 1"));
  EXPECT_THAT(whole_log_of(1, 3).value_or(""), HasSubstr("z 1"));
}

TEST_P(HostSalvage, ReportsAMissingMarkUntilAStartHasWrittenItAgain) {
  media().erase(mark_file);
  EXPECT_THAT(inspect().problems, HasSubstr("shared-log: this file is missing"));
  EXPECT_TRUE(inspect().can_start);
  start(1);
  kill(1);
  EXPECT_EQ(inspect().problems, "");
}

TEST_P(HostSalvage, AFailedReadNamesTheWayOut) {
  sim::SimPlatform platform(server(1).computer);
  const auto disk = platform.open_directory("data").value();
  media().fail(sim::DiskOp::read, 2);
  const auto stopped = StoppedHost::open(*disk);
  ASSERT_FALSE(stopped);
  EXPECT_THAT(stopped.error().message, HasSubstr("zeros in their place"));
}

}  // namespace
}  // namespace keel::test
