// A restored or recovered replica has all its data and higher tokens, or says what is wrong.
#include <boost/asio/post.hpp>

#include "clusters.hpp"

namespace keel::test {
namespace {

using Restore = Clusters;
using Recovery = Clusters;
using Fencing = Clusters;

// The first error of the start or of a read.
Result<void> serve(Program& program) {
  if (auto opened = program.open(); !opened) return opened;
  return program.replica->read([] {}, {.timeout = unhurried.timeout}).get();
}

TEST_F(Restore, ThreeMembersThatAreRestoredSeparatelyAgree) {
  store_ = Store::sqlite;
  is_inside_ = true;
  const Applied last = run_old_cluster();
  std::vector<std::unique_ptr<Program>> members;
  for (const std::uint64_t id : {1, 2, 3}) {
    members.push_back(program(options("new", id, 3)));
    ASSERT_TRUE(succeeds(restore(members.back()->options, "monday")));
  }
  for (const auto& member : members)
    ASSERT_TRUE(succeeds(member->open()));
  const Applied next = members[0]->submit("c");
  EXPECT_TRUE(next.reply.starts_with("a@")) << next.reply;
  EXPECT_TRUE(is_above(next.position, last.position));
  EXPECT_EQ(members[1]->state(), next.reply);
  EXPECT_EQ(members[2]->state(), next.reply);
}

TEST_F(Restore, RefusesADatabaseWithOtherData) {
  store_ = Store::sqlite;
  run_old_cluster();
  Program on_old_database(store_, wrapper_, options("new"), path("old-1-store"));
  EXPECT_TRUE(fails(restore(on_old_database.options, "monday"), ErrorCode::exists, "move the old database aside"));
  ASSERT_TRUE(succeeds(restore(options("new"), "monday")));
  EXPECT_TRUE(fails(on_old_database.open(), ErrorCode::exists, "move the old database aside"));
  started(options("new"))->submit("c");

  // The database of the first attempt belongs to the same cluster and node.
  std::filesystem::remove_all(options("new").directory);
  ASSERT_TRUE(succeeds(restore(options("new"), "monday")));
  EXPECT_TRUE(fails(program(options("new"))->open(), ErrorCode::exists, "has other data"));
}

TEST_F(Restore, DoesNotStartEmptyWithoutItsStore) {
  run_old_cluster();
  ASSERT_TRUE(succeeds(restore(options("new"), "monday")));
  store_ = Store::lmdb;  // the state machine is the same, so the log store may be another
  const std::string state = started(options("new"))->submit("c").reply;
  for (const Store wrong : {Store::wal, Store::lmdb}) {
    Program elsewhere(wrong, wrapper_, options("new"), path("elsewhere"));
    EXPECT_TRUE(fails(elsewhere.open(), ErrorCode::invalid, "has had data"));
  }
  EXPECT_EQ(started(options("new"))->state(), state);
}

TEST_F(Restore, AnotherKindOfStateMachineFails) {
  store_ = Store::sqlite;
  wrapper_ = Wrapper::sessions;
  run_old_cluster();
  int attempt = 0;
  for (const auto& [store, wrapper] :
       {std::pair(Store::rocksdb, Wrapper::none), std::pair(Store::rocksdb, Wrapper::sessions)}) {
    store_ = store;
    wrapper_ = wrapper;
    const ReplicaOptions fresh = options(fmt::format("new{}", ++attempt));
    ASSERT_TRUE(succeeds(restore(fresh, "monday")));
    for (int start = 0; start < 2; ++start) {
      const auto other = program(fresh);
      EXPECT_TRUE(fails(serve(*other), ErrorCode::failed, "cannot restore the state machine")) << fresh.cluster;
      if (other->replica) {
        EXPECT_TRUE(fails(back_up(*other, "tuesday"), ErrorCode::failed)) << fresh.cluster;
      }
    }
  }
}

// Moving the log, applying it and replacing it all write to the store.
TEST_F(Recovery, AFirstStartThatEndsAtAnyWriteIsCompletedByTheNext) {
  store_ = Store::own;
  const Applied last = run_old_cluster();
  int writes = 1;
  for (;; ++writes) {
    const ReplicaOptions fresh = options(fmt::format("new{}", writes));
    ASSERT_TRUE(succeeds(recover(options("old"), fresh)));
    int left = writes;
    auto cut = program(fresh);
    cut->writes_left = &left;
    const bool has_opened = cut->open().has_value();
    cut.reset();
    const Applied next = started(fresh)->submit("");
    EXPECT_EQ(next.reply, last.reply) << writes;
    EXPECT_TRUE(is_above(next.position, last.position)) << writes;
    if (has_opened) break;
  }
  EXPECT_GT(writes, 5);
}

TEST_F(Recovery, RefusesToLeaveOutTheLogOfAnotherStore) {
  store_ = Store::lmdb;
  const Applied last = run_old_cluster();
  const auto survivor = Survivor::open(options("old").directory);
  ASSERT_TRUE(succeeds(survivor));
  EXPECT_TRUE(fails(recover_replica(options("new"), *survivor), ErrorCode::unsupported, "Survivor::open_replica"));
  ASSERT_TRUE(succeeds(recover_replica(options("new"), *survivor, {}, {.snapshot_only = true})));
  EXPECT_EQ(started(options("new"))->state(), last.reply.substr(0, last.reply.find('b')));
}

TEST_F(Recovery, MemberDoesNotStartWithoutTheClustersGate) {
  wrapper_ = Wrapper::gate;
  const Applied last = started(options("old"))->submit("a");
  wrapper_ = Wrapper::none;
  EXPECT_TRUE(fails(program(options("old"))->open(), ErrorCode::invalid, "has no gate"));
  wrapper_ = Wrapper::gate;
  EXPECT_EQ(started(options("old"))->state(), last.reply);
}

TEST_F(Recovery, DoesNotStartWithoutTheFilesOfItsEntries) {
  wrapper_ = Wrapper::gate;
  auto old = started(options("old"));
  const Applied last = old->submit(to_string(old->files->put("picture").get().value()));
  old.reset();
  ASSERT_TRUE(succeeds(recover(options("old"), options("new"))));
  EXPECT_TRUE(fails(program(options("new"))->open(), ErrorCode::no_data, "copy the gate's files"));
  std::filesystem::copy(options("old").directory / "files", options("new").directory / "files",
                        std::filesystem::copy_options::recursive | std::filesystem::copy_options::skip_existing);
  EXPECT_EQ(started(options("new"))->state(), last.reply);
}

// Has no snapshots, and answers later on the program's loop with the version of each command so far.
class Versions final : public StateMachine {
 public:
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  Versions(boost::asio::io_context& loop, std::uint32_t version) : loop_(loop), version_(version) {}
  Index applied() override {
    EXPECT_FALSE(std::exchange(was_asked_, true));
    return {};
  }
  void apply(std::span<Command> commands, Index /*up_to*/, Completion<Replies> done) override {
    Replies replies;
    for (const Command& command : commands)
      replies.push_back(seen_ += fmt::format("{}{} ", command.text(), command.version));
    boost::asio::post(loop_, [replies, done = std::move(done)]() mutable { done(replies); });
  }
  [[nodiscard]] std::uint32_t machine_version() const override { return version_; }

