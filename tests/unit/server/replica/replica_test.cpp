// Whole replicas over TCP and on disk, called from the test's thread as a user would.
#include "keel/replica.hpp"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <charconv>
#include <condition_variable>
#include <fstream>
#include <list>
#include <mutex>
#include <thread>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "core/base/assert.hpp"
#include "keel/replica/recover.hpp"
#include "keel/storage/memory_log_store.hpp"
#include "reserved_port.hpp"
#include "small_files.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

constexpr CallOptions patient{.timeout = 60s};
constexpr ReadOptions patient_read{.timeout = 60s};

class Sum final : public SimpleMachine {
 public:
  [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  Reply execute(const Command& command) override {
    long long number = 0;
    const std::string_view text = command.text();
    std::from_chars(text.data(), text.data() + text.size(), number);
    times_.push_back(command.time());
    return std::to_string(sum_ += number);
  }
  [[nodiscard]] long long sum() const { return sum_; }
  [[nodiscard]] const std::vector<WallTime>& times() const { return times_; }

 private:
  long long sum_ = 0;
  std::vector<WallTime> times_;
};

// Whether any replica started an election because a leader transferred leadership to it.
class Transfers final : public Observer {
 public:
  [[nodiscard]] EventMask wants() const override { return bit_of<CampaignStarted>(); }
  void on_event(const Event& event) override {
    const auto* raft = std::get_if<RaftEvent>(&event.what);
    const auto* campaign = raft == nullptr ? nullptr : std::get_if<CampaignStarted>(raft);
    if (campaign != nullptr && campaign->for_transfer) ++count;
  }
  std::atomic<int> count = 0;
};

// A member's state machine outlives its replica, which may be started again.
struct TestMember {
  std::unique_ptr<Sum> machine;
  std::optional<Replica> replica;
};

class ReplicaTest : public testing::Test {
 protected:
  explicit ReplicaTest(std::size_t count = 3) : ports_(count), members_(count) {}

  [[nodiscard]] ReplicaOptions options(std::uint64_t id) {
    std::map<std::uint64_t, std::string> addresses;
    for (const test::ReservedPort& port : ports_)
      addresses[addresses.size() + 1] = "127.0.0.1:" + std::to_string(port.number());
    return {.cluster = "test",
            .id = id,
            .members = addresses,
            .directory = folder_.path() / std::to_string(id),
            .election_timeout = ports_.size() == 1 ? 100ms : 1000ms,  // several need patience on a busy machine
            .heartbeat_interval = 30ms,
            .observer = &transfers_,
            .tune = test::use_small_files};
  }
  void start(std::uint64_t id) {
    TestMember& started = members_[id - 1];
    started.replica.reset();
    started.machine = std::make_unique<Sum>();
    auto replica = Replica::open(options(id), *started.machine);
    ASSERT_TRUE(replica) << replica.error().message;
    started.replica.emplace(std::move(*replica));
  }
  // Afterwards every member has data, so a majority can serve without the rest.
  void found_and_close() {
    for (std::uint64_t id = 1; id <= members_.size(); ++id)
      start(id);
    for (std::uint64_t id = 1; id <= members_.size(); ++id)
      EXPECT_EQ(sum(id), 0);
    for (TestMember& member : members_)
      member.replica.reset();
  }
  Replica& replica(std::uint64_t id) { return *members_[id - 1].replica; }
  Sum& machine(std::uint64_t id) { return *members_[id - 1].machine; }
  long long sum(std::uint64_t id) {
    const auto read = replica(id).read([this, id] { return machine(id).sum(); }, patient_read).get();
    EXPECT_TRUE(read) << read.error().message;
    return read.value_or(-1);
  }

