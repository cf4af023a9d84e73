// ReplicaOptions::exactly_once and CallOptions::expected_term, on virtual time.
#include <map>
#include <vector>

#include "core/base/byte_text.hpp"
#include "fixtures.hpp"
#include "runtime/machine/session_numbers.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;

class ExactlyOnce : public Diaries {
 protected:
  void found(std::uint64_t count, std::optional<SessionLimits> limits = {}) {
    start_founders(count, [&](ReplicaOptions& options) { options.sessions = limits; });
  }
  std::vector<std::string> submit_all(const Server& server, std::vector<std::string> commands,
                                      std::optional<Term> term = {}) {
    std::vector<std::string> replies;
    for (const Result<Applied>& each : must(await<CallQueue::Results>([&](Completion<CallQueue::Results> done) {
           server.calls().submit_all(std::move(commands), 10s, std::move(done), term);
         })))
      replies.push_back(shown(each));
    return replies;
  }
  // The command is applied, but its server learns of that only from a snapshot, which leaves the outcome unknown.
  Outcome lose_reply(const Server& server) {
    Server& first = leader();
    const std::size_t before = first.process->machine.text().size();
    fabric_.cut(first.computer.host, server.computer.host);
    Outcome outcome = begin(server, "b", {.timeout = 50s});
    EXPECT_TRUE(run_until([&] { return first.process->machine.text().size() > before; }));
    heal_by_snapshot(first);
    return outcome;
  }
  void heal_by_snapshot(Server& first) {
    run_for(5s);  // the leader keeps its log for a follower that has answered lately
    for (const char* command : {"c", "d", "e"}) {
      submit(first, command);
      must(take_snapshot(first));
    }
    heal();
  }
};

TEST_F(ExactlyOnce, CommandsThatWaitForTheSessionShareItAndKeepTheirOrder) {
  found(3);
  const Server& server = follower();
  run_for(1s);
  const Index before = server.node().raft().commit();
  const Outcome first = begin(server, "a");
  EXPECT_THAT(submit_all(server, {"b", "c"}), ElementsAre("ab", "abc"));
  EXPECT_EQ(end(first), "a");
  EXPECT_EQ(server.node().raft().commit(), before + 4) << "one entry opens the session";
}

TEST_F(ExactlyOnce, ACommandWithAnUnknownOutcomeIsRepeatedAndAppliedOnce) {
  found(3);
  const Server& server = follower();
  ASSERT_EQ(submit(server, "a"), "a");
  EXPECT_EQ(end(lose_reply(server)), "ab");
  EXPECT_GT(server.node().status().snapshot, Index());
  EXPECT_EQ(submit(server, "f"), "abcdef");
}

TEST_F(ExactlyOnce, AnExpiredSessionIsRenewed) {
  found(3, SessionLimits{.sessions = 1});
  std::string expected;
  for (const std::size_t place : {0U, 1U, 0U, 2U, 1U})
    EXPECT_EQ(submit(servers_[place], "x"), expected += "x");
}

TEST_F(ExactlyOnce, ACommandThatAnExpiredSessionMayHaveAppliedIsNotRepeated) {
  found(3, SessionLimits{.sessions = 1});
  const Server& server = follower();
  ASSERT_EQ(submit(server, "a"), "a");
  EXPECT_EQ(end(lose_reply(server)), "leadership_lost");
  EXPECT_EQ(submit(server, "f"), "abcdef");
}

TEST_F(ExactlyOnce, WithoutALeaderEachCommandEndsAtItsOwnTimeoutAndIsNotApplied) {
  found(3);
  const Server& server = leader();
  set_isolated(server, true);
  const Outcome patient = begin(server, "a", {.timeout = 50s});
  EXPECT_EQ(submit(server, "b", {.timeout = 200ms}), "no_leader");
  run_for(15s);
  heal();
  EXPECT_EQ(end(patient), "a");
}

TEST_F(ExactlyOnce, ClosingEndsTheCommandsThatWaitForTheSession) {
  found(3);
  Server& server = leader();
  set_isolated(server, true);
  const Outcome waiting = begin(server, "a", {.timeout = 50s});
  run_for(10ms);
  close(server);
  EXPECT_EQ(end(waiting), "stopping");
}

