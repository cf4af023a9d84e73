// What a client does with its calls, with servers that this test plays.
#include "client/dispatcher.hpp"

#include <array>
#include <deque>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "test_executor.hpp"

namespace keel::client {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr std::size_t servers = 3;  // server i is node i + 1

class DispatcherTest : public testing::Test, public Connections {
 protected:
  void start(bool exactly_once = false) {
    dispatcher_.emplace(Dispatcher::Options{{"a", "b", "c"}, exactly_once, 1}, *this, executor_);
  }
  void connect(std::size_t server) override {
    ++connects_;
    connecting_ = server;
  }
  void send(std::size_t server, const Request& request) override {
    if (request.kind != RequestKind::ping) sent_.push_back({server, request});
  }
  void close(std::size_t server) override {
    ++closed_;
    if (connecting_ == server) connecting_.reset();
  }

  struct Sent {
    std::size_t server;
    Request request;
  };

  // The result of a call; nothing while it waits.
  std::shared_ptr<std::optional<Result<Answer>>> call(RequestKind kind, std::string body, Duration timeout = 10s) {
    auto result = std::make_shared<std::optional<Result<Answer>>>();
    dispatcher_->call({.kind = kind, .body = std::move(body)}, timeout,
                      [result](Result<Answer> answer) { *result = std::move(answer); });
    return result;
  }
  auto submit(std::string command, Duration timeout = 10s) {
    return call(RequestKind::command, std::move(command), timeout);
  }
  void welcome(NodeId leader = nobody) {
    const std::size_t server = std::exchange(connecting_, std::nullopt).value();
    dispatcher_->on_welcome(server, {.node = NodeId(server + 1), .leader = leader, .max_request_bytes = 100});
  }
  void refuse(ErrorCode code) {
    dispatcher_->on_lost(std::exchange(connecting_, std::nullopt).value(), {code, "refused"});
  }
  // The next request, once the client has sent it.
  Sent take() {
    while (sent_.empty()) {
      if (connecting_) {
        welcome();
      } else {
        executor_.advance(10ms);
      }
    }
    Sent first = std::move(sent_.front());
    sent_.pop_front();
    return first;
  }
  void answer(const Sent& sent, std::string body = "done", NodeId leader = nobody) {
    dispatcher_->on_answer(sent.server, {.id = sent.request.id, .leader = leader, .body = std::move(body)});
  }
  void answer(const Sent& sent, ErrorCode error) {
    dispatcher_->on_answer(sent.server, {.id = sent.request.id, .error = error, .body = "why"});
  }
  void open_session(std::string id) {
    const Sent opening = take();
    EXPECT_EQ(opening.request.kind, RequestKind::session);
    answer(opening, std::move(id));
  }
  static Outcome outcome(const std::optional<Result<Answer>>& result) {
    return outcome_of(result.value().error().code);
  }

