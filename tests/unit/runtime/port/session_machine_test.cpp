
#include "runtime/machine/session_machine.hpp"

#include <charconv>
#include <random>
#include <stdexcept>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/port/simple_machine.hpp"
#include "runtime/machine/session_numbers.hpp"
#include "runtime/machine/session_table.hpp"
#include "snapshot_bytes.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;

// Appends each command, and replies with all of them.
class Text final : public SimpleMachine {
 public:
  Reply execute(const Command& command) override {
    if (command.text() == "throw") throw std::runtime_error("no luck");
    return (text += command.text()) + signature;
  }
  std::optional<std::string> save() const override { return text; }
  bool load(std::string_view state) override {
    text = state;
    return true;
  }
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return StateDigest{.value = text.size()}; }
  std::string text;
  std::string signature;  // ends each reply
};

// One entry of a log.
struct Written {
  std::string text;
  Envelope envelope;
  EntryKind kind = EntryKind::command;
  std::uint32_t format_level = newest_format;
};

// A replica's state machine. Several that get the same log in different batches must stay alike.
class Member {
 public:
  explicit Member(SessionLimits limits = {}) : machine(inner, limits) {}

  Result<Replies> apply(const std::vector<Written>& log, std::size_t from, std::size_t count) {
    std::vector<Command> commands;
    for (std::size_t i = from; i < from + count; ++i) {
      const Written& entry = log[i];
      commands.push_back({.index = Index(i + 1),
                          .term = Term(1),
                          .kind = entry.kind,
                          .bytes = std::as_bytes(std::span(entry.text)),
                          .envelope = entry.envelope,
                          .context = nullptr,
                          .format_level = entry.format_level});
    }
    Result<Replies> replies = fail(ErrorCode::failed, "apply did not answer");
    machine.apply(commands, Index(from + count), [&](Result<Replies> result) { replies = std::move(result); });
    return replies;
  }

  Text inner;
  SessionMachine machine;
};

class SessionMachineTest : public testing::Test {
 protected:
  Result<Reply> add(Written entry) {
    entry.envelope.wall_time = now_;
    entry.format_level = level_;
    log_.push_back(std::move(entry));
    auto replies = member_->apply(log_, log_.size() - 1, 1);
    if (!replies) return std::unexpected(replies.error());
    return session_reply(std::move(replies->front()));
  }
  std::uint64_t open() {
    const std::string id = add({"", {}, EntryKind::session}).value();
    std::uint64_t number = 0;
    std::from_chars(id.data(), id.data() + id.size(), number);
    return number;
  }
  Result<Reply> submit(std::uint64_t session, std::uint64_t number, std::uint64_t oldest, std::string text) {
    return add({std::move(text), {.session = session, .sequence = session_sequence(number, oldest)}});
  }
  static ErrorCode code(const Result<Reply>& reply) { return reply ? ErrorCode::failed : reply.error().code; }
  void restart_from_snapshot() {
    const SnapshotBytes bytes = snapshot_of(member_->machine);
    member_.emplace();
    ASSERT_TRUE(restore(member_->machine, bytes, Index(log_.size())));
    EXPECT_EQ(snapshot_of(member_->machine), bytes);
  }

  WallTime now_{1'000'000s};
  std::uint32_t level_ = newest_format;
  std::vector<Written> log_;
  std::optional<Member> member_{std::in_place};
};

TEST_F(SessionMachineTest, ARepetitionGetsTheFirstReply) {
  const std::uint64_t session = open();
  EXPECT_EQ(submit(session, 1, 1, "a"), "a");
  EXPECT_EQ(submit(session, 2, 1, "b"), "ab");
  EXPECT_EQ(submit(session, 1, 1, "a"), "a");
  EXPECT_EQ(submit(session, 2, 2, "b"), "ab");
  EXPECT_EQ(member_->inner.text, "ab");
}

