// Commands with a session, submitted to whole replicas over TCP and on disk.
#include <atomic>
#include <charconv>
#include <deque>
#include <optional>
#include <thread>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/use_awaitable.hpp>
#include <boost/asio/use_future.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/replica.hpp"
#include "reserved_port.hpp"
#include "small_files.hpp"
#include "snapshot_bytes.hpp"
#include "temporary_directory.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

constexpr CallOptions long_enough{.timeout = 60s};

class SavedSum final : public SimpleMachine {
 public:
  Reply execute(const Command& command) override { return std::to_string(sum_ += number_in(command.text())); }
  std::optional<std::string> save() const override { return std::to_string(sum_); }
  bool load(std::string_view state) override {
    sum_ = number_in(state);
    return true;
  }

 private:
  static long long number_in(std::string_view text) {
    long long number = 0;
    std::from_chars(text.data(), text.data() + text.size(), number);
    return number;
  }
  long long sum_ = 0;
};

// Loses everything that arrives while `deaf`.
class Ear final : public Transport, private TransportReceiver {
 public:
  Transport& wrap(Transport& inner) {
    inner_ = &inner;
    return *this;
  }
  std::atomic<bool> deaf = false;

 private:
  void attach(GroupId group, TransportReceiver& receiver) override {
    receiver_ = &receiver;
    inner_->attach(group, *this);
  }
  void detach(GroupId group) override { inner_->detach(group); }
  void send(PeerMessage message) override { inner_->send(std::move(message)); }
  void flush() override { inner_->flush(); }
  void members(GroupId group, std::span<const Member> members) override { inner_->members(group, members); }
  void on_message(PeerMessage message) override {
    if (!deaf) receiver_->on_message(std::move(message));
  }
  void on_unreachable(NodeId peer) override { receiver_->on_unreachable(peer); }

  Transport* inner_ = nullptr;
  TransportReceiver* receiver_ = nullptr;
};

struct SessionMember {
  SavedSum sum;
  Ear ear;
  std::optional<Replica> replica;
};

class SessionTest : public testing::Test {
 protected:
  explicit SessionTest(std::size_t count = 1) : ports_(count), members_(count) {
    for (std::size_t i = 0; i < count; ++i) {
      auto opened = Replica::open(options(i), members_[i].sum);
      if (!opened) throw std::runtime_error(opened.error().message);
      members_[i].replica.emplace(std::move(*opened));
    }
  }
  [[nodiscard]] ReplicaOptions options(std::size_t i) {
    ReplicaOptions all = usual_options(i);
    all.sessions = {.sessions = 2};
    return all;
  }
  [[nodiscard]] ReplicaOptions usual_options(std::size_t i) {
    std::map<std::uint64_t, std::string> addresses;
    for (const test::ReservedPort& port : ports_)
      addresses[addresses.size() + 1] = "127.0.0.1:" + std::to_string(port.number());
    return {.cluster = "test",
            .id = i + 1,
            .members = addresses,
            .directory = folder_.path() / std::to_string(i + 1),
            .election_timeout = ports_.size() == 1 ? 100ms : 1000ms,
            .heartbeat_interval = 30ms,
            .tune =
                [this, i](ReplicaSettings& settings) {
                  test::use_small_files(settings);
                  settings.wrap = [this, i](Transport& tcp) -> Transport& { return members_[i].ear.wrap(tcp); };
                },
            .exactly_once = false};
  }
  Replica& replica(std::size_t id = 1) { return *members_[id - 1].replica; }
  Replica::Session open(std::size_t id = 1) { return replica(id).open_session(long_enough).get().value(); }
  Replica::Session open_in_log(std::size_t id = 1) {
    Replica::Session session = open(id);
    EXPECT_TRUE(session.submit("0", long_enough).get());
    return session;
  }
  static std::string reply_in(const Result<Applied>& result) { return result ? result->reply : result.error().message; }
  std::size_t snapshot_size() {
    EXPECT_TRUE(replica().take_snapshot(long_enough).get());
    return replica().read([this] { return replica().node().snapshots().back().bytes; }, {.timeout = 60s}).get().value();
  }

  test::TemporaryDirectory folder_;
  std::vector<test::ReservedPort> ports_;
  std::deque<SessionMember> members_;
};

