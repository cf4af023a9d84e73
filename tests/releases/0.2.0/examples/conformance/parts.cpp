// Keel's test suites for the parts of a node. Replace the simulator's executor, InProcessTransport and MemoryLogStore by
// your own parts.
#include <keel/conformance/executor.hpp>
#include <keel/conformance/log_store.hpp>
#include <keel/conformance/transport.hpp>
#include <keel/sim/executor.hpp>
#include <keel/storage/memory_log_store.hpp>
#include <keel/transport/in_process.hpp>

using namespace keel;
using namespace keel::conformance;

namespace {

class MyExecutor {
 public:
  Executor& executor() { return executor_; }
  bool run_until(const std::function<bool()>& condition) {
    const sim::SimTime timeout = timeline_.now() + std::chrono::minutes(1);  // virtual
    while (!condition()) {
      if (timeline_.now() > timeout || !timeline_.step()) return false;
    }
    return true;
  }
  bool has_threads() { return false; }

 private:
  sim::Timeline timeline_;
  sim::Clock clock_{timeline_, Instant(), WallTime()};
  sim::SimExecutor executor_{timeline_, clock_, 1};
};
INSTANTIATE_TYPED_TEST_SUITE_P(Mine, ExecutorConformance, MyExecutor);

class MyTransport {
 public:
  Transport& start(NodeId node) {
    return *(running_[node] = std::make_unique<InProcessTransport>(exchange_, node, executor(node), limits));
  }
  void stop(NodeId node) { running_.erase(node); }
  Executor& executor(NodeId) { return loop_.executor(); }
  std::vector<Member> members() {
    std::vector<Member> members;
    for (const auto& [node, transport] : running_)
      members.push_back({.id = node});
    return members;
  }
  bool run_until(const std::function<bool()>& condition) { return loop_.run_until(condition); }
  std::size_t too_many_messages() { return limits.max_queued_messages + 1; }
  std::size_t too_many_bytes() { return limits.max_queued_bytes + 1; }

 private:
  static constexpr InProcessOptions limits{.max_queued_messages = 1000, .max_queued_bytes = 32u << 20};

  MyExecutor loop_;
  Exchange exchange_;
  std::map<NodeId, std::unique_ptr<InProcessTransport>> running_;
};
INSTANTIATE_TYPED_TEST_SUITE_P(Mine, TransportConformance, MyTransport);

class MyLog {
 public:
  std::unique_ptr<LogStore> make() {
    auto made = std::make_unique<MemoryLogStore>(loop_.executor(), durable_);
    store_ = made.get();
    return made;
  }
  void crash(std::unique_ptr<LogStore> store) { store.reset(); }
  bool run_until(const std::function<bool()>& done) { return loop_.run_until(done); }
  bool fail_writes() {
    store_->fail_with({ErrorCode::io, "write: broken", 0});
    return true;
  }

 private:
  MyExecutor loop_;
  std::shared_ptr<LogImage> durable_ = std::make_shared<LogImage>();
  MemoryLogStore* store_ = nullptr;
};
INSTANTIATE_TYPED_TEST_SUITE_P(Mine, LogStoreConformance, MyLog);

}  // namespace
