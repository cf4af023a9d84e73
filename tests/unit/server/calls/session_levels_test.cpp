// How a cluster from below format level 5 gets its sessions, or keeps them, on virtual time.
#include "fixtures.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;
using testing::HasSubstr;

class SessionLevels : public Diaries {
 protected:
  using Session = std::shared_ptr<CallQueue::Session>;

  void found_at_level_four(const std::function<void(ReplicaOptions&)>& change = [](ReplicaOptions&) {}) {
    start_founders(3, [&](ReplicaOptions& options) {
      add_tuning(options, [](ReplicaSettings& settings) { settings.node.internal.max_automatic_format = 4; });
      change(options);
    });
  }
  void raise_level() {
    run_for(2s);
    must(await<Index>([&](Completion<Index> done) {
      leader().calls().change_members({}, {.cluster = {.format_level = 5}}, std::move(done));
    }));
    run_for(1s);
  }
  void restart_from_snapshot(Server& server) {
    run_for(1s);
    must(take_snapshot(server));
    start(server);
  }
  // Submits "x".
  bool uses_session(const Server& server) {
    EXPECT_EQ(submit(server, "x"), expected_ += "x");
    return server.process->machine.last_sequence() != 0;
  }
  bool members_agree() {
    run_for(2s);
    const auto verify = [&](Completion<StateCheck> done) { leader().calls().verify(10s, std::move(done)); };
    return must(await<StateCheck>(verify)).outcome == CheckOutcome::equal;
  }

  std::string expected_;
};

TEST_F(SessionLevels, AClusterWithoutSessionsGetsThemAtLevelFive) {
  found_at_level_four();
  for (const Server& server : servers_)
    EXPECT_FALSE(uses_session(server));
  const auto open = [&](Completion<Session> done) { follower().calls().open_session(std::move(done)); };
  EXPECT_THAT(error_of(await<Session>(open)).message, HasSubstr("format_level=5"));
  restart_from_snapshot(servers_[0]);
  EXPECT_FALSE(uses_session(servers_[0])) << "the command has waited until the replica knew its cluster";
  EXPECT_EQ(servers_[0].node().snapshots().back().bytes, 3U) << "release 0.6 must load the snapshot";
  raise_level();
  restart_from_snapshot(servers_[1]);
  for (const Server& server : servers_)
    EXPECT_TRUE(uses_session(server));
  restart_from_snapshot(servers_[2]);
  EXPECT_TRUE(members_agree());
}

class SessionLevelsWithOption : public SessionLevels, public testing::WithParamInterface<bool> {};
INSTANTIATE_TEST_SUITE_P(UsedOrNot, SessionLevelsWithOption, testing::Bool());

TEST_P(SessionLevelsWithOption, AClusterKeepsItsSessionsAndNeedsNoOptionAtLevelFive) {
  found_at_level_four([](ReplicaOptions& options) {
    options.sessions.emplace();
    options.exactly_once = GetParam();
  });
  run_for(2s);
  leader().node().submit({}, {}, {});  // a command before the first session
  run_for(1s);
  EXPECT_EQ(uses_session(leader()), GetParam());
  restart_from_snapshot(servers_[0]);
  EXPECT_GT(servers_[0].node().snapshots().back().bytes, 1U) << "release 0.6 needs a table, even an empty one";
  raise_level();
  for (const std::size_t place : {0U, 1U}) {
    servers_[place].options.sessions.reset();
    servers_[place].options.exactly_once = true;
    start(servers_[place]);
  }
  EXPECT_TRUE(members_agree());
  EXPECT_TRUE(uses_session(servers_[1]));
  EXPECT_TRUE(members_agree());
}

}  // namespace
}  // namespace keel::test