TEST_F(SessionTest, CopiesOfASessionMayBeUsedByManyThreads) {
  {
    const Replica::Session opened = open();
    std::vector<std::jthread> threads;
    for (int i = 0; i < 4; ++i) {
      threads.emplace_back([session = opened]() mutable {
        std::vector<std::future<Result<Applied>>> answers;
        for (int k = 0; k < 100; ++k)
          answers.push_back(session.submit("1", long_enough));
        for (auto& answer : answers)
          ASSERT_TRUE(answer.get());
      });
    }
  }
  EXPECT_EQ(reply_in(replica().submit("0", long_enough).get()), "400");
}

TEST_F(SessionTest, CallbacksAndTokensAnswerToo) {
  boost::asio::io_context loop;
  std::vector<std::string> answers;
  const auto talk = [&]() -> boost::asio::awaitable<void> {
    Result<Replica::Session> session = co_await replica().open_session(long_enough, boost::asio::use_awaitable);
    const Result<Applied> applied = co_await session->submit("2", long_enough, boost::asio::use_awaitable);
    answers.push_back(reply_in(applied));
  };
  boost::asio::co_spawn(loop, talk(), boost::asio::use_future);
  loop.run();
  EXPECT_THAT(answers, testing::ElementsAre("2"));

  std::promise<std::string> called;
  open().submit("1", long_enough, [&](const Result<Applied>& result) { called.set_value(reply_in(result)); });
  EXPECT_EQ(called.get_future().get(), "3");
}

TEST_F(SessionTest, IsClosedWhenItsHandleIsDestroyed) {
  open_in_log();  // the snapshot has a table only after the first session
  ASSERT_TRUE(replica().submit("0", long_enough).get());
  const std::size_t empty = snapshot_size();
  {
    const Replica::Session session = open_in_log();
    EXPECT_GT(snapshot_size(), empty);
  }
  ASSERT_TRUE(replica().submit("0", long_enough).get());  // in the log after the end of the session
  EXPECT_EQ(snapshot_size(), empty);
}

TEST_F(SessionTest, MayBeDestroyedAfterItsReplica) {
  std::optional<Replica::Session> session = open();
  members_[0].replica.reset();
  session.reset();
}

TEST_F(SessionTest, NeedsAMachineThatCanKeepItsTable) {
  struct OnDisk final : SimpleMachine {
    Reply execute(const Command& /*command*/) override { return {}; }
    [[nodiscard]] bool state_is_in_memory() const override { return false; }
    MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
  } on_disk;
  members_[0].replica.reset();
  Replica plain = Replica::open(usual_options(0), on_disk).value();
  EXPECT_EQ(plain.open_session(long_enough).get().error().code, ErrorCode::unsupported);
}

class ThreeReplicas : public SessionTest {
 protected:
  ThreeReplicas() : SessionTest(3) {}
  void take_snapshot(std::size_t id) {
    auto [done, future] = make_future<Index>();
    replica(id).post(
        [this, id, done = std::move(done)]() mutable { replica(id).node().take_snapshot(std::move(done)); });
    ASSERT_TRUE(future.get());
  }
};

// A follower forwards commands and then hears nothing, until the log has been compacted: the commands are in the snapshot
// that it gets, and no entry tells what became of them.
TEST_F(ThreeReplicas, ACommandWithAnUnknownOutcomeIsRepeated) {
  std::size_t leader = 0;
  while (leader == 0)
    leader = replica(1).status().get().value().raft.leader.value();
  const std::size_t follower = leader == 1 ? 2 : 1;
  Replica::Session dropped_session = open_in_log(follower);
  Replica::Session session = open_in_log(follower);

  members_[follower - 1].ear.deaf = true;
  auto without = replica(follower).submit("100", long_enough);
  auto dropped = dropped_session.submit("10", long_enough);
  auto known = session.submit("5", long_enough);
  while (reply_in(replica(leader).submit("0", long_enough).get()) != "115") {
  }
  const Replica::Session third = open_in_log(leader);  // there may be two
  for (int i = 0; i < 3; ++i) {
    ASSERT_TRUE(replica(leader).submit("1", long_enough).get());
    take_snapshot(leader);
  }
  members_[follower - 1].ear.deaf = false;

  EXPECT_EQ(reply_in(known.get()), "115");
  for (auto* unknown : {&without, &dropped}) {
    const auto result = unknown->get();
    ASSERT_FALSE(result);
    EXPECT_EQ(outcome_of(result.error().code), Outcome::unknown) << result.error().message;
  }
  EXPECT_EQ(reply_in(replica(leader).submit("0", long_enough).get()), "118");
}

}  // namespace
}  // namespace keel