 private:
  boost::asio::io_context& loop_;
  const std::uint32_t version_;
  std::string seen_;
  bool was_asked_ = false;
};

Result<Applied> submit_on_own_loop(ReplicaOptions options, std::uint32_t version, std::string_view command) {
  boost::asio::io_context loop(1);
  Versions machine(loop, version);
  options.exactly_once = false;
  auto replica = Replica::open(options, machine, loop);
  if (!replica) return std::unexpected(replica.error());
  std::optional<Result<Applied>> applied;
  replica->submit(command, unhurried, [&](Result<Applied> result) { applied = std::move(result); });
  while (!applied && loop.run_one() > 0) {
  }
  return applied.value_or(fail(ErrorCode::failed, "the loop has stopped"));
}

TEST_F(Recovery, WithoutSnapshotsAppliesEachCommandOnceAndRaisesTheTerm) {
  const auto last = submit_on_own_loop(options("old"), 1, "a");
  ASSERT_TRUE(succeeds(last));
  ASSERT_TRUE(succeeds(recover(options("old"), options("new"))));
  ReplicaOptions fresh = options("new");
  std::string lines;
  fresh.log = [&](const LogLine& line) { lines += line.text; };
  const auto next = submit_on_own_loop(fresh, 1, "b");
  ASSERT_TRUE(succeeds(next));
  EXPECT_EQ(next->reply, "a1 b1 ");
  EXPECT_GT(next->position.term, last->position.term + fencing_term_step);
  EXPECT_TRUE(lines.contains("an index alone is no safe fencing token")) << lines;
}

TEST_F(Fencing, TokensRiseWithEveryNewCluster) {
  LogPosition last = run_old_cluster().position;
  const auto check = [&](const std::string& cluster, const Result<void>& made) {
    ASSERT_TRUE(succeeds(made)) << cluster;
    const auto fresh = started(options(cluster));
    const LogPosition next = fresh->submit(cluster).position;
    EXPECT_GT(next.index, std::exchange(last, next).index) << cluster;
    EXPECT_TRUE(succeeds(back_up(*fresh, cluster)));
  };
  check("first", restore(options("first"), "monday"));
  check("again", restore(options("again"), "monday"));
  check("chained", restore(options("chained"), "again"));
  check("recovered", recover(options("chained"), options("recovered")));
  check("oldest", recover(options("old"), options("oldest")));
}

TEST_F(Fencing, ThePositionCanBeKept) {
  const Applied last = run_old_cluster();
  ASSERT_TRUE(succeeds(restore(options("restored"), "monday", {.keep_position = true})));
  EXPECT_LT(started(options("restored"))->submit("").position.index, last.position.index + 10);
  ASSERT_TRUE(succeeds(recover(options("old"), options("recovered"), {.fencing = {.keep_position = true}})));
  const Applied next = started(options("recovered"))->submit("");
  EXPECT_EQ(next.reply, last.reply);
  EXPECT_LT(next.position.index, last.position.index + 10);
}

TEST_F(Fencing, ANodeCanJoinAtTheHighestPosition) {
  run_old_cluster();
  const Index highest(most_fencing_steps * fencing_index_step);
  EXPECT_TRUE(fails(restore(options("new"), "monday", {.above = highest + fencing_index_step}), ErrorCode::too_large));
  EXPECT_TRUE(fails(restore(options("new"), "monday", {.above = Index(~std::uint64_t{0})}), ErrorCode::too_large));
  ASSERT_TRUE(succeeds(restore(options("new"), "monday", {.above = highest})));
  const auto fresh = started(options("new"));
  ReplicaOptions joining = options("new", 2, 2);
  joining.join_through = {fresh->replica->admin_address()};
  joining.start = Start::existing;
  const auto joined = started(joining);
  ASSERT_TRUE(succeeds(joined->replica->read([] {}, {.timeout = unhurried.timeout}).get()));
  EXPECT_GT(joined->submit("").position.index, highest + (fencing_index_step / 2));
}

// A backup with a time far ahead and a raised machine version, as a cluster may have left it.
TEST_F(Restore, KeepsTheLogsTimeAndTheMachineVersion) {
  const auto old = started(options("old"));
  old->submit("a");
  BackupInfo info = back_up(*old, "monday").value();
  old->replica->close();
  LogBase& base = info.snapshot.base;
  base.time += std::chrono::hours(1000);
  for (const std::uint32_t version : {1, 2}) {
    Configuration configuration = *base.configuration;
    configuration.format_level = newest_format;
    configuration.machine_version = version;
    base.configuration = std::make_shared<const Configuration>(configuration);
    const std::string name = fmt::format("version{}", version);
    auto file = SnapshotFileWriter::create(path(name)).value();
    SnapshotFile::open(path("monday"))->source()->read(1u << 20, [&](const Result<std::vector<std::byte>>& bytes) {
      EXPECT_TRUE(succeeds(file.add(bytes.value())));
    });
    ASSERT_TRUE(succeeds(file.finish(info.snapshot, info.from)));
    ASSERT_TRUE(succeeds(restore(options(name), name)));
  }
  const auto fresh = started(options("version1"));
  fresh->submit("b");
  EXPECT_GE(fresh->replica->read([](const ReadPoint& point) { return point.time; }).get().value(), base.time);
  EXPECT_EQ(Survivor::open(options("version2").directory)->info().members->machine_version, 2u);
  ASSERT_TRUE(succeeds(recover(options("version2"), options("recovered"))));
  EXPECT_EQ(Survivor::open(options("recovered").directory)->info().members->machine_version, 2u);
}

}  // namespace
}  // namespace keel::test
