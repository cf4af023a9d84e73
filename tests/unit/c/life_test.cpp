// Threads, exceptions, and the ends of handles.
#include <atomic>

#include "sole_replica.hpp"

namespace keel17::test {
namespace {

INSTANTIATE_TEST_SUITE_P(OwnThreads, CThreads, ::testing::Bool());

TEST_P(CThreads, ABlockingCallInACallbackIsRefused) {
  std::optional<Replica> replica;
  const auto codes = [&] {
    return std::vector{code_of(replica->submit("x")), code_of(replica->status()), code_of(replica->close()),
                       code_of(replica->read([] { return ""; })), code_of(Replica::open(options, machine))};
  };
  const auto refused = ::testing::Each(KEEL_INVALID);
  machine.execute = [&](const Command&) {
    EXPECT_THAT(codes(), refused);
    return "executed";
  };
  replica = open();
  auto [done, answer] = promised<Answer>();
  replica->submit("first", patient, [&, done = done](Result<Answer>) {
    EXPECT_THAT(codes(), refused);
    replica->submit("second", patient, done);
  });
  EXPECT_EQ(answer.get()->reply, "executed");
  const auto query = [&] {
    EXPECT_THAT(codes(), refused);
    return "asked";
  };
  EXPECT_EQ(replica->read(query, patient)->reply, "asked");
}

TEST_P(CThreads, ExceptionsStayInTheirCallbacks) {
  options.log = [](int, std::string_view, std::string_view) { throw 1; };
  machine.execute = [](const Command& command) {
    return command.text() == "bad" ? throw std::runtime_error("no!") : "ok";
  };
  Replica replica = open();
  replica.submit("a", patient, [](Result<Answer>) { throw std::runtime_error("on purpose"); });
  const auto read = replica.read([]() -> std::string { throw std::runtime_error("no answer"); }, patient);
  ASSERT_EQ(code_of(read), KEEL_FAILED);
  EXPECT_THAT(read.error().message, ::testing::HasSubstr("no answer"));
  EXPECT_EQ(replica.submit("b", patient)->reply, "ok");

  const auto broken = replica.submit("bad", patient);
  ASSERT_EQ(code_of(broken), KEEL_FAILED);
  EXPECT_EQ(broken.error().outcome, KEEL_OUTCOME_UNKNOWN);
  EXPECT_THROW((void)broken.value(), Exception);
  const Status status = replica.status().value();
  ASSERT_NE(status->failure, nullptr);
  EXPECT_THAT(status->failure->message, ::testing::HasSubstr("no!"));
}

TEST_P(CThreads, ClosingAnswersEveryCallOnceWhileOthersCall) {
  Replica replica = open();
  std::atomic<int> begun = 0;
  std::atomic<int> answered = 0;
  std::atomic<bool> is_closed = false;
  std::jthread caller([&] {
    while (!is_closed) {
      wait_until([&] { return begun - answered < 100; });
      ++begun;
      replica.submit("", patient, [&](Result<Answer>) { ++answered; });
    }
  });
  wait_until([&] { return answered > 200; });
  std::jthread second_closer([&] { EXPECT_TRUE(replica.close()); });
  EXPECT_TRUE(replica.close());
  is_closed = true;
  caller.join();
  EXPECT_EQ(answered, begun);
  const auto late = replica.submit("x");
  ASSERT_EQ(code_of(late), KEEL_STOPPING);
  EXPECT_EQ(late.error().outcome, KEEL_OUTCOME_NOT_APPENDED);
}

TEST_P(CThreads, HandlesOutliveTheReplicaAndHoldNothingOfIt) {
  options.sessions = true;
  std::optional<Replica> replica = open();
  Session session = replica->open_session(patient).value();
  Consumer consumer = replica->follow(1000, {.wait = patient.timeout}).value();
  const auto captured = std::make_shared<int>();
  const LeaderTask task = replica->while_leading([captured](const Leadership& lead) { lead.wait(); }).value();
  auto [done, pending] = promised<Batch>();
  consumer.next(done);
  EXPECT_EQ(session.submit("a", patient)->reply, "a");
  replica.reset();
  EXPECT_EQ(code_of(pending.get()), KEEL_STOPPING);
  EXPECT_EQ(code_of(session.submit("b")), KEEL_STOPPING);
  EXPECT_EQ(code_of(consumer.next()), KEEL_STOPPING);
  EXPECT_EQ(captured.use_count(), 1);
  replica = open();  // directory and port are free
  EXPECT_EQ(read(*replica), "a");
}

// Returns a future that is ready when the next replica has destroyed its functions.
std::future<void> end_of(Sole& sole) {
  std::promise<void> ended;
  auto future = ended.get_future();
  const std::shared_ptr<void> mark(
      nullptr, [ended = std::make_shared<decltype(ended)>(std::move(ended))](void*) { ended->set_value(); });
  sole.options.log = [mark](int, std::string_view, std::string_view) {};
  return future;
}

TEST_P(CThreads, ACallbackOrATaskMayDestroyTheReplica) {
  for (const bool is_task : {false, true}) {
    auto ended = end_of(*this);
    std::optional<Replica> replica = open();
    options.log = {};
    std::promise<void> returned;
    const auto destroy = [&, called = returned.get_future().share()](const auto&) {
      called.wait();
      replica.reset();
    };
    LeaderTask task;
    if (is_task) task = replica->while_leading(destroy).value();
    if (!is_task) replica->submit("a", patient, destroy);
    returned.set_value();
    ended.wait();
  }
  Replica replica = open();
  EXPECT_EQ(read(replica), "a");
}

TEST(CCallbackThread, AStuckCallbackStopsNoCommitAndBoundsTheCalls) {
  Sole sole;
  sole.options.tune = [](keel_replica_options& all) { all.callback_thread = 1; };
  Replica replica = sole.open();
  std::promise<void> go_on;
  replica.submit("a", patient, [stuck = go_on.get_future().share()](Result<Answer>) { stuck.wait(); });
  EXPECT_EQ(replica.submit("b", patient)->reply, "ab");
  const keel_call_options local{sizeof local, patient.timeout.count(), 0, KEEL_READ_LOCAL, 0};
  const keel_query nothing = [](void*, std::uint64_t, std::int64_t, keel_buffer*) { return 0; };
  const keel_done ignore = [](void*, const keel_error*, const keel_result*) {};
  int code = 0;
  for (int calls = 1; code == 0; ++calls) {
    code = code_of(keel_replica_read_async(replica.get(), nothing, &local, ignore, nullptr));
    if (calls % 1000 == 0) sole.read(replica);  // lets the results arrive
  }
  EXPECT_EQ(code, KEEL_OVERLOADED);
  go_on.set_value();
}

TEST(CMachineThread, AHungMachineMakesTheReplicaNotReadyUntilItGoesOn) {
  Sole sole;
  std::promise<void> released;
  const std::future<void> when_released = released.get_future();
  sole.options.machine_thread = true;
  sole.options.max_machine_stall = std::chrono::milliseconds(50);
  sole.machine.execute = [&](const Command&) { return when_released.wait(), "done"; };
  Replica replica = sole.open();
  const auto is_ready = [&] { return replica.status().value()->not_ready == nullptr; };
  wait_until(is_ready);
  auto [done, answer] = promised<Answer>();
  replica.submit("a", patient, done);
  wait_until([&] { return !is_ready(); });
  released.set_value();
  EXPECT_EQ(answer.get()->reply, "done");
  wait_until(is_ready);
}

}  // namespace
}  // namespace keel17::test