  Transfers transfers_;
  test::TemporaryDirectory folder_;
  std::vector<test::ReservedPort> ports_;
  std::vector<TestMember> members_;
};

class LoneReplica : public ReplicaTest {
 protected:
  LoneReplica() : ReplicaTest(1) {}
};

TEST_F(LoneReplica, SubmitsManyCommandsWithOneCall) {
  start(1);
  ASSERT_TRUE(replica(1).submit("0", patient).get());
  const auto results = replica(1).submit_all({"1", "20", std::string(64u << 20, '3'), "400"}, patient).get().value();
  ASSERT_EQ(results.size(), 4u);
  EXPECT_EQ(results[0].value().reply, "1");
  EXPECT_EQ(results[1].value().reply, "21");
  EXPECT_EQ(results[2].error().code, ErrorCode::too_large);
  EXPECT_EQ(results[3].value().reply, "421");
  EXPECT_TRUE(replica(1).submit_all({}, patient, boost::asio::use_future).get().value().empty());
  EXPECT_EQ(replica(1).submit_all(std::vector<std::string>(65'537, "1")).get().error().code, ErrorCode::too_large);
  EXPECT_EQ(sum(1), 421);
  replica(1).close();
  EXPECT_EQ(replica(1).submit_all({"1"}).get().error().code, ErrorCode::stopping);
}

// A sole voter that has led and stopped. It will not lead again within the test, unless it trusts its mark.
class StoppedSoleVoter : public LoneReplica {
 protected:
  void SetUp() override {
    start(1);
    for (int i = 0; i < 100'000 && (i == 0 || !is_marked()); ++i)
      ASSERT_TRUE(replica(1).submit("0", patient).get());
    members_[0].replica.reset();
    slow_.election_timeout = 10min;
  }
  [[nodiscard]] bool is_marked() const {
    const int file = ::open(mark_.c_str(), O_RDONLY | O_NOATIME | O_CLOEXEC);
    char first = 0;
    const bool is_filled = ::read(file, &first, 1) == 1 && first != 0;
    ::close(file);
    return is_filled;
  }
  RoleName role_after_start() {
    Sum machine;
    return Replica::open(slow_, machine).value().status().get().value().raft.role;
  }

  ReplicaOptions slow_ = options(1);
  const std::filesystem::path mark_ = slow_.directory / "alone";
  const std::filesystem::path copy_ = folder_.path() / "copy";
};

TEST_F(StoppedSoleVoter, ServesAtOnceAfterEachRestart) {
  for (const char* sum : {"5", "10", "15"}) {
    Sum machine;
    Replica again = Replica::open(slow_, machine).value();
    EXPECT_EQ(again.submit("5", patient).get().value().reply, sum);
    ASSERT_TRUE(again.submit("0", patient).get());  // written after the mark
  }
}

TEST_F(StoppedSoleVoter, WaitsInACopy) {
  std::filesystem::copy(slow_.directory, copy_);
  slow_.directory = copy_;
  EXPECT_EQ(role_after_start(), RoleName::follower);
  EXPECT_EQ(role_after_start(), RoleName::follower);
}

// The copy may have become a larger cluster.
TEST_F(StoppedSoleVoter, WaitsInADirectoryThatWasCopied) {
  struct statvfs volume{};
  ASSERT_EQ(::statvfs(mark_.c_str(), &volume), 0);
  if ((volume.f_flag & ST_NOATIME) != 0) GTEST_SKIP() << "this file system does not record reads";
  const auto is_read_later = [&] {  // within one tick of the kernel's clock both times are equal
    struct stat status{};
    return ::stat(mark_.c_str(), &status) == 0 && std::pair(status.st_atim.tv_sec, status.st_atim.tv_nsec) >
                                                      std::pair(status.st_mtim.tv_sec, status.st_mtim.tv_nsec);
  };
  for (int i = 0; i < 10'000 && !is_read_later(); ++i)
    std::filesystem::copy_file(mark_, copy_, std::filesystem::copy_options::overwrite_existing);
  EXPECT_EQ(role_after_start(), RoleName::follower);
  EXPECT_EQ(role_after_start(), RoleName::follower);
}

class ChangingObserver final : public Observer {
 public:
  [[nodiscard]] EventMask wants() const override { return mask; }
  void on_event(const Event& event) override { numbers.push_back(event.number); }
  EventMask mask = 0;
  std::vector<std::uint64_t> numbers;
};

TEST_F(LoneReplica, AnObserverThatWantsMoreGetsEachEventOnce) {
  ChangingObserver observer;
  ReplicaOptions changed = options(1);
  changed.observer = &observer;
  Sum machine;
  auto opened = Replica::open(changed, machine);
  ASSERT_TRUE(opened) << opened.error().message;
  ASSERT_TRUE(opened->submit("1", patient).get());
  ASSERT_TRUE(opened
                  ->read(
                      [&] {
                        observer.numbers.clear();
                        observer.mask = bit_of<CommitAdvanced>();
                        opened->update_observer();
                      },
                      patient_read)
                  .get());
  ASSERT_TRUE(opened->submit("2", patient).get());
  opened->close();
  EXPECT_GE(observer.numbers.size(), 2u) << "a commit and the end";
  EXPECT_EQ(std::ranges::adjacent_find(observer.numbers), observer.numbers.end());
}

// There is no leader yet when the first command arrives: it waits.
TEST_F(ReplicaTest, AnyMemberTakesCommandsAndReadsSeeThem) {
  for (const std::uint64_t id : {1, 2, 3})
    start(id);
  for (const std::uint64_t id : {1, 2, 3}) {
    const auto applied = replica(id).submit("10", patient).get();
    ASSERT_TRUE(applied) << applied.error().message;
    EXPECT_EQ(applied->reply, std::to_string(10 * id));
  }
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(sum(id), 30);
}

TEST_F(ReplicaTest, ACommandWaitsForAMajority) {
  found_and_close();
  start(1);
  auto waiting = replica(1).submit("5", patient);
  const auto late = replica(1).submit("7", {.timeout = 50ms}).get();
  ASSERT_FALSE(late);
  EXPECT_EQ(outcome_of(late.error().code), Outcome::not_appended);
  EXPECT_THAT(late.error().message, HasSubstr("timed out; last error: "));
  start(2);
  const auto applied = waiting.get();
  ASSERT_TRUE(applied) << applied.error().message;
  EXPECT_EQ(applied->reply, "5");
}

TEST_F(ReplicaTest, ALeaderThatClosesHandsOver) {
  for (const std::uint64_t id : {1, 2, 3})
    start(id);
  ASSERT_TRUE(replica(1).submit("1", patient).get());
  std::uint64_t leader = 0;
  while (leader == 0)
    leader = replica(1).status().get().value().raft.leader.value();
  const std::uint64_t other = leader == 1 ? 2 : 1;
  replica(leader).close();
  const auto refused = replica(leader).submit("1").get();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::stopping);
  EXPECT_GE(transfers_.count, 1);
  ASSERT_TRUE(replica(other).submit("1", patient).get());
  start(leader);
  EXPECT_EQ(sum(leader), 2);
}

TEST_F(LoneReplica, WhatWasAcknowledgedIsThereAfterARestart) {
  start(1);
  ASSERT_TRUE(replica(1).submit("40", patient).get());
  start(1);
  const auto applied = replica(1).submit("2", patient).get();
  ASSERT_TRUE(applied);
  EXPECT_EQ(applied->reply, "42");
}

TEST_F(LoneReplica, DoesNotBeginAnewBecauseItsLogStoreWasChanged) {
  start(1);
  ASSERT_TRUE(replica(1).submit("40", patient).get());
  members_[0].replica.reset();
  ReplicaOptions other = options(1);
  other.make_log = [](Executor& executor, const LogIdentity&) { return std::make_unique<MemoryLogStore>(executor); };
  Sum unused;
  const auto refused = Replica::open(other, unused);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, ErrorCode::invalid);
  start(1);
  EXPECT_EQ(sum(1), 40);
}

TEST_F(LoneReplica, StartsWithACorrectedAddressAfterItCouldNotListen) {
  Sum unused;
  ReplicaOptions mistyped = options(1);
  mistyped.members[1] = "192.0.2.1:7101";  // no address of this machine
  ASSERT_FALSE(Replica::open(mistyped, unused));
  ASSERT_NO_FATAL_FAILURE(start(1));
  EXPECT_EQ(replica(1).submit("4", patient).get().value().reply, "4");
}

TEST_F(LoneReplica, KeepsTheIdOfADirectoryWhoseLogIsInAnotherStore) {
  Sum unused;
  ReplicaOptions first = options(1);
  first.make_log = [](Executor& executor, const LogIdentity&) { return std::make_unique<MemoryLogStore>(executor); };
  ASSERT_TRUE(Replica::open(first, unused));
  ReplicaOptions moved = options(1);
  moved.members[1] = "localhost:" + std::to_string(ports_[0].number());
  moved.start = Start::existing;
  for (int attempt = 0; attempt < 2; ++attempt)
    EXPECT_EQ(Replica::open(moved, unused).error().code, ErrorCode::wrong_cluster);

  // A log in memory leaves no data, so a replica that may found takes the new list for a correction.
  moved.start = Start::join_or_found;
  EXPECT_TRUE(Replica::open(moved, unused));
}

TEST_F(LoneReplica, CallbacksAndTokensAnswerToo) {
  start(1);
  std::promise<std::string> called;
  replica(1).submit("1", patient, [&](Result<Applied> result) { called.set_value(result ? result->reply : "error"); });
  EXPECT_EQ(called.get_future().get(), "1");

  boost::asio::io_context loop;
  std::vector<std::string> answers;
  const auto talk = [&]() -> boost::asio::awaitable<void> {
    const Result<Applied> applied = co_await replica(1).submit("2", patient, boost::asio::use_awaitable);
    answers.push_back(applied ? applied->reply : "error");
    const Result<long long> read =
        co_await replica(1).read([this] { return machine(1).sum(); }, patient_read, boost::asio::use_awaitable);
    answers.push_back(std::to_string(read.value_or(-1)));
  };
  boost::asio::co_spawn(loop, talk(), boost::asio::use_future);
  loop.run();
  EXPECT_THAT(answers, testing::ElementsAre("3", "3"));
}

TEST_F(LoneReplica, AReadLearnsTheLogsTime) {
  start(1);
  ASSERT_TRUE(replica(1).submit("1", patient).get());
  const auto read =
      replica(1)
          .read([this](const ReadPoint& point) { return std::pair(point.time, machine(1).times().back()); },
                patient_read)
          .get();
  ASSERT_TRUE(read);
  EXPECT_EQ(read->first, read->second);
  EXPECT_GT(read->first, WallTime{});
}

TEST_F(LoneReplica, AQueryThatThrowsIsAnError) {
  start(1);
  const auto read = replica(1).read([]() -> int { throw std::runtime_error("no such row"); }, patient_read).get();
  ASSERT_FALSE(read);
  EXPECT_EQ(read.error().code, ErrorCode::failed);
  EXPECT_THAT(read.error().message, HasSubstr("no such row"));
}

TEST_F(LoneReplica, RunsOnAGivenLoop) {
  boost::asio::io_context loop;
  Sum machine;
  std::string answer;
  {
    auto replica = Replica::open(options(1), machine, loop);
    ASSERT_TRUE(replica) << replica.error().message;
    replica->submit("3", patient, [&](Result<Applied> result) {
      answer = result ? result->reply : result.error().message;
      replica->close([&](const Result<void>&) { loop.stop(); });
    });
    loop.run();
  }
  EXPECT_EQ(answer, "3");
  Sum next;
  auto again = Replica::open(options(1), next, loop);  // the directory is free again
  EXPECT_TRUE(again) << again.error().message;
}

// On the replica's own thread, which cannot wait for itself.
TEST_F(LoneReplica, MayBeDestroyedByItsOwnCallback) {
  Sum machine;
  auto opened = Replica::open(options(1), machine);
  ASSERT_TRUE(opened) << opened.error().message;
  auto replica = std::make_unique<Replica>(std::move(*opened));
  std::promise<void> gone;
  Replica& used = *replica;
  used.submit("1", patient, [&](const Result<Applied>&) {
    replica.reset();
    gone.set_value();
  });
  gone.get_future().wait();
}

TEST_F(LoneReplica, CallsOfManyThreadsAreAllAnswered) {
  start(1);
  constexpr int each = 200;
  std::list<std::jthread> threads;
  std::atomic<int> answered = 0;
  for (int thread = 0; thread < 4; ++thread) {
    threads.emplace_back([&] {
      for (int i = 0; i < each; ++i)
        answered += replica(1).submit("1", patient).get() ? 1 : 0;
    });
  }
  threads.clear();
  EXPECT_EQ(answered, 4 * each);
  EXPECT_EQ(sum(1), 4 * each);
}

TEST_F(LoneReplica, TooManyBytesAreRefusedByName) {
  start(1);
  std::vector<std::future<Result<Applied>>> answers;
  std::promise<void> release;
  replica(1).post([hold = release.get_future()]() mutable { hold.wait(); });  // no call completes meanwhile
  const std::string large(7u << 20, '1');
  for (int i = 0; i < 20; ++i)
    answers.push_back(replica(1).submit(large, patient));
  release.set_value();
  int refused = 0;
  for (auto& answer : answers) {
    const auto result = answer.get();
    if (result) continue;
    EXPECT_EQ(result.error().code, ErrorCode::overloaded) << result.error().message;
    ++refused;
  }
  EXPECT_EQ(refused, 2);  // 18 × 7 MiB fit into 128 MiB
}

TEST_F(LoneReplica, AProducerThatIsTooFastIsToldWhenToGoOn) {
  start(1);
  ASSERT_TRUE(replica(1).wait_for_room().get()) << "nothing is pending";
  std::promise<void> release;
  replica(1).post([hold = release.get_future()]() mutable { hold.wait(); });
  const std::string large(7u << 20, '1');
  std::atomic<int> pending = 0;
  for (int i = 0; i < 18; ++i) {
    ++pending;
    replica(1).submit(large, patient, [&](const Result<Applied>&) { --pending; });
  }
  std::promise<int> left;
  replica(1).wait_for_room([&](const Result<void>& room) { left.set_value(room ? pending.load() : -1); });
  release.set_value();
  const int at_that_time = left.get_future().get();
  EXPECT_GE(at_that_time, 0);
  EXPECT_LE(at_that_time, 9) << "at most half of 128 MiB";
  auto next = replica(1).submit(large, patient);
  EXPECT_TRUE(next.get());
  replica(1).close();
  EXPECT_EQ(replica(1).wait_for_room().get().error().code, ErrorCode::stopping);
}

TEST_F(LoneReplica, BadOptionsAreNamed) {
  Sum machine;
  const auto error_of = [&](const ReplicaOptions& options) {
    const auto replica = Replica::open(options, machine);
    return replica ? std::string("none") : replica.error().message;
  };
  ReplicaOptions other = options(1);
  other.id = 2;
  EXPECT_THAT(error_of(other), HasSubstr("id 2 is not among the members"));
  other = options(1);
  other.members[1] = "nowhere";
  EXPECT_THAT(error_of(other), HasSubstr("nowhere"));

  start(1);
  EXPECT_THAT(error_of(options(1)), HasSubstr((folder_.path() / "1").string()));  // locked
}

TEST_F(LoneReplica, BeginsANewClusterWithWhatOneMemberHas) {
  start(1);
  ASSERT_TRUE(replica(1).submit("40", patient).get());
  ASSERT_TRUE(replica(1).submit("2", patient).get());
  const std::vector<WallTime> times = machine(1).times();
  EXPECT_EQ(Survivor::open(options(1).directory).error().code, ErrorCode::locked);
  replica(1).close();
  const auto survivor = Survivor::open(options(1).directory);
  ASSERT_TRUE(survivor) << survivor.error().message;
  ReplicaOptions recovered = options(1);
  recovered.directory = folder_.path() / "recovered";
  EXPECT_THAT(recover_replica(recovered, *survivor).error().message, HasSubstr("give the new cluster another name"));
  recovered.cluster = "again";
  recovered.members[2] = "127.0.0.1:1";
  EXPECT_THAT(recover_replica(recovered, *survivor).error().message, HasSubstr("name only this replica in `members`"));
  recovered.members.erase(2);
  const auto made = recover_replica(recovered, *survivor);
  ASSERT_TRUE(made) << made.error().message;

  Sum machine;
  auto opened = Replica::open(recovered, machine);
  ASSERT_TRUE(opened) << opened.error().message;
  EXPECT_EQ(opened->submit("1", patient).get().value().reply, "43");
  opened->close();
  ASSERT_EQ(machine.times().size(), 3u);
  EXPECT_TRUE(std::ranges::equal(times, std::span(machine.times()).first(2))) << "the log's time is the same";
}

class GrowingReplicas : public ReplicaTest {
 protected:
  GrowingReplicas() : ReplicaTest(3) {}
  ~GrowingReplicas() override {
    for (TestMember& member : members_)
      member.replica.reset();  // until then they use the log
  }
  // The first replica founds the cluster alone; the others join it through the admin port of another.
  void add(std::uint64_t id, const std::vector<std::string>& through) {
    TestMember& added = members_[id - 1];
    added.replica.reset();
    added.machine = std::make_unique<Sum>();
    ReplicaOptions joining = options(id);
    joining.members = {{id, joining.members.at(id)}};
    joining.admin.listen = "127.0.0.1:0";
    joining.join_through = through;
    if (!through.empty()) joining.cluster.clear();
    joining.log = [this](const LogLine& line) {
      const std::scoped_lock lock(mutex_);
      log_ += std::string(line.text) + "\n";
      changed_.notify_all();
    };
    auto replica = Replica::open(joining, *added.machine);
    ASSERT_TRUE(replica) << replica.error().message;
    added.replica.emplace(std::move(*replica));
  }
  testing::AssertionResult await_line(const std::string& words) {
    std::unique_lock lock(mutex_);
    if (changed_.wait_for(lock, 60s, [&] { return log_.find(words) != log_.npos; })) return testing::AssertionSuccess();
    return testing::AssertionFailure() << "no '" << words << "' in: " << log_;
  }
  // Replicas write it on their own threads.
  std::mutex mutex_;
  std::condition_variable changed_;
  std::string log_;
};

TEST_F(GrowingReplicas, OneServerBecomesThreeAndTheFirstOneLeaves) {
  add(1, {});
  ASSERT_TRUE(replica(1).submit("40", patient).get());
  add(2, {"127.0.0.1:1", replica(1).admin_address()});
  ASSERT_TRUE(await_line("node 2 has joined"));
  add(3, {replica(2).admin_address()});
  ASSERT_TRUE(await_line("node 3 has joined"));
  EXPECT_EQ(sum(3), 40);
  const auto left = replica(2).change_members({{.id = NodeId(1), .role = MemberRole::none}}).get();
  ASSERT_TRUE(left) << left.error().message;
  replica(1).close();
  ASSERT_TRUE(replica(3).submit("2", patient).get());
  add(2, {"127.0.0.1:1"});  // a restart: it asks nobody, because the log knows the members
  EXPECT_EQ(sum(2), 42);
}

// Use from the wrong thread, which would silently corrupt a Node, is caught at the call.
TEST_F(LoneReplica, ANodeNoticesACallFromAnotherThread) {
  start(1);
  ASSERT_TRUE(replica(1).submit("1", patient).get());
  try {
    (void)replica(1).node().status();
    FAIL() << "not noticed";
  } catch (const InvariantBroken& broken) {
    EXPECT_THAT(broken.what(), HasSubstr("from a thread that does not run its executor"));
  }
  std::promise<NodeState> state;
  replica(1).post([&] { state.set_value(replica(1).node().status().state); });
  EXPECT_EQ(state.get_future().get(), NodeState::running);
}

TEST_F(ReplicaTest, ConnectionsFollowTheSharedElectionTimeout) {
  found_and_close();
  start(1), start(2);
  const ChangeOptions change{.cluster = {.settings = ClusterSettings{.election_timeout = 1234ms}}};
  ASSERT_TRUE(replica(1).submit("1", patient).get());
  ASSERT_TRUE(replica(1).change_members({}, change).get());
  Duration announced{};
  ReplicaOptions third = options(3);
  third.tune = [&](ReplicaSettings& settings) {
    test::use_small_files(settings);
    settings.tcp.on_hello = [&](const wire::Hello& hello) { announced = hello.silence_timeout; };
  };
  Sum machine;
  auto opened = Replica::open(third, machine);
  EXPECT_EQ(opened.value().read([&] { return announced; }, patient_read).get().value(), 1234ms);
}

}  // namespace
}  // namespace keel