TEST_F(SessionMachineTest, CommandsOfASessionMayArriveInAnyOrder) {
  const std::uint64_t session = open();
  EXPECT_EQ(submit(session, 3, 1, "c"), "c");
  EXPECT_EQ(submit(session, 1, 1, "a"), "ca");
  EXPECT_EQ(submit(session, 2, 1, "b"), "cab");
  EXPECT_EQ(submit(session, 3, 1, "c"), "c");
}

TEST_F(SessionMachineTest, SessionsDoNotShareNumbers) {
  const std::uint64_t one = open();
  const std::uint64_t two = open();
  EXPECT_NE(one, two);
  EXPECT_EQ(submit(one, 1, 1, "a"), "a");
  EXPECT_EQ(submit(two, 1, 1, "b"), "ab");
}

TEST_F(SessionMachineTest, RepliesAreKeptForAWholeWindow) {
  const std::uint64_t session = open();
  EXPECT_EQ(submit(session, 1, 1, "a"), "a");
  EXPECT_EQ(submit(session, 1 + max_session_window, 1, "b"), "ab");
  EXPECT_EQ(submit(session, 1, 1, "a"), "a");
}

// A command that the client gave up may arrive late: it must not be applied after those that the client sent instead.
TEST_F(SessionMachineTest, WhatTheClientWaitsForNoMoreIsNotApplied) {
  const std::uint64_t session = open();
  EXPECT_EQ(submit(session, 2, 2, "b"), "b");
  EXPECT_EQ(code(submit(session, 1, 1, "a")), ErrorCode::exists);
  EXPECT_EQ(member_->inner.text, "b");
}

TEST_F(SessionMachineTest, ACommandOfAnUnknownOrClosedSessionIsNotApplied) {
  EXPECT_EQ(code(submit(77, 1, 1, "a")), ErrorCode::session_expired);
  const std::uint64_t session = open();
  EXPECT_EQ(submit(session, 1, 1, "b"), "b");
  EXPECT_EQ(add({"", {.session = session}, EntryKind::session}), "");
  const auto late = submit(session, 1, 1, "b");
  EXPECT_EQ(code(late), ErrorCode::session_expired);
  EXPECT_THAT(late.error().message, HasSubstr("open another one"));
  EXPECT_EQ(member_->inner.text, "b");
}

TEST_F(SessionMachineTest, ASequenceThatWasNotMadeForItIsRefused) {
  const std::uint64_t session = open();
  EXPECT_EQ(code(add({"a", {.session = session, .sequence = 1}})), ErrorCode::invalid);
  EXPECT_EQ(code(add({"a", {.session = session, .sequence = 0}})), ErrorCode::invalid);
  EXPECT_EQ(member_->inner.text, "");
}

TEST_F(SessionMachineTest, CommandsWithoutASessionPassThrough) {
  log_ = {{"a", {}}, {"b", {}}};
  EXPECT_THAT(member_->apply(log_, 0, 2).value(), ElementsAre("a", "ab"));
  EXPECT_EQ(code(session_reply("ab")), ErrorCode::unsupported) << "not the reply of a SessionMachine";
}

TEST_F(SessionMachineTest, AnUnusedSessionExpiresInTheLogsTime) {
  const std::uint64_t busy = open();
  const std::uint64_t idle = open();
  now_ += 20h;
  EXPECT_EQ(submit(busy, 1, 1, "a"), "a");
  now_ += 4h;
  EXPECT_EQ(submit(idle, 1, 1, "b"), "ab") << "exactly 24 hours";
  now_ += 24h + 1ms;
  EXPECT_EQ(code(submit(busy, 1, 1, "a")), ErrorCode::session_expired);
  EXPECT_EQ(code(submit(idle, 2, 1, "c")), ErrorCode::session_expired);
}

