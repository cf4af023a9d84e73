// An application's own machine on disk, in a group.
#include "keel/port/snapshot_source.hpp"
#include "virtual_ranges.hpp"

namespace keel::test {
namespace {

// What a machine has written. A restart finds only what was flushed.
struct TallyFile {
  std::uint64_t count = 0;
  Index applied = {};
  std::map<std::string, std::string> values = {};
};

// Counts its commands. "later" also sets a timer.
class Tally : public DurableMachine {
 public:
  explicit Tally(TallyFile& file) : file_(file), state_(file) {}

  Index applied() override { return state_.applied; }
  Result<Values> values() override { return Values(state_.values.begin(), state_.values.end()); }
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override {
    Replies replies;
    for (const Command& command : commands) {
      EXPECT_TRUE(command.text() != "later" || command.schedule("t", command.time() + 100s));
      replies.push_back(std::to_string(++state_.count));
    }
    store(up_to, finish ? finish(replies) : Values());
    done(std::move(replies));
  }
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    return make_snapshot_source([text = std::to_string(state_.count)]() mutable { return std::exchange(text, {}); });
  }
  void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values,
                    Completion<void> done) override {
    const auto text = std::make_shared<std::string>();
    read_snapshot(
        std::move(source), [text](std::string_view piece) { return *text += piece, Result<void>(); },
        [=, this, done = std::move(done)](const Result<void>& read) mutable {
          if (read) state_ = {std::stoull(*text)};
          if (read) store(index, values);
          done(read);
        });
  }

 protected:
  Index sync() { return (file_ = state_).applied; }

 private:
  void store(Index index, const Values& values) {
    for (const auto& [name, value] : values)
      value.empty() ? void(state_.values.erase(name)) : void(state_.values[name] = value);
    state_.applied = index;
    if (dynamic_cast<Flushable*>(this) == nullptr) sync();
  }

  TallyFile& file_;
  TallyFile state_;
};

struct TallyDisk {
  bool fails = false;
  bool is_slow = false;
  std::vector<Task> flushes = {};  // each ends a slow flush
};

class FlushedTally final : public Tally, public Flushable {
 public:
  FlushedTally(TallyFile& file, TallyDisk& disk) : Tally(file), disk_(disk) {}
  void flush(Completion<Index> done) override {
    if (!disk_.is_slow) return done(disk_.fails ? fail(ErrorCode::io, "no sync") : Result<Index>(sync()));
    disk_.flushes.emplace_back([done = std::move(done), durable = sync()]() mutable { done(durable); });
  }

 private:
  TallyDisk& disk_;
};

// The parameter is HostOptions::threads. Group 1 is Flushable, and the others are not.
class OwnMachineOnDisk : public RangesTest {
 protected:
  void SetUp() override {
    found(4, [this](HostOptions& options) {
      options.sessions = SessionLimits();
      options.make_machine = [this, id = options.id](const GroupInfo& group) -> std::unique_ptr<StateMachine> {
        TallyFile& file = files_[{id, group.id}];
        if (group.id == 1) return std::make_unique<FlushedTally>(file, disk_of_tally_);
        return std::make_unique<Tally>(file);
      };
      options.delete_state = [this, id = options.id](const GroupInfo& group) {
        if (fails_to_delete_) throw std::runtime_error("the folder is busy");
        EXPECT_EQ(group.data, "mine");
        files_.erase({id, group.id});
      };
    });
    for (const std::uint64_t group : {1, 2})
      ASSERT_TRUE(create({group, {1, 2, 3}, "mine"}));
  }
  // Adds 12 to the count.
  void write_much(std::uint64_t group) {
    for (int count = 0; count < 12; ++count, run_for(300ms))
      ASSERT_THAT(add(1, group, std::string(8000, ' ')), testing::MatchesRegex("[0-9]+"));
  }

  std::map<std::pair<std::uint64_t, std::uint64_t>, TallyFile> files_;  // by host and group
  TallyDisk disk_of_tally_;
  bool fails_to_delete_ = false;
};
INSTANTIATE_TEST_SUITE_P(Threads, OwnMachineOnDisk, one_thread_and_three);

