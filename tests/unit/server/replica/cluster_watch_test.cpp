#include "server/group/cluster_watch.hpp"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace keel {
namespace {

using namespace std::chrono_literals;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

// The test sets the node's status, which is checked once a second.
class ClusterWatchTest : public testing::Test {
 protected:
  ClusterWatchTest() {
    status_.log.free_bytes = 1000;
    status_.raft.term = Term(1);
  }
  // The lines reported while `time` passes.
  std::vector<std::string> pass(Duration time) {
    std::vector<std::string> said;
    for (const Instant end = now_ + time; now_ < end;) {
      now_ += 1s;
      for (PeerStatus& peer : status_.raft.peers) {
        if (answers_) peer.last_heard = now_;
      }
      watch_.look(status_, now_, [&](LogSubject, std::string_view line) { said.emplace_back(line); });
    }
    return said;
  }
  void lead() {
    status_.raft.role = RoleName::leader;
    status_.raft.leader = NodeId(1);
    status_.raft.peers.resize(1);
    status_.raft.peers[0].id = NodeId(2);
  }
  void write_up_to(std::uint64_t index) { status_.raft.last = status_.raft.commit = Index(index); }

  Instant now_{1h};
  ClusterWatch watch_{10s, 20s, 100, now_};
  NodeStatus status_;
  bool answers_ = true;
};

TEST_F(ClusterWatchTest, TellsOnceThatThereIsNoLeaderAndOnceThatThereIsOneAgain) {
  status_.raft.leader = NodeId(2);
  EXPECT_THAT(pass(1min), IsEmpty());
  status_.raft.leader = nobody;
  EXPECT_THAT(pass(9s), IsEmpty()) << "an election";
  EXPECT_THAT(pass(1min), ElementsAre(HasSubstr("no leader for 10 s: this node cannot reach a majority")));
  status_.raft.leader = NodeId(3);
  EXPECT_THAT(pass(1min), ElementsAre(HasSubstr("node 3 leads in term 1")));
}

TEST_F(ClusterWatchTest, GivesTheOtherNodesTimeToStart) {
  EXPECT_THAT(pass(29s), IsEmpty());
  EXPECT_THAT(pass(1s), ElementsAre(HasSubstr("no leader")));
}

TEST_F(ClusterWatchTest, TellsOfASilentPeer) {
  lead();
  EXPECT_THAT(pass(1min), IsEmpty());
  answers_ = false;
  EXPECT_THAT(pass(9s), IsEmpty());
  EXPECT_THAT(pass(1min), ElementsAre("node 2 has not answered for 10 s"));
  answers_ = true;
  EXPECT_THAT(pass(1min), ElementsAre("node 2 answers again"));
}

TEST_F(ClusterWatchTest, TellsOfAPeerThatAnswersAndCannotKeepUp) {
  lead();
  write_up_to(1000);
  EXPECT_THAT(pass(9s), IsEmpty()) << "it may catch up";
  EXPECT_THAT(pass(1min), ElementsAre(HasSubstr("node 2 answers but lags by more than 10 s (1000 entries)")));
  status_.raft.peers[0].match = Index(1000);
  EXPECT_THAT(pass(1min), ElementsAre("node 2 has caught up"));
}

// Under load a healthy peer always lags by a few entries.
TEST_F(ClusterWatchTest, SaysNothingOfAPeerThatFollowsAtADistance) {
  lead();
  for (std::uint64_t index = 100; index < 10'000; index += 100) {
    write_up_to(index);
    status_.raft.peers[0].match = Index(index - 100);
    EXPECT_THAT(pass(1s), IsEmpty()) << index;
  }
}

TEST_F(ClusterWatchTest, TellsWhatIsFull) {
  status_.raft.leader = NodeId(2);
  status_.log.free_bytes = 199;
  EXPECT_THAT(pass(1min),
              ElementsAre(HasSubstr("restart this node with a larger limit (`WriteAheadLogOptions::max_log_bytes`)")));
  status_.log.free_bytes = 250;
  EXPECT_THAT(pass(1min), IsEmpty()) << "it may go up and down";
  status_.log.free_bytes = 300;
  EXPECT_THAT(pass(1min), ElementsAre("there is space for the log again"));
  status_.log.free_bytes = 0;
  status_.log.disk_limits = true;
  EXPECT_THAT(pass(1min), ElementsAre(HasSubstr("this node's disk is almost full")));
}

TEST_F(ClusterWatchTest, NamesTheFollowerWhoseDiskIsFull) {
  lead();
  status_.peer_fitness[NodeId(2)] = Fitness::fit;
  EXPECT_THAT(pass(5s), IsEmpty());
  status_.peer_fitness[NodeId(2)] = Fitness::full;
  EXPECT_THAT(pass(5s), ElementsAre(HasSubstr("node 2 has almost no space left for its log")));
  status_.peer_fitness[NodeId(2)] = Fitness::loading;
  EXPECT_THAT(pass(5s), IsEmpty());
  status_.peer_fitness[NodeId(2)] = Fitness::fit;
  EXPECT_THAT(pass(5s), ElementsAre("node 2 has space for its log again"));
}

TEST_F(ClusterWatchTest, DoesNotBlameTheNetworkOnARemovedNode) {
  status_.is_member = false;
  EXPECT_THAT(pass(1min), ElementsAre(HasSubstr("was removed from the cluster")));
}

}  // namespace
}  // namespace keel