TEST_F(ExactlyOnce, ABusyLeaderGetsNoCommandWithoutASession) {
  const std::string large(4000, 'x');
  start_founders(3, [&](ReplicaOptions& options) {
    add_tuning(options, [&](ReplicaSettings& settings) {
      // After `large` there is room for one letter, but not for a new session.
      settings.node.raft.max_entry_bytes = large.size();
      settings.node.raft.max_uncommitted_bytes = large.size() + (2 * Log::entry_overhead) + 1;
    });
  });
  run_for(5s);
  Server& server = leader();
  set_isolated(server, true);
  server.node().submit(as_bytes(large), {}, {});
  const Outcome outcome = begin(server, "a");
  run_for(30ms);
  heal();
  EXPECT_TRUE(end(outcome) == large + "a");
  EXPECT_NE(server.process->machine.last_sequence(), 0U);
}

// Half of the commands are in the replicas' own sessions, and half in sessions that their callers have opened.
TEST_F(ExactlyOnce, OverloadAndPartitionsRepeatAndLoseNothing) {
  start_founders(3, [](ReplicaOptions& options) {
    add_tuning(options, [](ReplicaSettings& settings) { settings.node.max_waiting_commands = 3; });
  });
  ASSERT_EQ(submit(leader(), ""), "");
  run_for(1s);
  using Session = std::shared_ptr<CallQueue::Session>;
  std::vector<Session> sessions;
  for (const Server& server : servers_) {
    sessions.push_back(
        must(await<Session>([&](Completion<Session> done) { server.calls().open_session(std::move(done)); })));
  }
  sim::Random random(1);
  std::map<std::string, Outcome> outcomes;
  for (int round = 0; round < 40; ++round) {
    for (int count = 0; count < 20; ++count) {
      const std::string command = fmt::format("<{}>", outcomes.size());
      const std::size_t place = random.below(size());
      if (count % 2 == 0) {
        outcomes[command] = begin(servers_[place], command, {.timeout = 200s});
        continue;
      }
      const Outcome outcome = outcomes[command] = std::make_shared<Outcome::element_type>();
      servers_[place].calls().submit(sessions[place], command, 200s,
                                     [outcome](Result<Applied> result) { *outcome = std::move(result); });
    }
    run_for(random.between(Duration(), Duration(10ms)));
    set_isolated(servers_[random.below(size())], true);
    run_for(random.between(Duration(), Duration(3s)));
    must(take_snapshot(servers_[random.below(size())]));
    heal();
  }
  for (const auto& [command, outcome] : outcomes)
    ASSERT_THAT(end(outcome), testing::EndsWith(command));
  const std::string text = submit(leader(), "");
  for (const auto& [command, outcome] : outcomes) {
    EXPECT_TRUE(text.starts_with(end(outcome))) << command;
    EXPECT_EQ(text.find(command), text.rfind(command)) << command;
  }
}

class ExactlyOnceOnFullDisks : public ExactlyOnce {
 protected:
  // A log looks at its free space regularly only if that was low at its start.
  void found_on_small_disks(std::uint64_t count) {
    found(count);
    run_for(5s);
    leave_free(16U << 20);
    for (Server& server : servers_)
      start(server);
    must(wait_until_ready(leader()));
  }
  // Leaves space for commands that free some, but none for a new session.
  void fill_disks() {
    leave_free(7U << 20);
    const std::uint64_t eighth = NodeOptions().min_free_bytes / 8;
    EXPECT_THAT(leader().node().status().log.free_bytes,
                testing::AllOf(testing::Gt(6 * eighth), testing::Lt(7 * eighth)));
  }
  void enlarge_disks() { leave_free(1U << 30); }
  void leave_free(std::uint64_t bytes) {
    for (Server& server : servers_)
      server.computer.media.set_capacity(server.computer.media.used_bytes() + bytes);
    run_for(5s);
  }
};

TEST_F(ExactlyOnceOnFullDisks, ACommandThatFreesSpaceNeedsNoNewSession) {
  found_on_small_disks(3);
  fill_disks();
  EXPECT_EQ(submit(leader(), "a", {.timeout = 1s}), "overloaded");
  EXPECT_EQ(submit(leader(), "-"), "-");
  EXPECT_EQ(submit(follower(), "-"), "--");
  EXPECT_EQ(leader().process->machine.last_sequence(), 0U);
  enlarge_disks();
  EXPECT_EQ(submit(leader(), "b"), "--b");
  EXPECT_NE(leader().process->machine.last_sequence(), 0U) << "the session opens as soon as it fits";
}

TEST_F(ExactlyOnceOnFullDisks, ALeaderWithSpaceRefusesACommandThatIsOnlyToFreeSome) {
  found(1);
  must(wait_until_ready(leader()));
  const auto refused = await<Applied>([&](Completion<Applied> done) {
    leader().node().submit(as_bytes(std::string_view("-")), {.sequence = only_to_free_space}, std::move(done));
  });
  EXPECT_EQ(shown(refused), "overloaded");
}

