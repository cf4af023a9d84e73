// ThreadedMachine and Replica::while_leading with real threads.
#include <set>
#include <thread>

#include <boost/asio/executor_work_guard.hpp>

#include "keel/host.hpp"
#include "keel/replica/recover.hpp"
#include "keel/replica/restore.hpp"
#include "real_replica.hpp"

namespace keel::test {
namespace {

class OwnThread : public RealReplica {
 protected:
  OwnThread() {
    scroll_.on_call = [this](const std::string& call) {
      threads_.insert(std::this_thread::get_id());
      if (call == "slow") begun_.raise(), released_.wait();
    };
  }
  std::set<std::thread::id> threads_;
  Signal begun_;
  Signal released_;
  ThreadedMachine machine_{scroll_};
};

TEST_F(OwnThread, CommitsGoOnWhileACommandBlocks) {
  Replica replica = open(machine_);
  (void)replica.submit("slow", patient);
  begun_.wait();
  const Index before = replica.status().get()->raft.commit;
  auto next = replica.submit("!", patient);
  while (replica.status().get()->raft.commit == before)
    std::this_thread::yield();
  auto read = replica.read([&] { return scroll_.text; }, {.timeout = 1min});
  EXPECT_FALSE(replica.read([] {}, {.level = ReadLevel::local, .timeout = 5ms}).get());
  released_.raise();
  EXPECT_EQ(next.get().value().reply, "slow!");
  EXPECT_EQ(read.get(), "slow!");
}

TEST_F(OwnThread, SnapshotsRestoresDigestsAndQueriesUseIt) {
  const Scroll unused = scroll_;
  for (const char* expected : {"a", "aa"}) {
    scroll_ = unused;
    Replica replica = open(machine_);
    EXPECT_EQ(replica.submit("a", patient).get().value().reply, expected);
    EXPECT_TRUE(replica.backup(folder_.path() / expected).get());
    EXPECT_TRUE(replica.verify().get());
    EXPECT_TRUE(replica.read([&] { scroll_.on_call("query"); }, {.timeout = 1min}).get());
    auto [done, loop] = make_future<std::thread::id>();
    replica.post([done = std::move(done)]() mutable { done(std::this_thread::get_id()); });
    const std::thread::id loops_thread = loop.get().value();
    replica.close();
    EXPECT_THAT(threads_, testing::ElementsAre(testing::Ne(loops_thread)));
  }
}

TEST_F(OwnThread, TheLoopRunsWhileCloseWaitsForACommand) {
  Replica replica = open(machine_);
  (void)replica.submit("slow", patient);
  begun_.wait();
  auto [done, closed] = make_future<void>();
  replica.close(std::move(done));
  EXPECT_TRUE(replica.status().get());
  released_.raise();
  EXPECT_TRUE(closed.get());
  EXPECT_EQ(scroll_.text, "slow");
}

TEST_F(OwnThread, ANodeThatStopsAtOnceFinishesTheCommandAndAnswersQueries) {
  Replica replica = open(machine_);
  (void)replica.submit("slow", patient);
  begun_.wait();
  auto read = replica.read([] {}, {.level = ReadLevel::local, .timeout = 1min});
  std::string at_stop;
  Signal stopped;
  replica.post([&] {
    released_.raise();
    replica.close();
    at_stop = scroll_.text;
    stopped.raise();
  });
  stopped.wait();
  EXPECT_EQ(at_stop, "slow");
  read.wait();
  replica.close();
}

TEST_F(OwnThread, AQueryMayCloseTheReplica) {
  Replica replica = open(machine_);
  EXPECT_TRUE(replica.read([&] { replica.close(); }, {.timeout = 1min}).get());
  EXPECT_EQ(replica.submit("a", patient).get().error().code, ErrorCode::stopping);
}

TEST_F(OwnThread, ACommandMayCloseItsHost) {
  struct Parts {
    Scroll scroll;
    ThreadedMachine threaded{scroll};
  };
  struct OnThread final : Parts, ForwardingMachine {
    OnThread() : ForwardingMachine(threaded) {}
  };
  std::optional<Host> host;
  Signal returned;
  HostOptions options{.cluster = "shop", .id = 1, .hosts = options_.members, .directory = options_.directory};
  options.start = Start::new_cluster;
  options.election_timeout = options_.election_timeout;
  options.heartbeat_interval = options_.heartbeat_interval;
  options.log_levels = LogLevel::off;
  options.segment_bytes = 1u << 20;
  options.make_machine = [&](const GroupInfo&) {
    auto machine = std::make_unique<OnThread>();
    machine->scroll.on_call = [&](const std::string& call) {
      if (call == "close") host->close(), returned.raise();
    };
    return machine;
  };
  host.emplace(Host::open(options).value());
  ASSERT_TRUE(host->create_group({.id = 1, .voters = {1}}, patient).get());
  (void)host->group(1).value().submit("close", patient);
  returned.wait();
  host->close();
}

// A search among all of them for each one would take five billion steps.
TEST_F(OwnThread, AHundredThousandConsumersCloseQuickly) {
  Replica replica = open(machine_);
  std::vector<Consumer> consumers;
  consumers.reserve(100'000);
  while (consumers.size() < consumers.capacity())
    consumers.push_back(replica.follow(Index(1)));
  consumers.clear();
  EXPECT_TRUE(replica.submit("a", patient).get());
}

TEST_F(OwnThread, AnAsynchronousMachineUsesItsTimersAndMayThrowThere) {
  options_.exactly_once = false;
  struct Later final : StateMachine {
    [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
    Index applied() override { return {}; }
    void apply(std::span<Command> commands, Index, Completion<Replies> done) override {
      executor->cancel(executor->at(executor->now(), [] { ADD_FAILURE() << "a cancelled timer ran"; }));
      executor->at(executor->now() + 1ms, [commands, done = std::move(done)]() mutable {
        if (commands[0].text() == "bad") throw std::runtime_error("bad luck");
        done(Replies(commands.size(), "late"));
      });
    }
    Executor* executor = nullptr;
  } later;
  ThreadedMachine machine(later);
  later.executor = &machine.executor();
  Replica replica = open(machine);
  EXPECT_EQ(replica.submit("good", patient).get().value().reply, "late");
  EXPECT_FALSE(replica.submit("bad", patient).get());
  EXPECT_THAT(replica.status().get()->failure.value().message, testing::HasSubstr("bad luck"));
}

// Works in tasks that it posts itself.
struct PostingMachine final : StateMachine {
  Index applied() override { return {}; }
  void apply(std::span<Command> commands, Index, Completion<Replies> done) override {
    if (!commands.empty() && commands[0].text() == "bad") executor->post([] { throw std::runtime_error("bad luck"); });
    const bool is_bad = !commands.empty() && commands[0].text() == "bad";
    executor->post([this, is_bad, size = commands.size(), done = std::move(done)]() mutable {
      if (is_bad) has_stored_bad_batch = true;
      done(Replies(size, "done"));
    });
  }
  // A task throws during each read of a snapshot. It may be the task that should answer the read.
  Result<std::unique_ptr<SnapshotSource>> snapshot() override {
    struct Source final : SnapshotSource {
      explicit Source(const PostingMachine& owner) : machine(owner) {}
      void read(std::size_t, Completion<std::vector<std::byte>> done) override {
        machine.executor->post([] { throw std::runtime_error("bad luck"); });
        if (machine.answers_reads) done(std::vector<std::byte>());
      }
      const PostingMachine& machine;
    };
    return std::make_unique<Source>(*this);
  }
  [[nodiscard]] bool frees_space(ByteView) const override { return true; }
  Executor* executor = nullptr;
  bool answers_reads = true;
  bool has_stored_bad_batch = false;
};

class OwnTasks : public OwnThread {
 protected:
  OwnTasks() {
    posting_.executor = &threaded_.executor();
    options_.exactly_once = false;
  }

  PostingMachine posting_;
  ThreadedMachine threaded_{posting_};
};

TEST_F(OwnTasks, AnExceptionFailsTheBatchAndStopsTheNextTask) {
  Replica replica = open(threaded_);
  EXPECT_EQ(replica.submit("good", patient).get().value().reply, "done");
  EXPECT_FALSE(replica.submit("bad", patient).get());
  EXPECT_THAT(replica.status().get()->failure.value().message, testing::HasSubstr("bad luck"));
  EXPECT_FALSE(posting_.has_stored_bad_batch);
}

TEST_F(OwnTasks, AnExceptionFailsTheSnapshotThatIsBeingRead) {
  const PostingMachine unused = posting_;
  for (const bool answers_reads : {true, false}) {
    posting_ = unused;
    posting_.answers_reads = answers_reads;
    Replica replica = open(threaded_);
    ASSERT_TRUE(replica.submit("good", patient).get());
    auto [done, saved] = make_future<Index>();
    replica.post([&] { replica.node().take_snapshot(std::move(done)); });
    const Result<Index> result = saved.get();
    ASSERT_FALSE(result);
    EXPECT_THAT(result.error().message, testing::HasSubstr("bad luck"));
  }
}

TEST_F(OwnTasks, NobodyAsksWhetherACommandFreesSpaceMeanwhile) {
  Replica replica = open(threaded_);
  ASSERT_TRUE(replica.submit("good", patient).get());
  Signal has_begun;
  Signal may_end;
  threaded_.executor().post([&] { has_begun.raise(), may_end.wait(); });
  has_begun.wait();
  std::promise<bool> answer;
  replica.post([&] { answer.set_value(threaded_.frees_space({})); });
  EXPECT_FALSE(answer.get_future().get());
  may_end.raise();
  EXPECT_TRUE(replica.submit("good", patient).get());
}

void wait_for_stop(const std::stop_token& stop) {
  Signal stopped;
  const std::stop_callback callback(stop, [&] { stopped.raise(); });
  stopped.wait();
}

using WhileLeading = RealReplica;

TEST_F(WhileLeading, TheTaskMayCallTheReplicaAndItsHandleWaitsForIt) {
  Replica replica = open(scroll_);
  Signal submitted;
  bool returned = false;
  const auto captured = std::make_shared<int>();
  {
    const LeaderTask job = replica.while_leading([&, captured](const std::stop_token& stop, const Leadership&) {
      EXPECT_TRUE(replica.submit("a", patient).get());
      submitted.raise();
      wait_for_stop(stop);
      returned = true;
    });
    submitted.wait();
  }
  EXPECT_TRUE(returned);
  EXPECT_EQ(captured.use_count(), 1);
}

TEST_F(WhileLeading, TheReplicaWaitsForATaskThatStillCallsIt) {
  Signal begun;
  bool returned = false;
  {
    Replica replica = open(scroll_);
    replica
        .while_leading([&](const std::stop_token& stop, const Leadership&) {
          begun.raise();
          wait_for_stop(stop);
          EXPECT_FALSE(replica.submit("a", patient).get());
          returned = true;
        })
        .detach();
    begun.wait();
  }
  EXPECT_TRUE(returned);
}

TEST_F(WhileLeading, TheTaskMayDestroyTheReplica) {
  std::optional<Replica> replica = open(scroll_);
  Signal registered;
  Signal destroyed;
  const LeaderTask job = replica->while_leading([&](const std::stop_token& stop, const Leadership&) {
    registered.wait();
    replica.reset();
    EXPECT_TRUE(stop.stop_requested());
    destroyed.raise();
  });
  registered.raise();
  destroyed.wait();
}

TEST_F(WhileLeading, TheLoopDoesNotWaitForATask) {
  Replica replica = open(scroll_);
  Signal begun;
  Signal released;
  LeaderTask job = replica.while_leading([&](const std::stop_token& stop, const Leadership&) {
    begun.raise();
    released.wait();
    EXPECT_TRUE(stop.stop_requested());
  });
  begun.wait();
  replica.post([&] { job = {}; });
  EXPECT_TRUE(replica.submit("a", patient).get());
  released.raise();
  replica.close();
}

TEST_F(WhileLeading, ACallOfATaskEndsIfNobodyRunsTheLoopAnyMore) {
  boost::asio::io_context loop;
  const auto busy = boost::asio::make_work_guard(loop);
  bool returned = false;
  Signal halted;
  {
    Replica replica = Replica::open(options_, scroll_, loop).value();
    const LeaderTask job = replica.while_leading([&](const std::stop_token&, const Leadership&) {
      loop.stop();
      halted.wait();
      EXPECT_FALSE(replica.submit("a", patient).get());
      returned = true;
    });
    loop.run();
    halted.raise();
  }
  EXPECT_TRUE(returned);
}

TEST_F(WhileLeading, TokensRiseOverARestoreAndARecovery) {
  const auto backup = folder_.path() / "backup";
  const auto first_token = [&] {
    scroll_ = Scroll();
    ThreadedMachine machine(scroll_);
    Replica replica = open(machine);
    std::promise<std::uint64_t> token;
    auto given = token.get_future();
    const LeaderTask job =
        replica.while_leading([&](const std::stop_token&, const Leadership& lead) { token.set_value(lead.token); });
    EXPECT_TRUE(replica.submit("a", patient).get());
    EXPECT_TRUE(exists(backup) || replica.backup(backup).get());
    return given.get();
  };
  const std::uint64_t original = first_token();

  options_.cluster = "restored";
  const auto restored_directory = options_.directory = folder_.path() / "restored";
  ASSERT_TRUE(restore_replica(options_, SnapshotFile::open(backup).value()));
  const std::uint64_t restored = first_token();
  EXPECT_GT(restored, original);

  options_.cluster = "recovered";
  options_.directory = folder_.path() / "recovered";
  ASSERT_TRUE(recover_replica(options_, Survivor::open(restored_directory).value()));
  EXPECT_GT(first_token(), restored);
  EXPECT_EQ(scroll_.text, "aaa");
}

TEST_F(WhileLeading, AnExceptionIsLogged) {
  Signal logged;
  options_.log_levels = LogLevel::error;
  options_.log = [&](const LogLine& line) {
    if (line.text.contains("no route")) logged.raise();
  };
  Replica replica = open(scroll_);
  const LeaderTask job =
      replica.while_leading([](const std::stop_token&, const Leadership&) { throw std::runtime_error("no route"); });
  logged.wait();
  EXPECT_TRUE(replica.submit("a", patient).get());
}

}  // namespace
}  // namespace keel::test
