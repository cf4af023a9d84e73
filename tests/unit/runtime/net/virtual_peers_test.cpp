// The real connections between peers, on a network in memory and virtual time.
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "keel/conformance/transport_messages.hpp"
#include "runtime/net/memory_network.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "test_executor.hpp"

namespace keel::net {
namespace {

using namespace std::chrono_literals;
using conformance::first_group;
using testing::Contains;
using testing::HasSubstr;

constexpr NodeId first_id{1};
constexpr NodeId second_id{2};

struct VirtualPeer {
  VirtualPeer(MemoryFabric& fabric, Executor& executor, NodeId id, ClusterId cluster = conformance::transport_cluster)
      : network(fabric, executor, "10.0.0." + std::to_string(id.value())) {
    fabric.set_name("second", {"10.0.0.2"});
    TcpOptions options;
    options.self.cluster = cluster;
    options.self.node = id;
    options.log = [this](LogLevel, std::string_view line) { lines.emplace_back(line); };
    hub = std::make_shared<TcpHub>(network, std::move(options));
    EXPECT_TRUE(hub->listen("0.0.0.0:7101"));
    hub->attach(first_group, receiver);
    hub->members(first_group, std::vector<Member>{{.id = first_id, .address = "10.0.0.1:7101"},
                                                  {.id = second_id, .address = "second:7101"}});
  }
  [[nodiscard]] TcpPeerStats other() const { return hub->stats().peers.front(); }

  MemoryNetwork network;
  bool is_inside = false;
  conformance::RecordingReceiver receiver{is_inside};
  std::vector<std::string> lines;
  std::shared_ptr<TcpHub> hub;
};

class VirtualPeers : public testing::Test {
 protected:
  test::TestExecutor time_;
  MemoryFabric fabric_{time_, {.delay = 10ms}};
  VirtualPeer first_{fabric_, time_, first_id};
};

TEST_F(VirtualPeers, ShakeHandsInTwoRoundTripsAndCarryMessagesInOrder) {
  const VirtualPeer second(fabric_, time_, second_id);
  time_.advance(39ms);
  EXPECT_FALSE(first_.other().connected);
  time_.advance(1ms);
  EXPECT_TRUE(first_.other().connected && second.other().connected);

  const std::vector sent{conformance::with_entries(first_id, second_id, 2, 300'000),
                         conformance::with_entries(first_id, second_id, 1, 10)};
  const PeerMessage heartbeat = conformance::numbered(first_id, second_id, 1);
  for (const PeerMessage& message : {sent[0], sent[1], heartbeat})
    first_.hub->send(message);
  first_.hub->flush();
  time_.advance(1min);
  EXPECT_TRUE(second.receiver.messages() == (std::vector{heartbeat, sent[0], sent[1]}));
  EXPECT_EQ(first_.other().connects, 1u) << "keepalives hold an idle connection";
}

TEST_F(VirtualPeers, NoticeSilenceAndConnectAgain) {
  const VirtualPeer second(fabric_, time_, second_id);
  time_.advance(1s);
  fabric_.cut("10.0.0.2", "10.0.0.1");
  time_.advance(1500ms);
  EXPECT_FALSE(first_.other().connected);
  EXPECT_THAT(first_.lines, Contains(HasSubstr("nothing received for 1 s")));
  fabric_.heal("10.0.0.2", "10.0.0.1");
  time_.advance(2s);
  EXPECT_TRUE(first_.other().connected && second.other().connected);
}

TEST_F(VirtualPeers, RefuseAnotherClusterAndReachItsSuccessor) {
  {
    const VirtualPeer foreign(fabric_, time_, second_id, ClusterId(9));
    time_.advance(1s);
    EXPECT_FALSE(first_.other().connected);
    EXPECT_THAT(first_.lines, Contains(HasSubstr("node 2 at second:7101 refuses this node")));
  }
  const VirtualPeer second(fabric_, time_, second_id);
  time_.advance(1s);
  EXPECT_TRUE(first_.other().connected);
}

}  // namespace
}  // namespace keel::net