TEST_F(SessionMachineTest, ANewSessionReplacesTheOneThatWasNotUsedForTheLongestTime) {
  Member small({.sessions = 2});
  const Written opened{"", {.wall_time = now_}, EntryKind::session};
  log_ = {opened, opened};
  const Replies ids = small.apply(log_, 0, 2).value();
  const auto command = [&](std::size_t session, std::string text) {
    return Written{std::move(text),
                   {.wall_time = now_,
                    .session = std::stoull(session_reply(ids[session]).value()),
                    .sequence = session_sequence(1, 1)}};
  };
  log_.insert(log_.end(), {command(0, "a"), opened, command(0, "a"), command(1, "b")});
  const Replies replies = small.apply(log_, 2, 4).value();
  EXPECT_EQ(session_reply(replies[2]), "a");
  EXPECT_EQ(code(session_reply(replies[3])), ErrorCode::session_expired);
}

TEST_F(SessionMachineTest, RepliesThatDifferChangeNeitherTheStateNorItsDigest) {
  const SessionLimits limits{.reply_bytes = 50'000};
  member_.emplace(limits);
  const std::uint64_t session = open();
  for (std::uint64_t number = 1; number <= 600; ++number)
    ASSERT_TRUE(submit(session, number, 1, "x"));
  for (std::uint64_t number = 1; number <= 600; number += 7)
    (void)submit(session, number, 1, "x");
  Member other(limits);
  other.inner.signature = std::string(1000, 's');
  ASSERT_TRUE(other.apply(log_, 0, log_.size()));
  EXPECT_EQ(other.inner.text, std::string(600, 'x'));
  EXPECT_EQ(other.machine.quick_digest(), member_->machine.quick_digest());
  other.machine.machine_traits().parts.sessions->omit_cache_once();
  member_->machine.machine_traits().parts.sessions->omit_cache_once();
  EXPECT_EQ(snapshot_of(other.machine), snapshot_of(member_->machine));
  EXPECT_NE(snapshot_of(other.machine), snapshot_of(member_->machine)) << "the next snapshots have their replies";
}

TEST_F(SessionMachineTest, LargeRepliesAreForgottenAndCostOtherSessionsNothing) {
  constexpr std::uint64_t first = first_ordered_number;
  member_.emplace(SessionLimits{.reply_bytes = 100'000});
  const std::uint64_t quiet = open();
  const std::uint64_t busy = open();
  EXPECT_EQ(submit(quiet, first, first, "a"), "a");
  member_->inner.signature = std::string(30'000, 's');
  for (std::uint64_t number = first; number < first + 20; ++number)
    EXPECT_GT(submit(busy, number, first, "b").value().size(), 30'000u);
  EXPECT_LT(snapshot_of(member_->machine).size(), 100'000u);
  restart_from_snapshot();
  EXPECT_EQ(submit(quiet, first, first, "a"), "a");
  EXPECT_EQ(code(submit(busy, first, first, "b")), ErrorCode::reply_lost);
  EXPECT_EQ(outcome_of(ErrorCode::reply_lost), Outcome::unknown);
  EXPECT_TRUE(submit(busy, first + 19, first, "b"));
  EXPECT_EQ(member_->inner.text, "a" + std::string(20, 'b'));
}

TEST_F(SessionMachineTest, GapsOfRelease06OutliveTheRaisedLevelAndTheirReplies) {
  member_.emplace(SessionLimits{.reply_bytes = 10});
  level_ = 4;
  const std::uint64_t session = open();
  EXPECT_EQ(submit(session, 2, 1, "b"), "b");
  EXPECT_EQ(submit(session, 60'000, 1, "z"), "bz");
  restart_from_snapshot();
  level_ = 5;
  EXPECT_EQ(submit(session, 4, 1, "d"), "bzd");
  restart_from_snapshot();
  for (const std::uint64_t number : {2u, 4u, 60'000u})
    EXPECT_EQ(code(submit(session, number, 1, "?")), ErrorCode::exists) << "a code that its client knows";
  EXPECT_EQ(submit(session, 3, 1, "c"), "bzdc");
  EXPECT_EQ(submit(session, 1, 1, "a"), "bzdca");
}

TEST_F(SessionMachineTest, SnapshotsContainTheTable) {
  const std::uint64_t session = open();
  EXPECT_EQ(submit(session, 1, 1, "a"), "a");
  EXPECT_EQ(submit(session, 2, 1, "b"), "ab");
  restart_from_snapshot();
  EXPECT_EQ(submit(session, 1, 1, "a"), "a");
  EXPECT_EQ(submit(session, 3, 1, "c"), "abc");
}

TEST_F(SessionMachineTest, BytesThatOnlyBeginLikeATableAreTheInnerMachines) {
  const std::uint64_t session = open();
  EXPECT_EQ(submit(session, 1, 1, "a"), "a");
  const SnapshotBytes good = snapshot_of(member_->machine);
  const std::size_t state = member_->inner.text.size();  // at the end; it has no checksum of its own
  for (std::size_t i = 0; i + state < good.size(); ++i) {
    SnapshotBytes changed = good;
    changed[i] ^= std::byte{4};
    for (const SnapshotBytes& own : {changed, SnapshotBytes(std::from_range, std::span(good).first(i))}) {
      ASSERT_TRUE(restore(member_->machine, own, Index(2))) << i;
      EXPECT_EQ(member_->inner.text.size(), own.size()) << i;
      EXPECT_EQ(snapshot_of(member_->machine), own) << i;
    }
  }
  EXPECT_TRUE(restore(member_->machine, good, Index(2)));
}

TEST_F(SessionMachineTest, ASnapshotBringsItsLimits) {
  open();
  const SnapshotBytes saved = snapshot_of(member_->machine);
  Member other({.sessions = 5});
  ASSERT_TRUE(restore(other.machine, saved, Index(1)));
  EXPECT_EQ(snapshot_of(other.machine), saved);
}

TEST(SessionIds, DifferWhileTheTimeStandsStill) {
  for (const std::uint32_t level : {1u, 2u}) {
    Member member;
    std::vector<Command> opens;
    for (const std::uint64_t index : {5u, 5u + (1u << 20)})
      opens.push_back({Index(index), Term(1), EntryKind::session, {}, {WallTime(1000s)}, nullptr, 1, level});
    Replies ids;
    member.machine.apply(opens, opens.back().index, [&](Result<Replies> replies) { ids = replies.value(); });
    EXPECT_NE(ids.at(0), ids.at(1));
    Member restored;
    EXPECT_TRUE(restore(restored.machine, snapshot_of(member.machine), opens.back().index));
  }
}

// The client of the first must not get into the second.
TEST(SessionIds, OfClosedSessionsAreNotGivenOutAgain) {
  Member member;
  const auto apply = [&](std::uint64_t index, std::uint64_t session) {
    std::vector<Command> one{{Index(index), Term(1), EntryKind::session, {}, {WallTime(1000s), session}, nullptr}};
    Reply reply;
    member.machine.apply(one, Index(index), [&](Result<Replies> replies) { reply = replies.value().at(0); });
    return session_reply(reply).value();
  };
  const Reply first = apply(5, 0);
  apply(6, std::stoull(first));
  EXPECT_NE(apply(5 + (1u << 20), 0), first);
}

TEST_F(SessionMachineTest, AnExceptionOfTheInnerMachineIsItsFailure) {
  const std::uint64_t session = open();
  const auto thrown = submit(session, 1, 1, "throw");
  EXPECT_EQ(code(thrown), ErrorCode::failed);
  EXPECT_THAT(thrown.error().message, HasSubstr("no luck"));
}

class Durable final : public StateMachine {
 public:
  Index applied() override { return Index(7); }
  void apply(std::span<Command>, Index, Completion<Replies>) override {}
};

TEST_F(SessionMachineTest, AMachineThatKeepsItsStateIsRefusedAtTheStart) {
  Durable durable;
  EXPECT_THROW(SessionMachine(durable).applied(), std::logic_error);
}

// Answers later.
class Slow final : public StateMachine {
 public:
  Index applied() override { return Index(0); }
  void apply(std::span<Command> commands, Index, Completion<Replies> done) override {
    Replies replies;
    for (const Command& command : commands)
      replies.push_back(text += command.text());
    waiting = [done = std::move(done), replies = std::move(replies)]() mutable { done(std::move(replies)); };
  }
  std::string text;
  Task waiting;
};

TEST_F(SessionMachineTest, TheInnerMachineMayAnswerLater) {
  Slow slow;
  SessionMachine machine(slow);
  const Command open{
      .index = Index(1), .term = Term(1), .kind = EntryKind::session, .bytes = {}, .envelope = {}, .context = nullptr};
  std::vector<Command> commands(5, open);
  machine.apply({commands.data(), 1}, Index(1), [&](const Result<Replies>& replies) {
    for (std::size_t i = 1; i < 5; ++i) {
      commands[i].index = Index(i + 1);
      commands[i].kind = EntryKind::command;
      commands[i].bytes = std::as_bytes(std::span("xyz")).subspan(i % 2, 1);
      commands[i].envelope = {.session = std::stoull(session_reply(replies->front()).value()),
                              .sequence = session_sequence(1 + i % 2, 1)};
    }
  });
  Replies got;
  machine.apply(std::span(commands).subspan(1), Index(5),
                [&](Result<Replies> replies) { got = std::move(replies).value(); });
  while (slow.waiting)
    std::exchange(slow.waiting, nullptr)();
  EXPECT_EQ(slow.text, "yx");
  ASSERT_EQ(got.size(), 4u);
  EXPECT_EQ(got[0], got[2]);
  EXPECT_EQ(got[1], got[3]);
}

// A random log with repetitions, new and closed sessions, and replies beyond the limit: every division into batches gives
// the same replies and the same snapshot. Release 0.6 needs that at format level 4.
TEST(SessionMachineLog, BatchesMakeNoDifference) {
  const SessionLimits limits{.sessions = 6, .reply_bytes = 40'000, .idle = 500ms};
  std::mt19937_64 random(7);
  const auto below = [&](std::uint64_t bound) { return random() % bound; };
  std::vector<Written> log;
  std::vector<std::uint64_t> sessions{99};
  std::vector<Replies> replies;
  Member alone(limits);
  WallTime now{5s};
  std::size_t expired = 0;
  for (int i = 0; i < 3000; ++i) {
    now += std::chrono::milliseconds(below(10));
    Written entry{std::string(1 + below(2), 'x'), {.wall_time = now}, EntryKind::command, 4};
    const std::uint64_t what = below(100);
    if (what < 3) entry.kind = EntryKind::session;
    if (what == 3) entry.kind = EntryKind::session;
    if (what >= 3 && what < 90) {
      entry.envelope.session = sessions[sessions.size() - 1 - below(std::min<std::size_t>(sessions.size(), 5))];
      const std::uint64_t number = 1 + static_cast<std::uint64_t>(i) / 20 + below(10);
      entry.envelope.sequence = session_sequence(number, number - below(std::min<std::uint64_t>(number, 20)));
    }
    log.push_back(entry);
    replies.push_back(alone.apply(log, log.size() - 1, 1).value());
    const Result<Reply> reply = session_reply(replies.back().front());
    if (what < 3) sessions.push_back(std::stoull(reply.value()));
    if (!reply && reply.error().code == ErrorCode::session_expired) ++expired;
  }
  EXPECT_GT(expired, 100u);

  const SnapshotBytes expected = snapshot_of(alone.machine);
  for (const std::size_t most : {2u, 7u, 300u, 3000u}) {
    Member other(limits);
    for (std::size_t at = 0; at < log.size();) {
      const std::size_t count = std::min(1 + below(most), log.size() - at);
      const Replies batch = other.apply(log, at, count).value();
      for (std::size_t i = 0; i < count; ++i)
        ASSERT_EQ(batch[i], replies[at + i].front()) << "entry " << at + i + 1 << ", batches of up to " << most;
      at += count;
      if (below(10) == 0) {  // also from a snapshot in between
        ASSERT_TRUE(restore(other.machine, snapshot_of(other.machine), Index(at), 4096));
      }
    }
    EXPECT_EQ(snapshot_of(other.machine), expected);
  }
}

}  // namespace
}  // namespace keel::test
