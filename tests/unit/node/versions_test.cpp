// Members with different programs: versions of the state machine, limits of sessions, and commands that crash.
#include "programs.hpp"

namespace keel::test {
namespace {

using testing::HasSubstr;

using Versions = Programs;

TEST_F(Versions, ANewCommandIsRefusedUntilEveryMemberHasTheNewProgram) {
  start_all();
  for (const std::uint64_t id : {1, 2})
    start(id, {.version = 2});
  for (const std::uint64_t leads : {1, 3}) {
    lead(leads);
    const Index last = status(leads).raft.last;
    for (const std::uint64_t id : {1, 2}) {
      const auto refused = submit(id, "v2");
      EXPECT_EQ(refused->code(), ErrorCode::wrong_version);
      EXPECT_THAT(refused->text(), HasSubstr("upgrade member 3"));
    }
    EXPECT_EQ(status(leads).raft.last, last);
  }
  EXPECT_EQ(outcome_of(ErrorCode::wrong_version), Outcome::not_appended);
  start(3, {.version = 2});
  wait(5s);
  EXPECT_TRUE(submit(2, "v2")->ok());
}

TEST_F(Versions, ALeaderRefusesWhatAnOldProgramForwardsUnawares) {
  start_all();
  start(1, {.version = 2});
  lead(1);
  EXPECT_EQ(submit(3, "v2")->code(), ErrorCode::wrong_version);
}

TEST_F(Versions, CommandsSeeTheVersionAtTheirEntryAlsoInAReplayAndAfterASnapshot) {
  start_all();
  ASSERT_TRUE(submit(1, "version")->ok());
  start_all({.version = 2});
  ASSERT_TRUE(submit(1, "version")->ok());
  start_all({.version = 3});
  ASSERT_TRUE(submit(1, "version")->ok());
  EXPECT_EQ(machine(2).text(), "v1v2v3");
  compact(1);
  join(4, {.version = 4});
  ASSERT_TRUE(submit(1, "version")->ok());
  EXPECT_EQ(machine(4).text(), "v1v2v3stv3");
}

TEST_F(Versions, AMemberThatIsDownKeepsTheVersionDown) {
  start_all();
  crash(3);
  for (const std::uint64_t id : {1, 2})
    start(id, {.version = 2});
  lead(1);
  wait(3s);
  EXPECT_THAT(submit(1, "v2")->text(), HasSubstr("member 3 has not reported"));
  node(1).change_members({removal(3)}, {}, {});
  wait(1s);
  EXPECT_TRUE(submit(1, "v2")->ok());
}

TEST_F(Versions, AMemberMayGoBackUntilTheVersionHasRisen) {
  start_all();
  start(3, {.version = 2});
  wait(1s);
  start(3);
  for (const std::uint64_t id : {1, 2}) {
    wait(3s);
    start(id, {.version = 2});
  }
  wait(5s);
  EXPECT_EQ(status(3).members->machine_version, 1u);
}

TEST_F(Versions, AProgramThatIsTooOldDoesNotStartAndChangesNothing) {
  start_all({.version = 2});
  compact(3);
  crash(3);
  wait(1s);
  const std::vector<std::byte> notes = server(3).log_image->recovered().notes;
  const auto started = try_start(3, {});
  ASSERT_FALSE(started);
  EXPECT_EQ(started.error().code, ErrorCode::wrong_version);
  wait(1s);
  EXPECT_EQ(server(3).log_image->recovered().notes, notes);
  start(3, {.version = 2});
  wait(1s);
  EXPECT_TRUE(submit(3, "v2")->ok());
}

TEST_F(Versions, AJoinerThatIsTooOldStopsBeforeItAppliesANewCommand) {
  start_all({.version = 2});
  ASSERT_TRUE(submit(1, "v2")->ok());
  join(4);
  EXPECT_EQ(status(4).failure.value_or(Error{}).code, ErrorCode::wrong_version);
  EXPECT_EQ(machine(4).text(), "");
}

// A caller may retry `no_leader`, and must not be told `wrong_version` by a cluster that is about to have the version.
TEST_F(Versions, TheFirstCommandOfANewClusterWaitsForItsLevelAndVersion) {
  for (const std::uint64_t id : {1, 2, 3})
    start(id, {.version = 2});
  int accepted = 0;
  network().twice = [&](const PeerMessage& message) {  // tries at every step
    for (const char* command : {"old", "v2"}) {
      if (accepted >= 20) break;
      node(message.to.value()).submit(bytes_of(command), {}, [&](const Result<Applied>& applied) {
        accepted += applied ? 1 : 0;
        EXPECT_TRUE(applied || applied.error().code != ErrorCode::wrong_version) << applied.error().message;
      });
    }
    return false;
  };
  wait(5s);
  network().twice = nullptr;
  wait(1s);
  EXPECT_THAT(machine(1).text(), HasSubstr("v2"));
  EXPECT_EQ(machine(1).lowest_level(), newest_format);
}

TEST_F(Versions, ACommandThatTheFirstLeaderGetsEarlyWaitsForTheLevel) {
  for (const std::uint64_t id : {1, 2, 3})
    start(id);
  network().hold = [](const PeerMessage& message) { return is<AppendReply>(message); };
  while (status(1).raft.leader == nobody)
    wait(10ms);
  const std::array early{submit(1, "a"), submit(2, "b"), submit(3, "c")};
  network().hold = nullptr;
  network().deliver_held();
  wait(1s);
  for (const Command1& command : early)
    EXPECT_TRUE(command->ok()) << command->text();
  EXPECT_EQ(machine(1).lowest_level(), newest_format);
}

TEST_F(Versions, TheFirstCommandHasTheLowestVersionOfTheFounders) {
  for (const std::uint64_t id : {1, 2, 3})
    start(id, {.version = id == 3 ? 2u : 3u});
  network().hold = [](const PeerMessage& message) { return std::holds_alternative<MachineReport>(message.body); };
  while (status(1).raft.leader == nobody)
    wait(10ms);
  submit(1, "version");
  submit(2, "version");
  network().hold = nullptr;
  network().deliver_held();
  wait(1s);
  EXPECT_EQ(machine(1).text(), "v2v2");
}

TEST_F(Versions, ANewClusterServesAlthoughAFounderNeverReports) {
  network().hold = [](const PeerMessage& message) { return std::holds_alternative<MachineReport>(message.body); };
  start_all({.version = 2});
  wait(3s);
  EXPECT_TRUE(submit(1, "version")->ok());
  EXPECT_EQ(machine(1).text(), "v1");
}

TEST_F(Versions, MembersWithOtherSessionLimitsApplyTheSameCommands) {
  start(1, {.sessions = SessionLimits{.sessions = 2}});
  start(2, {.sessions = SessionLimits{.sessions = 1}});
  start(3, {.sessions = SessionLimits{.sessions = 100}});
  lead(1);
  EXPECT_EQ(verify(1), "equal: agrees agrees agrees");
  std::vector<std::uint64_t> ids;
  for (const std::uint64_t through : {2, 3, 1}) {
    const auto opened = submit(through, "", {.kind = EntryKind::session});
    ASSERT_TRUE(opened->ok());
    ids.push_back(std::stoull(session_reply(opened->result.value()->reply).value()));
  }
  compact(2);
  start(2, {.sessions = SessionLimits{.sessions = 7}});
  for (std::size_t i = 0; i < ids.size(); ++i)
    submit(1, std::to_string(i), {.session = ids[i], .sequence = session_sequence(1, 1)});
  for (const std::uint64_t id : {1, 2, 3})
    EXPECT_EQ(machine(id).text(), "st12");
  EXPECT_EQ(verify(1), "equal: agrees agrees agrees");
}

class Skipping : public Programs {
 protected:
  // Returns the index of a command at which every state machine has failed.
  Index poison(const Program& program = {}) {
    start_all(program);
    EXPECT_TRUE(submit(1, "a")->ok());
    const Index index = status(1).raft.last.next();
    node(1).submit(bytes_of("crash"), {}, {});
    submit(1, "b");
    for (const std::uint64_t id : {1, 2, 3})
      EXPECT_TRUE(status(id).failure);
    return index;
  }
  static Program skipping(Index index, bool has_snapshots = true) {
    return {.has_snapshots = has_snapshots, .adjust = [index](NodeOptions& options) { options.skip_entry = index; }};
  }
};

TEST_F(Skipping, TheEntryIsFoundAndThenSkippedByAllForGood) {
  const Index index = poison();
  Index last_tried;
  start(2, {.adjust = [&](NodeOptions& options) {
          options.internal.before_command = [&](Index at) { last_tried = at; };
        }});
  wait(3s);
  EXPECT_EQ(last_tried, index);
  start_all(skipping(index));
  wait(2s);
  EXPECT_EQ(observer(3).count("EntrySkipped"), 1u);
  EXPECT_EQ(status(3).check.value_or(StateCheck{}).outcome, CheckOutcome::equal);
  start_all();
  join(4);
  ASSERT_TRUE(submit(4, "c")->ok());
  for (const std::uint64_t id : {1, 2, 3, 4})
    EXPECT_EQ(machine(id).text(), "abc");
}

TEST_F(Skipping, TheLogRemembersItForAMachineWithoutSnapshots) {
  const Index index = poison({.has_snapshots = false});
  start_all(skipping(index, false));
  wait(2s);
  start_all({.has_snapshots = false});
  EXPECT_THAT(submit(2, "c")->text(), "succeeded");
  EXPECT_EQ(machine(3).text(), "abc");
}

TEST_F(Skipping, AMajorityIsEnoughAndTheRestFollowsWithoutTheOption) {
  const Index index = poison();
  for (const std::uint64_t id : {2, 3})
    start(id, skipping(index));
  wait(8s);
  EXPECT_TRUE(submit(2, "c")->ok());
  start(1);
  wait(2s);
  EXPECT_EQ(machine(1).text(), "abc");
}

TEST_F(Skipping, OneMemberAloneSkipsNothing) {
  start_all();
  ASSERT_TRUE(submit(1, "a")->ok());
  start(3, skipping(status(1).raft.last));
  wait(2s);
  node(1).transfer_leadership(NodeId(3), {});
  wait(5s);
  EXPECT_THAT(status(3).not_ready.value_or(Error{}).message, HasSubstr("skip"));
  EXPECT_TRUE(status(1).members->skipped.empty());
  EXPECT_TRUE(submit(1, "b")->ok());
  start(3);
  wait(1s);
  EXPECT_EQ(machine(3).text(), "ab");
}

TEST_F(Skipping, AMemberThatHadAppliedTheEntryIsFoundToDiffer) {
  start_all();
  ASSERT_TRUE(submit(1, "a")->ok());
  const Index index = status(1).raft.last;
  for (const std::uint64_t id : {2, 3})
    start(id, skipping(index));
  wait(5s);
  EXPECT_NE(status(1).differs_at, Index());
}

}  // namespace
}  // namespace keel::test
