// When the TCP transport says that a peer's process has ended, on a network in memory.
#include <chrono>
#include <memory>
#include <optional>
#include <string>

#include <gtest/gtest.h>

#include "runtime/net/memory_network.hpp"
#include "runtime/transport/tcp/tcp_hub.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

using namespace std::chrono_literals;

class PeerProcess final : private TransportReceiver {
 public:
  PeerProcess(net::MemoryFabric& fabric, Executor& executor, std::uint64_t id, bool listens = true)
      : network_(fabric, executor, "10.0.0." + std::to_string(id)) {
    TcpOptions options;
    options.self.cluster = ClusterId(7);
    options.self.cluster_name = "peers";
    options.self.node = NodeId(id);
    hub_ = std::make_shared<TcpHub>(network_, options);
    EXPECT_TRUE(hub_->listen(listens ? "0.0.0.0:1" : "0.0.0.0:2"));
    hub_->attach(GroupId(), *this);
    hub_->members(GroupId(), std::vector<Member>{{.id = NodeId(1), .address = "10.0.0.1:1"},
                                                 {.id = NodeId(2), .address = "10.0.0.2:1"}});
  }
  // Since the last call.
  bool was_told() { return std::exchange(was_told_, false); }

 private:
  void on_message(PeerMessage /*message*/) override {}
  void on_unreachable(NodeId /*peer*/) override {}
  void on_stopped(NodeId /*peer*/) override { was_told_ = true; }

  net::MemoryNetwork network_;
  std::shared_ptr<TcpHub> hub_;
  bool was_told_ = false;
};

class StoppedPeer : public testing::Test {
 protected:
  void start_second(bool listens = true) {
    second_.emplace(fabric_, time_, 2, listens);
    time_.advance(2s);
    first_.was_told();
  }

  test::TestExecutor time_;
  net::MemoryFabric fabric_{time_, {}};
  PeerProcess first_{fabric_, time_, 1};
  std::optional<PeerProcess> second_;
};

TEST_F(StoppedPeer, IsReportedWithinMilliseconds) {
  start_second();
  time_.advance(1s);
  EXPECT_FALSE(first_.was_told());
  second_.reset();
  time_.advance(20ms);
  EXPECT_TRUE(first_.was_told());
}

TEST_F(StoppedPeer, IsNotOneThatIsCutOff) {
  start_second();
  fabric_.cut("10.0.0.1", "10.0.0.2");
  fabric_.cut("10.0.0.2", "10.0.0.1");
  time_.advance(10s);
  EXPECT_FALSE(first_.was_told());
}

TEST_F(StoppedPeer, IsNotOneThatRefusesButIsConnected) {
  start_second(false);
  time_.advance(10s);
  EXPECT_FALSE(first_.was_told());
}

}  // namespace
}  // namespace keel
