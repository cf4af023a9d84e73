// The callbacks of a Replica's commands. Plain ones take a shorter way than Asio's other tokens, and must behave alike.
#include <memory>
#include <optional>
#include <stdexcept>
#include <string>
#include <vector>

#include <boost/asio/bind_executor.hpp>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/replica.hpp"
#include "reserved_port.hpp"
#include "temporary_directory.hpp"

namespace keel::callbacks_test {

// Gets its executor from a specialized trait, and not from a member.
struct CallbackWithTrait {
  void operator()(const Result<Applied>& /*result*/) const {
    *has_run_there = loop->get_executor().running_in_this_thread();
  }
  boost::asio::io_context* loop;
  std::optional<bool>* has_run_there;
};

}  // namespace keel::callbacks_test

template <class Executor>
struct boost::asio::associated_executor<keel::callbacks_test::CallbackWithTrait, Executor> {
  using type = io_context::executor_type;
  static type get(const keel::callbacks_test::CallbackWithTrait& callback, const Executor& /*usual*/ = Executor()) {
    return callback.loop->get_executor();
  }
};

namespace keel::callbacks_test {
namespace {

using testing::ElementsAre;

constexpr CallOptions unhurried{.timeout = std::chrono::minutes(1)};
constexpr auto ignores_result = [](const Result<Applied>&) {};

static_assert(detail::PlainCallback<decltype(ignores_result), Applied>);
static_assert(detail::PlainCallback<Completion<Applied>, Applied>);
static_assert(!detail::PlainCallback<CallbackWithTrait, Applied>);
static_assert(!detail::PlainCallback<
              decltype(boost::asio::bind_executor(boost::asio::system_executor(), ignores_result)), Applied>);

class CommandCallbacks : public testing::Test {
 protected:
  void SetUp() override {
    auto opened = Replica::open({.cluster = "callbacks",
                                 .id = 1,
                                 .members = {{1, "127.0.0.1:" + std::to_string(port_.number())}},
                                 .directory = folder_.path() / "1",
                                 .log = [](const LogLine&) {},
                                 .start = Start::new_cluster},
                                machine_, loop);
    ASSERT_TRUE(opened) << opened.error().message;
    replica.emplace(std::move(*opened));
    submit("first");
    run_until(1);
    answers.clear();
  }

  void submit(const std::string& command, Task then = [] {}) {
    replica.value().submit(command, unhurried, [this, then = std::move(then)](Result<Applied> result) mutable {
      answers.push_back(result ? result->reply : std::string(to_string(result.error().code)));
      then();
    });
  }
  void run_until(std::size_t count) {
    while (answers.size() < count)
      ASSERT_EQ(loop.run_one(), 1u);
  }

 private:
  struct Echo final : SimpleMachine {
    [[nodiscard]] MachineTraits machine_traits() override { return {.keeps_whole_log = true}; }
    Reply execute(const Command& command) override { return std::string(command.text()); }
  };
  test::TemporaryDirectory folder_;
  test::ReservedPort port_;
  Echo machine_;

 protected:
  boost::asio::io_context loop;
  std::vector<std::string> answers;
  std::optional<Replica> replica;
};

TEST_F(CommandCallbacks, GoOnInOrderAfterOneHasThrown) {
  submit("a");
  submit("b", [] { throw std::runtime_error("b"); });
  submit("c");
  EXPECT_THROW(run_until(3), std::runtime_error);
  run_until(3);
  EXPECT_THAT(answers, ElementsAre("a", "b", "c"));
}

TEST_F(CommandCallbacks, GoOnAfterOneHasDestroyedTheReplica) {
  submit("a", [this] { replica.reset(); });
  submit("b");
  run_until(2);
  EXPECT_THAT(answers, ElementsAre("a", "b"));
}

TEST_F(CommandCallbacks, GetTheirOwnRepliesInLargeBatchesAndAreThenDestroyed) {
  const auto held = std::make_shared<int>();
  std::vector<std::string> commands;
  for (int round = 0; round < 2; ++round) {
    for (int i = 0; i < 600; ++i)
      submit(commands.emplace_back(std::to_string(commands.size())), [held] {});
    run_until(commands.size());
    EXPECT_EQ(held.use_count(), 1);
  }
  EXPECT_EQ(answers, commands);
}

TEST_F(CommandCallbacks, GoOnWhileOneRunsTheLoop) {
  submit("a", [this] { run_until(2); });
  submit("b");
  run_until(2);
  EXPECT_THAT(answers, ElementsAre("a", "b"));
}

TEST_F(CommandCallbacks, KeepTheirOrderAmongThoseOfOtherCalls) {
  submit("a");
  replica.value().submit_all({"b"}, unhurried, [this](const Result<Replica::Results>&) { answers.emplace_back("b"); });
  submit("c");
  run_until(3);
  EXPECT_THAT(answers, ElementsAre("a", "b", "c"));
}

TEST_F(CommandCallbacks, WaitOnceOneHasStoppedTheLoop) {
  submit("a", [this] { loop.stop(); });
  submit("b");
  loop.run();
  EXPECT_THAT(answers, ElementsAre("a"));
  loop.restart();
  run_until(2);
}

TEST_F(CommandCallbacks, GetARefusalOnlyAfterTheCallHasReturned) {
  replica.value().close();
  submit("a");
  EXPECT_TRUE(answers.empty());
  loop.restart();
  run_until(1);
  EXPECT_THAT(answers, ElementsAre("stopping"));
}

TEST_F(CommandCallbacks, RunOnTheExecutorThatATraitNames) {
  boost::asio::io_context other;
  std::optional<bool> has_run_there;
  replica.value().submit("a", unhurried, CallbackWithTrait{&other, &has_run_there});
  submit("b");
  run_until(1);
  other.run_one();
  EXPECT_EQ(has_run_there, true);
}

}  // namespace
}  // namespace keel::callbacks_test