  test::TestExecutor executor_;
  std::optional<std::size_t> connecting_;
  std::deque<Sent> sent_;
  int connects_ = 0;
  int closed_ = 0;
  std::optional<Dispatcher> dispatcher_;
};

TEST_F(DispatcherTest, KeepsOneConnectionForManyCalls) {
  start();
  for (const std::string word : {"one", "two", "three"}) {
    const auto result = submit(word);
    const Sent sent = take();
    EXPECT_EQ(sent.request.body, word);
    answer(sent, word);
    EXPECT_EQ(result->value()->body, word);
  }
  EXPECT_EQ(connects_, 1);
}

TEST_F(DispatcherTest, EachCallExpiresAtItsOwnDeadline) {
  start();
  submit("answered", 100ms);
  const Sent first = take();
  executor_.advance(10ms);
  const auto usual = submit("usual", 100ms);
  const auto longer = submit("longer", 120ms);
  const auto shorter = submit("shorter", 90ms);
  executor_.advance(10ms);
  const auto later = submit("later", 100ms);
  answer(first);
  executor_.advance(70ms);
  for (const auto& next : {shorter, usual, later, longer}) {
    executor_.advance(9ms);
    EXPECT_FALSE(*next);
    executor_.advance(1ms);
    EXPECT_TRUE(*next);
  }
}

TEST_F(DispatcherTest, FindsTheLeaderWhileItGoesOn) {
  start();
  const auto first = submit("1");
  const std::size_t begin = connecting_.value();
  const NodeId leader(begin == 2 ? 2 : 3);  // the last one that it tries
  welcome(leader);
  const Sent early = take();
  EXPECT_EQ(early.server, begin) << "it does not wait for the leader";
  welcome(leader);
  executor_.advance(1s);
  answer(early, "done", leader);
  EXPECT_TRUE(*first);
  welcome(leader);
  submit("2");
  EXPECT_EQ(NodeId(take().server + 1), leader);
  EXPECT_EQ(closed_, 2) << "the other connections";
}

// It may be a witness, which has no state machine.
TEST_F(DispatcherTest, StaysAwayFromALeaderThatCannotServe) {
  start();
  const auto result = submit("1");
  const std::size_t leader = connecting_.value();
  while (!*result) {
    const Sent sent = take();
    sent.server == leader ? answer(sent, ErrorCode::no_leader) : answer(sent, "done", NodeId(leader + 1));
  }
  submit("2");
  EXPECT_NE(take().server, leader);
  EXPECT_FALSE(connecting_);
}

TEST_F(DispatcherTest, RepeatsWhatSurelyWasNotApplied) {
  start();
  const auto result = submit("x");
  for (const ErrorCode refusal :
       {ErrorCode::no_leader, ErrorCode::overloaded, ErrorCode::discarded, ErrorCode::stopping})
    answer(take(), refusal);
  EXPECT_FALSE(*result);
  answer(take());
  EXPECT_TRUE(result->value());
}

TEST_F(DispatcherTest, ReportsAnUnknownOutcomeAndRepeatsReads) {
  start();
  const auto timed_out = submit("1");
  answer(take(), ErrorCode::timed_out);
  EXPECT_EQ(outcome(*timed_out), Outcome::unknown);

  const auto command = submit("2");
  const auto read = call(RequestKind::read, "?");
  const Sent sent = take();
  EXPECT_EQ(take().request.body, "?");
  dispatcher_->on_lost(sent.server, {ErrorCode::io, "reset"});
  EXPECT_EQ(outcome(*command), Outcome::unknown);
  EXPECT_THAT(command->value().error().message, HasSubstr("reset; the connection was lost before the answer arrived"));
  answer(take());
  EXPECT_TRUE(read->value());
  EXPECT_THAT(sent_, IsEmpty());
}

TEST_F(DispatcherTest, ACommandOfASessionKeepsItsNumberInAllAttempts) {
  start(true);
  const auto result = submit("x");
  open_session("7");
  const Sent first = take();
  EXPECT_EQ(first.request.session, 7u);
  EXPECT_EQ(first.request.sequence, session_sequence(first_ordered_number, first_ordered_number));
  answer(first, ErrorCode::leadership_lost);
  const Sent second = take();
  EXPECT_EQ(second.request.sequence, first.request.sequence);
  dispatcher_->on_lost(second.server, {ErrorCode::io, "reset"});
  answer(take());
  EXPECT_TRUE(result->value());
  submit("y");
  EXPECT_EQ(take().request.sequence, session_sequence(first_ordered_number + 1, first_ordered_number + 1));
}

TEST_F(DispatcherTest, ReplacesAnExpiredSession) {
  start(true);
  const auto sure = submit("sure");
  const auto unsure = submit("unsure");
  open_session("7");
  answer(take(), ErrorCode::session_expired);
  answer(take(), ErrorCode::timed_out);
  open_session("8");
  const Sent renewed = take();
  EXPECT_EQ(renewed.request.session, 8u);
  answer(renewed);
  EXPECT_TRUE(sure->value());
  EXPECT_EQ(outcome(*unsure), Outcome::unknown) << "its first attempt may have been applied";
  EXPECT_THAT(sent_, IsEmpty());
}

TEST_F(DispatcherTest, SendsNoCommandPastOneThatMustBeRepeated) {
  start(true);
  for (const char* const command : {"a", "b", "c"})
    submit(command);
  open_session("7");
  const std::array first{take(), take(), take()};
  answer(first[1], ErrorCode::overloaded);
  submit("d");
  answer(first[0]);
  executor_.advance(100ms);
  EXPECT_THAT(sent_, IsEmpty()) << "the answer to c is due";
  answer(first[2], ErrorCode::overloaded);
  for (const char* const command : {"b", "c", "d"})
    EXPECT_EQ(take().request.body, command);
}

TEST_F(DispatcherTest, ACommandThatHasTimedOutRaisesTheFloor) {
  start(true);
  submit("a", 50ms);
  open_session("7");
  const SessionSequence given_up(take().request.sequence);
  executor_.advance(60ms);
  submit("b");
  EXPECT_GT(SessionSequence(take().request.sequence).floor(), given_up.number());
}

TEST_F(DispatcherTest, OffersTheCommandsBehindOneThatLacksSpace) {
  start(true);
  const auto write = submit("write");
  open_session("7");
  for (int attempt = 0; attempt < 3; ++attempt)
    answer(take(), ErrorCode::overloaded);
  for (int count = 0; count < 100; ++count)
    submit("write");
  const auto deletion = submit("delete");
  for (Sent sent = take(); !*deletion; sent = take())
    sent.request.body == "delete" ? answer(sent) : answer(sent, ErrorCode::overloaded);
  EXPECT_TRUE(deletion->value());
  EXPECT_FALSE(*write);
}

TEST_F(DispatcherTest, ARefusedSessionFailsOnlyTheCommands) {
  start(true);
  const auto command = submit("x");
  const auto read = call(RequestKind::read, "?");
  const Sent opening = take();
  answer(take());
  EXPECT_TRUE(read->value());
  answer(opening, ErrorCode::invalid);
  EXPECT_EQ(command->value().error().code, ErrorCode::invalid);
}

TEST_F(DispatcherTest, AClusterWithoutSessionsGetsPlainCommandsAndIsAskedAgain) {
  start(true);
  const auto first = submit("a");
  const Sent opening = take();
  dispatcher_->on_answer(opening.server, {.id = opening.request.id,
                                          .error = ErrorCode::invalid,
                                          .body = "groups have no sessions: set HostOptions::sessions"});
  submit("b");
  const std::array plain{take(), take()};
  EXPECT_EQ(plain[0].request.body, "a");
  EXPECT_EQ(plain[0].request.session + plain[0].request.sequence + plain[1].request.session, 0U);
  answer(plain[0], ErrorCode::leadership_lost);
  EXPECT_EQ(outcome(*first), Outcome::unknown) << "it must not be repeated";
  answer(plain[1]);
  executor_.advance(1s);
  submit("c");
  open_session("7");
  EXPECT_EQ(take().request.session, 7U);
}

TEST_F(DispatcherTest, ACommandThatFreesSpaceNeedsNoSessionAndEndsThoseThatItPasses) {
  start(true);
  const auto passed = submit("write");
  const auto deletion = submit("delete");
  const auto later = submit("later");
  const auto take_offer = [&] {
    Sent sent = take();
    for (; sent.request.kind == RequestKind::session; sent = take())
      answer(sent, ErrorCode::overloaded);
    EXPECT_EQ(sent.request.sequence, only_to_free_space);
    return sent;
  };
  answer(take_offer(), ErrorCode::overloaded);
  const Sent second = take_offer();
  EXPECT_EQ(second.request.body, "delete");
  open_session("7");
  EXPECT_THAT(sent_, IsEmpty()) << "the offer may still be applied";
  answer(second);
  EXPECT_TRUE(deletion->value());
  EXPECT_EQ(passed->value().error().code, ErrorCode::overloaded);
  const Sent last = take();
  EXPECT_EQ(last.request.body, "later");
  EXPECT_EQ(last.request.session, 7U);
}

TEST_F(DispatcherTest, SendsNoMoreThanTheServerTakesAtOnce) {
  start();
  for (int i = 0; i < 3; ++i)
    submit(std::string(50, 'x'));
  welcome();
  EXPECT_EQ(sent_.size(), 2u) << "100 bytes";
  answer(take());
  EXPECT_EQ(sent_.size(), 2u);
  answer(take());
  answer(take());
  for (std::size_t i = 0; i <= max_requests; ++i)
    submit("");
  EXPECT_EQ(sent_.size(), max_requests);
}

TEST_F(DispatcherTest, SaysAtTheTimeoutWhatIsKnown) {
  start();
  const auto never_sent = submit("1", 1s);
  while (!*never_sent) {
    if (connecting_) refuse(ErrorCode::io);
    executor_.advance(10ms);
  }
  EXPECT_EQ(outcome(*never_sent), Outcome::not_appended);
  EXPECT_THAT(never_sent->value().error().message, HasSubstr("timed out; last error: "));

  const auto unanswered = submit("2", 3s);
  const Sent sent = take();
  executor_.advance(3s);
  EXPECT_EQ(outcome(*unanswered), Outcome::unknown);
  answer(sent);  // too late
}

TEST_F(DispatcherTest, FailsAtOnceWhenNoServerAcceptsTheClient) {
  start();
  const auto result = submit("x", 24h);
  for (std::size_t i = 0; i < servers; ++i) {
    EXPECT_FALSE(*result);
    while (!connecting_)
      executor_.advance(10ms);
    refuse(ErrorCode::wrong_cluster);
  }
  EXPECT_EQ(result->value().error().code, ErrorCode::invalid);
  EXPECT_THAT(result->value().error().message, HasSubstr("no server accepts this client; "));
}

TEST_F(DispatcherTest, PausesGrowWhileNoServerAnswers) {
  start();
  submit("x", 24h);
  for (int i = 0; i < 6000; ++i) {
    if (connecting_) refuse(ErrorCode::io);
    executor_.advance(10ms);
  }
  EXPECT_GE(connects_, 60) << "in a minute";
  EXPECT_LE(connects_, 130);
}

TEST_F(DispatcherTest, LeavesASilentServer) {
  start();
  const auto read = call(RequestKind::read, "?", 1min);
  const Sent first = take();
  executor_.advance(6s);
  EXPECT_EQ(closed_, 1);
  const Sent second = take();
  EXPECT_NE(second.server, first.server);
  answer(second);
  EXPECT_TRUE(read->value());
}

TEST_F(DispatcherTest, RefusesWhatIsTooMuch) {
  start();
  const auto too_long = submit(std::string(101, 'x'));
  welcome();
  EXPECT_EQ(too_long->value().error().code, ErrorCode::too_large);
  for (std::size_t i = 0; i < max_pending_calls; ++i)
    submit("x");
  EXPECT_EQ(submit("x")->value().error().code, ErrorCode::overloaded);
}

TEST_F(DispatcherTest, EndsItsCallsAndItsSession) {
  start(true);
  submit("1");
  open_session("7");
  answer(take());
  const auto sent = submit("2");
  take();
  dispatcher_->close();
  EXPECT_EQ(outcome(*sent), Outcome::unknown);
  const Sent last = take();
  EXPECT_EQ(last.request.kind, RequestKind::session);
  EXPECT_EQ(last.request.session, 7u);
  EXPECT_EQ(closed_, 1);
  EXPECT_EQ(submit("3")->value().error().code, ErrorCode::stopping);
}

}  // namespace
}  // namespace keel::client