TEST_P(OwnMachineOnDisk, KeepsSessionsAndTimersThroughMovesAndPowerCuts) {
  Remote& client = add_client(true);
  for (const std::uint64_t group : {1, 2}) {
    ASSERT_EQ(add(client, group, "later"), "1");
    write_much(group);
    EXPECT_GT(replica(1, group)->raft()->log().base().index, Index(1));
    EXPECT_EQ(replica(1, group)->node()->snapshots().empty(), group == 1);
    ASSERT_TRUE(move(group, {3, 4}));
  }
  restart_all();
  run_for(100s);
  for (const std::uint64_t group : {1, 2}) {
    EXPECT_EQ(add(client, group, ""), "15");
    EXPECT_EQ(verify_range(*this, 4, group), CheckOutcome::equal);
    EXPECT_FALSE(files_.contains({3, group}));
    EXPECT_EQ(code_of(split(group, {.child = 9})), ErrorCode::unsupported);
  }
}

TEST_P(OwnMachineOnDisk, KeepsItsLogUntilItHasFlushed) {
  disk_of_tally_.fails = true;
  write_much(1);
  EXPECT_EQ(replica(1, 1)->raft()->log().base().index, Index());
  EXPECT_THAT(log, testing::HasSubstr("no sync"));
  restart_all();
  EXPECT_EQ(add(1, 1, ""), "13");
}

TEST_P(OwnMachineOnDisk, TrimsWhatWasWrittenDuringASlowFlush) {
  disk_of_tally_.is_slow = true;
  write_much(1);
  const Index written = replica(1, 1)->raft()->commit();
  ASSERT_FALSE(disk_of_tally_.flushes.empty());
  for (Task& end : std::exchange(disk_of_tally_, {}).flushes)
    end();
  run_for(10s);
  EXPECT_GE(replica(1, 1)->raft()->log().base().index, written);
}

TEST_P(OwnMachineOnDisk, LeavesNoFilesIfItsHostLosesPowerAsItArrives) {
  on(1).create({5, {1, 2, 4}, "mine"}, 20s, [](const Result<void>&) {});
  ASSERT_TRUE(run_until([&] { return files_.contains({4, 5}); }));
  cut_power(4);
  ASSERT_TRUE(move(5, {4, 3}));
  start(4);
  EXPECT_TRUE(poll_until([&] { return !files_.contains({4, 5}); }));
}

TEST_P(OwnMachineOnDisk, IsToldToDeleteUntilItHasAndOnlyThenReturns) {
  ASSERT_EQ(add(3, 1, ""), "1");
  fails_to_delete_ = true;
  ASSERT_TRUE(move(1, {3, 4}));
  cut_power(3);
  start(3);
  EXPECT_EQ(code_of(move(1, {4, 3}, 15s)), ErrorCode::timed_out);
  EXPECT_EQ(replica(3, 1), nullptr);
  EXPECT_THAT(log, testing::HasSubstr("the folder is busy"));
  fails_to_delete_ = false;
  ASSERT_TRUE(move(1, {4, 3}));
  restart_all();
  EXPECT_EQ(add(3, 1, ""), "2");
  ASSERT_TRUE(remove(1));
  ASSERT_TRUE(remove(2));
  EXPECT_TRUE(poll_until([this] { return files_.empty(); }));
}

TEST_P(OwnMachineOnDisk, IsRefusedAtOnceIfItCannotStoreTheSessions) {
  struct Plain final : StateMachine, Flushable {
    Index applied() override { return {}; }
    void apply(std::span<Command> commands, Index, Completion<Replies> done) override {
      done(Replies(commands.size()));
    }
    void flush(Completion<Index> done) override { done(Index()); }
  };
  HostOptions options = server(1).options;
  options.make_machine = [](const GroupInfo&) { return std::make_unique<Plain>(); };
  EXPECT_EQ(multi::make_own_machine(options, {}).error().code, ErrorCode::invalid);
  options.sessions.reset();
  EXPECT_EQ(multi::make_own_machine(options, {}).error().code, ErrorCode::invalid);
  options.exactly_once = false;
  EXPECT_TRUE(multi::make_own_machine(options, {}));
}

TEST_P(OwnMachineOnDisk, IsBackedUpAndImported) {
  write_much(1);
  ASSERT_TRUE(back_up(2, 1));
  ASSERT_TRUE(import_on(*this, 4, {3, {2, 3, 4}, "mine"}));
  restart_all();
  EXPECT_EQ(add(2, 3, ""), "13");
}

}  // namespace
}  // namespace keel::test
