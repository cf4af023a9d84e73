// What a server knows of its leader and its readiness, and the calls that concern them, on virtual time.
#include <algorithm>

#include "fixtures.hpp"

namespace keel::test {
namespace {

using namespace std::chrono_literals;
using testing::AllOf;
using testing::HasSubstr;

class KnownLeaders : public Diaries {
 protected:
  static std::string data_of(const Server& server) { return server.group().leader().value_or(KnownLeader()).data; }
  void found_with_data() {
    start_founders(3, [](ReplicaOptions& options) { options.member_data = "http:" + std::to_string(options.id); });
  }
};

TEST_F(KnownLeaders, TheViewAgreesWithTheStatusThroughElectionsAndPartitions) {
  start_founders(3);
  int unready = 0;
  const auto compare_for = [&](Duration time) {
    for (Duration passed{}; passed < time; passed += 7ms) {
      run_for(7ms);
      for (const Server& server : servers_) {
        const NodeStatus status = server.node().status();
        ASSERT_EQ(server.group().is_ready(), !status.not_ready) << log();
        ASSERT_EQ(server.group().leader().value_or(KnownLeader()).id, status.raft.leader) << log();
        unready += status.not_ready ? 1 : 0;
      }
    }
  };
  compare_for(4s);
  unready = 0;
  set_isolated(leader(), true);
  compare_for(5s);
  heal();
  compare_for(3s);
  EXPECT_GT(unready, 0);
  EXPECT_TRUE(std::ranges::all_of(servers_, [](const Server& each) { return each.group().is_ready(); }));
}

TEST_F(KnownLeaders, AClosingServerIsNotReady) {
  start_founders(3);
  const Server& server = leader();
  must(wait_until_ready(server, 5s));
  ASSERT_TRUE(server.group().is_ready());
  server.process->host.close({});
  EXPECT_FALSE(server.group().is_ready());
  EXPECT_EQ(error_of(wait_until_ready(server)).code, ErrorCode::stopping);
}

TEST_F(KnownLeaders, AWaitThatTimesOutGivesTheReason) {
  Server& server = add_next_server(1, {1, 2, 3});
  start_as_founder(server);
  const Error why = error_of(wait_until_ready(server, 3s));
  EXPECT_EQ(why.code, ErrorCode::timed_out);
  EXPECT_THAT(why.message, HasSubstr("no leader known"));
  EXPECT_FALSE(server.group().leader());
}

TEST_F(KnownLeaders, ATransferWaitsForALeaderAndMayBeRepeated) {
  start_founders(3);
  for (const std::uint64_t target : {2U, 3U, 3U}) {
    must(transfer(servers_[0], NodeId(target)));
    const KnownLeader known = servers_[0].group().leader().value_or(KnownLeader());
    EXPECT_EQ(known.id, NodeId(target));
    EXPECT_EQ(known.address, servers_[target - 1].address(7101));
    EXPECT_EQ(known.term, servers_[0].node().raft().term());
    EXPECT_FALSE(known.is_self);
  }
  EXPECT_TRUE(servers_[2].group().leader().value_or(KnownLeader()).is_self);
  EXPECT_EQ(error_of(transfer(servers_[0], NodeId(9))).code, ErrorCode::invalid);
}

TEST_F(KnownLeaders, ASnapshotHasWhatWasApplied) {
  start_founders(1);
  ASSERT_EQ(submit(leader(), "a"), "a");
  EXPECT_EQ(must(take_snapshot(leader())), leader().node().raft().commit());
}

TEST_F(KnownLeaders, EveryMemberLearnsTheDataOfEachLeader) {
  found_with_data();
  for (const Server& server : servers_) {
    must(wait_until_ready(server));
    EXPECT_EQ(data_of(server), "http:" + std::to_string(leader().options.id));
  }
  run_for(2s);
  for (const std::uint64_t target : {1U, 2U, 3U}) {
    must(transfer(servers_[0], NodeId(target)));
    EXPECT_EQ(data_of(servers_[0]), "http:" + std::to_string(target));
  }
}

TEST_F(KnownLeaders, DataIsRecordedOnlyAfterAStartAndOnlyIfItDiffers) {
  found_with_data();
  run_for(10s);
  Server& server = follower();
  const NodeId id(server.options.id);
  const auto after_a_while = [&] {
    run_for(10s);
    return leader().node().status();
  };
  const Index settled = after_a_while().members_index;
  start(server);
  EXPECT_EQ(after_a_while().members_index, settled);

  server.options.member_data = "moved";
  start(server);
  EXPECT_EQ(after_a_while().members->find(id)->data, "moved");

  must(await<Index>(
      [&](auto done) { server.calls().change_members({{.id = id, .data = "by hand"}}, {}, std::move(done)); }));
  EXPECT_EQ(after_a_while().members->find(id)->data, "by hand");

  server.options.member_data = std::string(256, 'x');
  EXPECT_THAT(error_of(try_start(server)).message, HasSubstr("member_data"));
}

TEST_F(Diaries, MembersWithDifferentListsShowBoth) {
  start_as_founder(add_next_server(1, {1, 2, 3}));
  Server& mistaken = add_next_server(2, {1, 2, 3});
  mistaken.options.members[3] = "10.0.0.33:7101";
  start_as_founder(mistaken);
  const std::string first_two = "1=10.0.0.1:7101,2=10.0.0.2:7101,";
  EXPECT_THAT(error_of(wait_until_ready(mistaken, 5s)).message,
              AllOf(HasSubstr("node 1 at 10.0.0.1:7101: it has other first members, " + first_two + "3=10.0.0.3:7101"),
                    HasSubstr("this node has " + first_two + "3=10.0.0.33:7101")));
}

}  // namespace
}  // namespace keel::test
