// The table of sessions in a DurableMachine, and the caller's part of a session.
#include "runtime/machine/session_table.hpp"

#include <array>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "keel/raft/random.hpp"
#include "runtime/machine/session_order.hpp"

namespace keel::test {
namespace {

class StoredSessions : public testing::Test {
 protected:
  static constexpr SessionLimits limits{.reply_bytes = 100'000};

  // Returns the reply, and whether the command was executed.
  std::pair<Result<Reply>, bool> apply(EntryKind kind, Envelope envelope, Reply reply = {}) {
    const Command command{++last_, Term(1), kind, {}, envelope, nullptr, 1, level_};
    if (auto answered = table_->answer(command)) return {session_reply(std::move(*answered)), false};
    table_->keep(command, reply);
    return {session_reply(std::move(reply)), true};
  }
  std::uint64_t open() { return session_id_in(apply(EntryKind::session, {}).first.value()); }
  // Returns the number of changed values.
  std::size_t commit() {
    const DurableMachine::Values changes = table_->take_changes(Index(UINT64_MAX));
    for (const auto& [name, value] : changes)
      value.empty() ? void(stored_.erase(name)) : void(stored_[name] = value);
    return changes.size();
  }
  void restart() {
    const std::uint64_t digest = table_->digest();
    table_ = make_table();
    ASSERT_TRUE(table_->load(DurableMachine::Values(stored_.begin(), stored_.end())));
    EXPECT_EQ(table_->digest(), digest);
  }
  [[nodiscard]] std::size_t bytes_of_sessions() const {
    std::size_t bytes = 0;
    for (const auto& [name, value] : stored_)
      bytes += SessionValueName::parse(name).value_or(SessionValueName()).session != 0 ? value.size() : 0;
    return bytes;
  }
  void set_level(std::uint32_t level) { level_ = level; }

 private:
  [[nodiscard]] std::unique_ptr<SessionTable> make_table() const {
    auto table = std::make_unique<SessionTable>(limits);
    table->note_changes();
    return table;
  }

  std::unique_ptr<SessionTable> table_ = make_table();
  std::map<std::string, std::string> stored_;
  Index last_{1};
  std::uint32_t level_ = newest_format;
};

TEST_F(StoredSessions, ABatchOfSmallRepliesTakesOneValue) {
  const std::uint64_t session = open();
  commit();
  for (std::uint64_t first = 1; first < 200; first += 64) {
    for (std::uint64_t number = first; number < first + 64; ++number)
      apply(EntryKind::command, {.session = session, .sequence = session_sequence(number, first)}, "reply");
    EXPECT_LE(commit(), 3U) << "the session, the new replies, and the removal of the old ones";
  }
}

// Numbers come in any order and again, as from release 0.6. The level rises on the way, and then replies become large.
TEST_F(StoredSessions, NoNumberIsExecutedTwiceOrGetsAnotherReplyAcrossRestarts) {
  Random random(5);
  set_level(4);
  const std::array sessions{open(), open(), open()};
  std::map<std::pair<std::uint64_t, std::uint64_t>, Reply> replies;
  std::map<std::uint64_t, std::uint64_t> floors;
  int forgotten = 0;
  for (std::uint64_t step = 0; step < 4000; ++step) {
    if (step == 500) set_level(5);
    const std::uint64_t session = sessions.at(random.below(sessions.size()));
    const std::uint64_t floor = floors[session] +=
        random.below(20) == 0 || floors[session] == 0 ? 1 + random.below(12) : 0;
    const std::uint64_t number = floor + random.below(60);
    const Reply own = std::to_string(step) + std::string(step > 1000 ? random.below(4000) : 0, 'r');
    const auto [reply, is_executed] =
        apply(EntryKind::command, {.session = session, .sequence = session_sequence(number, floor)}, own);
    const auto [first, is_new] = replies.try_emplace({session, number}, own);
    ASSERT_EQ(is_executed, is_new) << step;
    ASSERT_TRUE(reply ? *reply == first->second : reply.error().code == ErrorCode::exists && step > 1000) << step;
    forgotten += reply ? 0 : 1;
    if (random.below(10) != 0) continue;
    commit();
    ASSERT_LT(bytes_of_sessions(), 2 * limits.reply_bytes) << step;
    if (random.below(5) == 0) restart();
  }
  EXPECT_GT(forgotten, 0);
  for (const std::uint64_t session : sessions)
    apply(EntryKind::session, {.session = session});
  commit();
  EXPECT_EQ(bytes_of_sessions(), 0U);
}

std::vector<std::uint64_t> send_run(SessionOrder<int>& order) {
  std::vector<std::uint64_t> sent;
  while (const auto number = order.next()) {
    order.send(*number);
    sent.push_back(*number);
  }
  return sent;
}

TEST(SessionOrder, WaitingForALeaderCostsOnlyAFewAttemptsEachTime) {
  SessionOrder<int> order;
  for (int count = 0; count < 20'000; ++count)
    order.add(count);
  for (int round = 0; round < 5; ++round) {
    const std::vector<std::uint64_t> sent = send_run(order);
    EXPECT_EQ(sent.size(), round == 0 ? 20'000 : SessionOrder<int>::few);
    for (const std::uint64_t number : sent)
      order.repeat(number, ErrorCode::no_leader);
  }
  int rounds = 0;
  for (int next = 0; !order.empty(); ++rounds) {
    for (const std::uint64_t number : send_run(order))
      ASSERT_EQ(order.end(number, true), next++);
  }
  EXPECT_LE(rounds, 11) << "each round trip doubles the commands in flight";
}

TEST(SessionOrder, CommandsThatTimeOutUnsentLeaveNoGaps) {
  SessionOrder<int> order;
  for (int count = 0; count < 3000; ++count) {
    const auto ticket = order.add(count);
    if (count % 3 != 0) order.end(ticket, false);
  }
  std::uint64_t expected = first_ordered_number;
  while (const auto ticket = order.next())
    ASSERT_EQ(SessionSequence(order.send(*ticket)).number(), expected++);
  EXPECT_EQ(expected - first_ordered_number, 1000U) << "one run has them all";
}

TEST(SessionOrder, NoCommandIsSentBeyondTheWindowOfTheOldest) {
  SessionOrder<int> order;
  for (std::uint64_t count = 0; count < max_session_window + 2; ++count)
    order.add(0);
  const std::vector<std::uint64_t> sent = send_run(order);
  ASSERT_EQ(sent.size(), max_session_window + 1);
  order.end(sent.back(), true);
  EXPECT_FALSE(order.next());
  order.end(sent.front(), true);
  EXPECT_EQ(order.next(), sent.back() + 1);
}

}  // namespace
}  // namespace keel::test