TEST_F(ExactlyOnceOnFullDisks, ACommandWithoutASessionIsNotRepeated) {
  found_on_small_disks(3);
  fill_disks();
  Server& first = leader();
  const Server& server = follower();
  const Index before = first.node().raft().log().last().index;
  const Outcome outcome = begin(server, "-", {.timeout = 50s});
  ASSERT_TRUE(run_until([&] { return first.node().raft().log().last().index > before; }));
  fabric_.cut(first.computer.host, server.computer.host);
  enlarge_disks();
  heal_by_snapshot(first);
  EXPECT_EQ(end(outcome), "leadership_lost");
  EXPECT_EQ(submit(server, "f"), "-cdef");
}

TEST_F(ExactlyOnceOnFullDisks, ACommandThatFreesSpacePassesThoseThatWaitForSpace) {
  found_on_small_disks(3);
  std::string expected;
  for (const Server* const server : {&leader(), &follower()}) {
    ASSERT_EQ(submit(*server, "a"), expected += "a");
    fill_disks();
    std::vector<Outcome> waiting(100);
    std::ranges::generate(waiting, [&] { return begin(*server, "b", {.timeout = 50s}); });
    run_for(3s);
    EXPECT_EQ(submit(*server, "-", {.timeout = 100ms}), expected += "-");
    enlarge_disks();
    for (const Outcome& each : waiting)
      EXPECT_EQ(end(each), "overloaded");
    EXPECT_EQ(submit(*server, "c"), expected += "c") << "none of them is applied after it";
  }
}

TEST_F(ExactlyOnceOnFullDisks, OnlyACommandThatFreesSpacePassesALargeOne) {
  found_on_small_disks(1);
  ASSERT_EQ(submit(leader(), "a"), "a");
  leave_free(11U << 20);
  const Outcome large = begin(leader(), std::string(4U << 20, 'x'), {.timeout = 50s});
  EXPECT_EQ(submit(leader(), "b", {.timeout = 1s}), "overloaded");
  EXPECT_EQ(submit(leader(), "-", {.timeout = 100ms}), "a-");
  enlarge_disks();
  EXPECT_EQ(end(large), "overloaded");
}

TEST_F(ExactlyOnceOnFullDisks, ACommandThatStartsDuringTheCloseStaysBehindThoseThatWait) {
  found_on_small_disks(1);
  ASSERT_EQ(submit(leader(), "a"), "a");
  leave_free(11U << 20);
  begin(leader(), std::string(4U << 20, 'x'), {.timeout = 50s});
  run_for(10ms);
  const Outcome small = begin(leader(), "b", {.timeout = 1s});
  leader().calls().close();
  EXPECT_EQ(end(small), "overloaded");
}

TEST_F(ExactlyOnceOnFullDisks, ACommandWithoutASessionEndsThoseThatItPasses) {
  found_on_small_disks(1);
  fill_disks();
  const Outcome before = begin(leader(), "a", {.timeout = 50s});
  const Outcome deletion = begin(leader(), "-");
  const Outcome after = begin(leader(), "b", {.timeout = 50s});
  EXPECT_EQ(end(deletion), "-");
  enlarge_disks();
  EXPECT_EQ(end(before), "overloaded");
  EXPECT_EQ(end(after), "-b");
}

class ExpectedTerm : public ExactlyOnce, public testing::WithParamInterface<bool> {};

TEST_P(ExpectedTerm, KeepsACommandOutOfEveryOtherTerm) {
  start_founders(3, [](ReplicaOptions& options) { options.exactly_once = GetParam(); });
  const Server& server = follower();
  const Term term = leader().node().raft().term();
  EXPECT_EQ(submit(server, "a", {.expected_term = term}), "a");
  EXPECT_THAT(submit_all(server, {"b"}, term), ElementsAre("ab"));
  must(transfer(server, NodeId(server.options.id)));
  const Instant before = server.process->platform.executor().now();
  EXPECT_EQ(submit(server, "c", {.expected_term = term}), "wrong_term");
  EXPECT_THAT(submit_all(server, {"d", "e"}, term), ElementsAre("wrong_term", "wrong_term"));
  EXPECT_LT(server.process->platform.executor().now() - before, 1s) << "the refusal is final";
  EXPECT_EQ(submit(server, "f"), "abf");
}

INSTANTIATE_TEST_SUITE_P(WithAndWithoutSessions, ExpectedTerm, testing::Bool());

}  // namespace
}  // namespace keel::test
