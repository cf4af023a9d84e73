#include "keel/sim/checks.hpp"

#include <gtest/gtest.h>

namespace keel::sim {
namespace {

constexpr NodeId one{1};

NodeEvent failed(ErrorCode code) { return NodeFailed{{code, "why"}}; }

bool is_violation(const NodeEvent& event, std::optional<Trouble> expected) {
  SafetyChecks checks(3);
  if (expected) checks.expect(one, *expected);
  checks.happened(one, event, nullptr);
  return checks.violation().has_value();
}

// A broken disk explains storage errors, and nothing else.
TEST(SafetyChecks, ATroubleExplainsItsOwnErrorsOnly) {
  const std::vector<std::pair<NodeEvent, Trouble>> errors = {
      {failed(ErrorCode::io), Trouble::storage_fails},
      {failed(ErrorCode::corrupt), Trouble::storage_fails},
      {MachineFailed{Index(1), {ErrorCode::failed, "why"}}, Trouble::machine_fails},
      {StorageFull{.full = true, .free_bytes = 0}, Trouble::storage_full},
      {RaftEvent(StorageStalled{true}), Trouble::storage_stalls},
      {RaftEvent(EntriesLost{}), Trouble::disk_reverted},
      {RepairStarted{{ErrorCode::corrupt, "why"}, true}, Trouble::disk_reverted},
  };
  for (const auto& [event, explanation] : errors) {
    SCOPED_TRACE(describe(Event{.number = 1, .at = {}, .what = event}));
    EXPECT_TRUE(is_violation(event, std::nullopt));
    for (const Trouble trouble : {Trouble::storage_fails, Trouble::storage_stalls, Trouble::storage_full,
                                  Trouble::machine_fails, Trouble::disk_reverted}) {
      const bool no_segment = std::holds_alternative<NodeFailed>(event) && trouble == Trouble::storage_full;
      const bool repairs = std::holds_alternative<RepairStarted>(event) && trouble == Trouble::storage_fails;
      EXPECT_EQ(is_violation(event, trouble), trouble != explanation && !no_segment && !repairs);
    }
  }
}

TEST(SafetyChecks, NothingExplainsANodeThatFoundItselfWrong) {
  EXPECT_TRUE(is_violation(failed(ErrorCode::failed), Trouble::storage_fails));
  EXPECT_TRUE(is_violation(RaftEvent(ProtocolViolation{"two leaders"}), Trouble::storage_fails));
  EXPECT_TRUE(is_violation(EntrySkipped{Index(1), EntryKind::session}, Trouble::machine_fails));
}

TEST(SafetyChecks, WhatIsNoErrorNeedsNoExplanation) {
  EXPECT_FALSE(is_violation(StorageFull{.full = false, .free_bytes = 1}, std::nullopt));
  EXPECT_FALSE(is_violation(RaftEvent(StorageStalled{false}), std::nullopt));
  EXPECT_FALSE(is_violation(NodeStopped{}, std::nullopt));
}

TEST(SafetyChecks, TroublesAreCounted) {
  SafetyChecks checks(3);
  checks.expect(one, Trouble::storage_fails);
  checks.expect(one, Trouble::storage_fails);
  checks.expect_no_more(one, Trouble::storage_fails);
  EXPECT_TRUE(checks.expects(one, Trouble::storage_fails));
  EXPECT_FALSE(checks.expects(NodeId(2), Trouble::storage_fails));
  checks.expect_nothing();
  EXPECT_FALSE(checks.expects(one, Trouble::storage_fails));
  checks.happened(one, failed(ErrorCode::io), nullptr);
  ASSERT_TRUE(checks.violation());
  EXPECT_EQ(checks.violation()->check, "unexpected event");
}

Recovered two_entries(Term now) {
  Recovered found;
  found.hard_state = {now, nobody};
  found.terms = {{Index(1), Term(1)}, {Index(2), Term(2)}};
  found.last = Index(2);
  return found;
}

// A batch does not show why it truncates: a leader's entries may follow in a later batch, or replace damaged ones at once.
TEST(SafetyChecks, CountEntriesAsGivenUpOnlyIfTheNodeReportsIt) {
  for (const bool is_replaced : {false, true}) {
    for (const bool is_reported : {false, true}) {
      SafetyChecks checks(3);
      checks.expect(one, Trouble::storage_rots);
      checks.disk_swapped(one);  // so that any log may be found
      checks.opened(one, two_entries(Term(3)));
      WriteBatch batch;
      batch.truncate_from = Index(2);
      if (is_replaced) batch.entries.push_back({Index(2), Term(1), EntryKind::command, Payload::with_size(0)});
      checks.writes(one, batch);
      if (is_reported) checks.happened(one, RaftEvent(EntriesLost{Index(1), {Term(2), Index(2)}, Index(2)}), nullptr);
      checks.wrote(one);
      EXPECT_EQ(checks.lost_entries(one), is_reported ? LostEntries::known : LostEntries::none) << is_replaced;
    }
  }
}

// A follower's log is longer than the new leader's and is being truncated. The old entries' durability does not count
// for those that replace them.
TEST(SafetyChecks, AnAcknowledgementIsOfWhatTookACutEntrysPlace) {
  for (const bool together : {false, true}) {
    SafetyChecks checks(3);
    checks.opened(one, two_entries(Term(2)));
    WriteBatch term;
    term.hard_state = HardState{Term(3), nobody};
    WriteBatch cut;
    cut.truncate_from = Index(2);
    cut.entries = {{Index(2), Term(3), EntryKind::command, {}}};
    checks.writes(one, term);
    if (together) checks.writes(one, cut);
    checks.wrote(one);
    if (!together) checks.writes(one, cut);
    const auto acknowledge = [&](Index index) {
      Message reply;
      reply.from = one;
      reply.to = NodeId(2);
      reply.term = Term(3);
      reply.body = AppendReply{.accepted = true, .index = index, .hint = {}};
      checks.sent({reply.group, reply.from, reply.to, reply});
      return !checks.violation();
    };
    EXPECT_TRUE(acknowledge(Index(1)));
    SafetyChecks after = checks;
    after.wrote(one);
    std::swap(checks, after);
    EXPECT_TRUE(acknowledge(Index(2)));
    std::swap(checks, after);
    ASSERT_FALSE(acknowledge(Index(2)));
    EXPECT_EQ(checks.violation()->check, "promises");
  }
}

// A reply of node 1 to node 2.
bool may_send(SafetyChecks& checks, Term term, const MessageBody& body) {
  Message reply;
  reply.from = one;
  reply.to = NodeId(2);
  reply.term = term;
  reply.body = body;
  checks.sent({reply.group, reply.from, reply.to, reply});
  return !checks.violation();
}

// The receiver would rely on a node that has forgotten its earlier promises.
// hazard: H30
TEST(SafetyChecks, ANodeWithAnotherDiskPromisesNothingBeforeItIsLetIn) {
  const MessageBody acknowledgement = AppendReply{.accepted = true, .index = Index(1), .hint = {}};
  for (const bool readmit : {false, true}) {
    SafetyChecks checks(3);
    checks.opened(one, two_entries(Term(2)));
    ASSERT_TRUE(may_send(checks, Term(2), acknowledgement));
    checks.disk_replaced(one);
    checks.opened(one, two_entries(Term(2)));
    if (readmit) checks.readmit(one);
    EXPECT_TRUE(may_send(checks, Term(2), AppendReply{.accepted = false, .index = Index(2), .hint = {}}));
    EXPECT_EQ(may_send(checks, Term(2), acknowledgement), readmit);
  }
}

// hazard: H51
TEST(SafetyChecks, SyncedEntriesThatADiskLosesAreMissingUntilTheyAreThereAgain) {
  SafetyChecks checks(3);
  checks.opened(one, two_entries(Term(2)));
  checks.disk_reverted(one);
  Recovered shorter = two_entries(Term(2));
  shorter.terms.pop_back();
  shorter.last = Index(1);
  checks.opened(one, shorter);
  EXPECT_EQ(checks.lost_entries(one), LostEntries::unnoticed);
  EXPECT_FALSE(checks.violation());

  // The node's knowledge counts once it is durable.
  WriteBatch notes;
  notes.notes = std::vector<std::byte>(1);
  checks.writes(one, notes);
  checks.happened(one, RaftEvent(EntriesLost{Index(1), {Term(2), Index(2)}}), nullptr);
  EXPECT_EQ(checks.lost_entries(one), LostEntries::unnoticed);
  checks.wrote(one);
  EXPECT_EQ(checks.lost_entries(one), LostEntries::known);

  WriteBatch again;
  again.entries = {{Index(2), Term(2), EntryKind::command, {}}};
  checks.writes(one, again);
  EXPECT_EQ(checks.lost_entries(one), LostEntries::known);
  checks.wrote(one);
  EXPECT_EQ(checks.lost_entries(one), LostEntries::none);
  EXPECT_FALSE(checks.violation());
}

// Entry 2 was made in term 2, and is committed in term 5 with an entry of that term.
class ACommittedEntry : public testing::Test {
 protected:
  ACommittedEntry() {
    const Genesis genesis = make_genesis("checks", {{.id = one}});
    Recovered found = two_entries(Term(4));
    found.configurations = {{Index(1), Term(1), EntryKind::genesis, encode(genesis)}};
    checks_.opened(one, found);
    const RaftOptions options{.id = one, .seed = 1};
    Raft raft = Raft::make(options, found, Instant()).value();
    raft.expire(Timer::election);
    for (Output output; raft.has_output();) {
      raft.take_output(output);
      if (!output.write) continue;
      checks_.writes(one, output.write->batch);
      checks_.wrote(one);
      raft.written(output.write->id);
    }
    EXPECT_TRUE(checks_.stepped(one, raft));
    EXPECT_EQ(checks_.committed_term(Index(2)), Term(2));
  }

  // Another node that was in `term` and also has entry 2 truncates it.
  void cut(Term term) {
    const NodeId two{2};
    checks_.opened(two, two_entries(term));
    WriteBatch batch;
    batch.hard_state = HardState{Term(6), nobody};
    batch.truncate_from = Index(2);
    batch.entries = {{Index(2), Term(3), EntryKind::command, {}}};
    checks_.writes(two, batch);
  }

  SafetyChecks checks_{3};
};

TEST_F(ACommittedEntry, IsNotCutByANodeOfItsTerm) {
  ASSERT_FALSE(checks_.violation());
  cut(Term(5));
  ASSERT_TRUE(checks_.violation());
  EXPECT_EQ(checks_.violation()->check, "state machine safety");
}

// The node was paused during terms 3 to 6, and now first receives messages of term 3's leader. Its copy was never
// counted.
TEST_F(ACommittedEntry, MayBeCutByANodeThatLagsBehindItsTerm) {
  cut(Term(2));
  EXPECT_FALSE(checks_.violation());
}

}  // namespace
}  // namespace keel::sim
