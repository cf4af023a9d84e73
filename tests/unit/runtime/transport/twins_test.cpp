// Several machines with the id of one member, on a network in memory.
#include <chrono>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "runtime/net/memory_network.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

const std::vector<Member>& twins_members() {
  static const std::vector<Member> members{
      {.id = NodeId(1), .address = "10.0.0.1:1", .directory = Incarnation(11)},
      {.id = NodeId(2), .address = "10.0.0.2:1", .added = Index(5), .directory = Incarnation(22)}};
  return members;
}

class TwinMachine final : private TransportReceiver {
 public:
  TwinMachine(net::MemoryFabric& fabric, Executor& executor, std::uint64_t id, const std::string& host,
              std::map<NodeId, std::string> listed = {}, bool is_copy = false)
      : id_(id), network_(fabric, executor, host) {
    TcpOptions options;
    options.self.cluster = ClusterId(7);
    options.self.cluster_name = "twins";
    options.self.node = id_;
    options.self.address = host + ":1";
    options.fallback_addresses = std::move(listed);
    options.on_hello = [this](const wire::Hello&) { ++greeted_; };
    hub_ = std::make_shared<TcpHub>(network_, options);
    EXPECT_TRUE(hub_->listen(options.self.address));
    hub_->attach(GroupId(), *this);
    std::vector<Member> members = twins_members();
    if (!is_copy) members[id - 1].address = options.self.address;  // its own log has it where it runs
    hub_->members(GroupId(), members);
  }

  // To the other id.
  void send(Incarnation directory, Index added) {
    Sender sender;
    sender.incarnation = directory;
    sender.added = added;
    hub_->send({GroupId(), id_, NodeId(3 - id_.value()), Introduction{}, sender});
    hub_->flush();
  }
  // As node 2, which knows node 1 by the directory `follower`.
  void send_heartbeat(Incarnation directory, Index added, Incarnation follower) {
    Sender sender;
    sender.incarnation = directory;
    sender.added = added;
    sender.peer = follower;
    Message heartbeat;
    heartbeat.from = id_;
    heartbeat.to = NodeId(1);
    heartbeat.term = Term(1);
    heartbeat.body = Heartbeat{};
    hub_->send({GroupId(), id_, NodeId(1), heartbeat, sender});
    hub_->flush();
  }
  void prefer(std::map<NodeId, std::string> listed, const std::string& first = twins_members()[0].address) {
    hub_->set_addresses(std::move(listed));
    hub_->prefer_changed_addresses(std::vector{Member{.id = NodeId(1), .address = first}});
  }
  [[nodiscard]] int greeted() const { return greeted_; }
  void set_members(const std::vector<Member>& members) { hub_->members(GroupId(), members); }
  [[nodiscard]] const TcpHub& hub() const { return *hub_; }
  [[nodiscard]] int received() const { return received_; }

 private:
  void on_message(PeerMessage /*message*/) override { ++received_; }
  void on_unreachable(NodeId /*peer*/) override {}

  const NodeId id_;
  net::MemoryNetwork network_;
  std::shared_ptr<TcpHub> hub_;
  int received_ = 0;
  int greeted_ = 0;
};

class Twins : public testing::Test {
 protected:
  void wait() { time_.advance(std::chrono::seconds(1)); }

  test::TestExecutor time_;
  net::MemoryFabric fabric_{time_, {}};
  TwinMachine first_{fabric_, time_, 1, "10.0.0.1"};
  TwinMachine replaced_{fabric_, time_, 2, "10.0.0.3"};
};

TEST_F(Twins, AMachineThatWasReplacedDoesNotCountAsTheMember) {
  wait();
  replaced_.send(Incarnation(21), Index());
  wait();
  ASSERT_EQ(first_.received(), 1);
  EXPECT_FALSE(first_.hub().is_connected(twins_members()[1]));
  const TwinMachine member(fabric_, time_, 2, "10.0.0.2");
  wait();
  EXPECT_TRUE(first_.hub().is_connected(twins_members()[1]));
}

TEST_F(Twins, ALinkLeavesAReplacedMachineThatSendsNothing) {
  wait();
  first_.send(Incarnation(11), Index());
  wait();
  ASSERT_EQ(replaced_.received(), 1);
  TwinMachine member(fabric_, time_, 2, "10.0.0.2");
  wait();
  member.send(Incarnation(22), Index(5));
  wait();
  first_.send(Incarnation(11), Index());
  wait();
  EXPECT_EQ(member.received(), 1);
  EXPECT_EQ(replaced_.received(), 1);
}

// The member may be silent because its own link has reached a machine that this one has replaced.
TEST_F(Twins, ALinkLeavesAReplacedMachineAlthoughTheMemberSendsNothing) {
  wait();
  first_.send(Incarnation(11), Index());
  time_.advance(std::chrono::minutes(1));
  ASSERT_EQ(replaced_.received(), 1);
  const TwinMachine member(fabric_, time_, 2, "10.0.0.2");
  time_.advance(std::chrono::minutes(1));
  first_.send(Incarnation(11), Index());
  wait();
  EXPECT_EQ(member.received(), 1);
  EXPECT_EQ(replaced_.received(), 1);
}

