// Requests to join that arrive late, or all at once.
#include "histories.hpp"

namespace keel::test {
namespace {

class LateJoin : public Histories {
 protected:
  void begin() {
    const Cluster cluster = found({1, 2, 3});
    leader_ = cluster.at(cluster.front()->node().raft().leader().value() - 1);
    follower_ = leader_->options.id % 3 + 1;
  }
  [[nodiscard]] bool is_voter(std::uint64_t id) const {
    const keel::Cluster& members = leader_->node().raft().cluster();
    return members.is_voter(NodeId(id)) && !members.joint();
  }
  [[nodiscard]] bool is_member(std::uint64_t id) const {
    return leader_->node().raft().cluster().is_member(NodeId(id));
  }
  void remove_once_joined(std::uint64_t id) {
    ASSERT_TRUE(run_until([&] { return is_voter(id); }));
    change({.id = NodeId(id), .role = MemberRole::none, .hold = false});  // a hold would hide a late request
  }
  void change(const MemberChange& member) {
    must(await<Index>([&](auto done) { leader_->calls().change_members({member}, {}, std::move(done)); }));
  }
  void join_through(Server& joiner, std::uint64_t id) {
    joiner.options.join_through = {address_of(id) + ":9101"};
    start({&joiner});
  }

  Server* leader_ = nullptr;
  std::uint64_t follower_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Level, LateJoin, format_levels());

TEST_P(LateJoin, ARequestThatWaitedInAPartitionDoesNotUndoARemoval) {
  begin();
  change({.id = NodeId(1), .data = "changed since the founding"});
  Server& joiner = add_server(4, {});
  join_through(joiner, follower_);
  run_for(400ms);
  set_cut(follower_, leader_->options.id, true);
  run_for(300ms);
  join_through(joiner, leader_->options.id);
  remove_once_joined(4);
  joiner.stop();
  set_cut(follower_, leader_->options.id, false);
  EXPECT_FALSE(run_until([&] { return is_member(4); }, 40s)) << logs();
}

TEST_P(LateJoin, ANodeWhoseAnswerWasLostDoesNotAskAgainAfterItsRemoval) {
  begin();
  Server& joiner = add_server(4, {});
  join_through(joiner, follower_);
  ASSERT_TRUE(run_until([&] { return is_member(4); }));
  set_cut(follower_, 4, true);
  remove_once_joined(4);
  run_for(185s);
  set_cut(follower_, 4, false);
  EXPECT_FALSE(run_until([&] { return is_member(4); }, 20s)) << logs();
}

TEST_P(LateJoin, ANodeJoinsRightAfterItsIdWasRemoved) {
  begin();
  change({.id = NodeId(4), .role = MemberRole::learner, .address = address_of(4) + ":7101"});
  run_for(3s);
  change({.id = NodeId(4), .role = MemberRole::none, .hold = false});
  join_through(add_server(4, {}), follower_);
  EXPECT_TRUE(run_until([&] { return is_voter(4); })) << logs();
}

TEST_P(LateJoin, NodesThatAskAtOnceAllJoinSoon) {
  begin();
  for (std::uint64_t id = 4; id <= 9; ++id)
    join_through(add_server(id, {}), follower_);
  EXPECT_TRUE(run_until([&] { return leader_->node().raft().cluster().incoming().size() == 9; }, 3s)) << logs();
}

}  // namespace
}  // namespace keel::test
