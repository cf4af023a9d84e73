// Keel's test suite for transports, with real sockets.
#include <keel/asio/executor.hpp>
#include <keel/conformance/transport.hpp>

#include "batch_transport.hpp"

namespace keel::conformance {
namespace {

// One loop for all nodes. The system chooses the ports, so a node that starts again has another address.
class Harness {
 public:
  Transport& start(NodeId node) {
    return *(running_[node] = start_transport(executor_, {transport_cluster, "127.0.0.1:0", max_bytes}).value());
  }
  void stop(NodeId node) { running_.erase(node); }
  Executor& executor(NodeId) { return executor_; }
  std::vector<Member> members() {
    std::vector<Member> members;
    members.reserve(running_.size());
    for (const auto& [node, transport] : running_)
      members.push_back({.id = node, .address = transport->address()});
    return members;
  }
  bool run_until(const std::function<bool()>& condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
    while (!condition()) {
      if (std::chrono::steady_clock::now() > deadline) return false;
      loop_.run_one_until(deadline);
    }
    return true;
  }
  std::size_t too_many_messages() { return max_bytes / 128; }  // no message is shorter
  std::size_t too_many_bytes() { return max_bytes + 1; }

 private:
  static constexpr std::size_t max_bytes = 20u << 20;

  boost::asio::io_context loop_;
  boost::asio::executor_work_guard<boost::asio::io_context::executor_type> busy_{loop_.get_executor()};
  AsioExecutor executor_{loop_};
  std::map<NodeId, std::unique_ptr<BatchTransport>> running_;
};

INSTANTIATE_TYPED_TEST_SUITE_P(Example, TransportConformance, Harness);

using Addresses = TransportConformance<Harness>;

TEST_F(Addresses, AMemberThatHasMovedIsAnsweredAtItsNewOne) {
  start_all({one, two});
  ASSERT_TRUE(connect(one, two));
  stop(two);
  start(two);
  introduce(two, {one, two});
  EXPECT_TRUE(is_answered(two, one));
}

TEST_F(Addresses, ANodeThatWaitsToBeAddedIsAnsweredAtItsOwn) {
  start(one);
  start(two);
  introduce(one, {one});
  introduce(two, {one});
  EXPECT_TRUE(is_answered(two, one));
}

TEST_F(Addresses, AnInvalidOneMakesThePeerUnreachable) {
  start(one);
  const std::vector<Member> members{{.id = two, .address = ""}};
  call(one, [&](Transport& transport) { transport.members(first_group, members); });
  EXPECT_TRUE(
      send_until([] { return std::vector{numbered(one, two, 1)}; }, [&] { return at(one).unreachable(two) > 0; }));
}

TEST_F(Addresses, OneThatIsInUseIsAnError) {
  start(one);
  const auto second = start_transport(harness_.executor(two), {transport_cluster, harness_.members()[0].address});
  ASSERT_FALSE(second);
  EXPECT_EQ(second.error().code, ErrorCode::io);
}

}  // namespace
}  // namespace keel::conformance