TEST_F(Twins, ALinkStaysWithAMemberThatHasMovedToAnotherAddress) {
  wait();
  replaced_.send(Incarnation(22), Index(5));
  time_.advance(std::chrono::minutes(1));
  EXPECT_EQ(first_.hub().stats().peers.at(0).connects, 1u);
}

TEST_F(Twins, MessagesGoToTheConfiguredAddressAndNotToAClone) {
  const TwinMachine member(fabric_, time_, 2, "10.0.0.2");
  TwinMachine clone(fabric_, time_, 2, "10.0.0.4");
  wait();
  replaced_.send(Incarnation(21), Index());
  clone.send(Incarnation(22), Index(5));
  wait();
  ASSERT_EQ(first_.received(), 2);
  first_.send(Incarnation(11), Index());
  wait();
  EXPECT_EQ(member.received(), 1);
  EXPECT_EQ(clone.received() + replaced_.received(), 0);
}

TEST_F(Twins, ACloneThatHasElectedItselfGetsNoMessages) {
  const TwinMachine member(fabric_, time_, 2, "10.0.0.2");
  TwinMachine clone(fabric_, time_, 2, "10.0.0.4");
  for (int round = 0; round < 2; ++round) {
    wait();
    first_.send(Incarnation(11), Index());
    wait();
    clone.send_heartbeat(Incarnation(22), Index(5), Incarnation(11));
  }
  EXPECT_EQ(member.received(), 2);
}

TEST_F(Twins, ALinkFollowsALeaderThatHasMovedAlthoughAnotherMachineAnswersAtItsOldAddress) {
  const TwinMachine silent(fabric_, time_, 2, "10.0.0.2");
  TwinMachine leader(fabric_, time_, 2, "10.0.0.4");
  const auto answer = [this] {
    wait();
    first_.send(Incarnation(11), Index());
    wait();
  };
  answer();
  replaced_.send_heartbeat(Incarnation(21), Index(), Incarnation(11));
  leader.send_heartbeat(Incarnation(23), Index(9), Incarnation(12));
  answer();
  ASSERT_EQ(silent.received(), 2) << "neither a replaced machine counts, nor the leader of another directory";
  leader.send_heartbeat(Incarnation(23), Index(9), Incarnation(11));
  answer();
  EXPECT_EQ(leader.received(), 1);
}

// Node 1 runs where the log says, and node 2 is down there.
class CopyElsewhere : public testing::Test {
 protected:
  bool is_heard(TwinMachine& machine) {
    time_.advance(std::chrono::minutes(1));
    machine.send(Incarnation(22), Index(5));
    time_.advance(std::chrono::seconds(1));
    return original_.received() > 0;
  }

  test::TestExecutor time_;
  net::MemoryFabric fabric_{time_, {}};
  TwinMachine original_{fabric_, time_, 1, "10.0.0.1"};
};

TEST_F(CopyElsewhere, IsNeitherHeardNorBelievedUntilTheLogHasItsAddress) {
  TwinMachine copy(fabric_, time_, 2, "10.1.0.2", {}, true);
  EXPECT_FALSE(is_heard(copy));
  EXPECT_EQ(original_.greeted(), 0) << "its Hello has its address for clients";
  auto moved = twins_members();
  moved[1].address = "10.1.0.2:1";
  original_.set_members(moved);
  EXPECT_TRUE(is_heard(copy));
  EXPECT_GT(original_.greeted(), 0);
}

TEST_F(CopyElsewhere, DoesNotFallBackOnTheAddressThatItsOptionsReplace) {
  TwinMachine copy(fabric_, time_, 2, "10.1.0.2", {}, true);
  copy.prefer({{NodeId(1), "10.1.0.1:1"}});
  auto moved = twins_members();
  moved[1].address = "10.1.0.2:1";
  copy.set_members(moved);
  EXPECT_FALSE(is_heard(copy)) << "the copied cluster has recorded this node's new address";
  moved[0].address = "10.1.0.1:1";
  copy.set_members(moved);
  moved[0].address = "10.0.0.1:1";
  copy.set_members(moved);
  EXPECT_TRUE(is_heard(copy)) << "an operator has moved node 1 back";
}

// Node 1 was the only first member. The log has node 2 at 10.0.0.2, where it runs.
TEST(AddressInOptions, OfALaterMemberIsNewerOnlyWhileThisNodeRunsElsewhere) {
  struct Case {
    std::string own_first;  // node 1's address at the founding
    bool is_copy;
    bool calls_recorded;
  };
  for (const Case& each :
       {Case{"10.1.0.1:1", false, true}, Case{"10.0.0.1:1", false, true}, Case{"10.0.0.1:1", true, false}}) {
    test::TestExecutor time;
    net::MemoryFabric fabric(time, {});
    TwinMachine first(fabric, time, 1, "10.1.0.1", {{NodeId(2), "10.1.0.2:1"}}, each.is_copy);
    first.prefer({{NodeId(1), "10.1.0.1:1"}, {NodeId(2), "10.1.0.2:1"}}, each.own_first);
    time.advance(std::chrono::seconds(5));
    const TwinMachine later(fabric, time, 2, "10.0.0.2");
    time.advance(std::chrono::seconds(5));
    EXPECT_EQ(first.greeted() > 0, each.calls_recorded) << each.own_first << " " << each.is_copy;
  }
}

}  // namespace
}  // namespace keel
