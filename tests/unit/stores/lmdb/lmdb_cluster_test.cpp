// Three nodes with the smallest LmdbLogStore and the default options keep taking commands.
#include "keel/conformance/log_store.hpp"
#include "keel/lmdb/lmdb_log_store.hpp"
#include "keel/node/node.hpp"
#include "keel/port/simple_machine.hpp"
#include "keel/storage/memory_snapshot_store.hpp"
#include "keel/transport/in_process.hpp"
#include "temporary_directory.hpp"
#include "test_executor.hpp"

namespace keel {
namespace {

// Waits for the store's thread in each call, so that the disk takes no virtual time.
class InstantLmdb final : public LogStore {
 public:
  InstantLmdb(const LmdbOptions& options, Executor& executor, const LogIdentity& owner)
      : executor_(executor), log_(options, own_executor_, owner) {}

  Result<Recovered> open() override { return log_.open(); }
  void write(WriteBatch batch, Completion<void> done) override {
    log_.write(std::move(batch), pass_on(std::move(done)));
    wait();
  }
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    log_.read(range, max_bytes, pass_on(std::move(done)));
    wait();
  }
  [[nodiscard]] LogStats stats() const override { return log_.stats(); }
  void close() override { log_.close(); }

 private:
  template <class T>
  Completion<T> pass_on(Completion<T> done) {
    is_done_ = false;
    return [this, done = std::move(done)](Result<T> result) mutable {
      is_done_ = true;
      executor_.post([done = std::move(done), result = std::move(result)]() mutable { done(std::move(result)); });
    };
  }
  void wait() {
    EXPECT_TRUE(own_executor_.run_until([this] { return is_done_; }));
  }

  Executor& executor_;
  test::TestExecutor own_executor_;
  LmdbLogStore log_;
  bool is_done_ = false;
};

struct Forgetful final : SimpleMachine {
  Reply execute(const Command&) override { return {}; }
  [[nodiscard]] std::optional<std::string> save() const override { return "nothing"; }
  bool load(std::string_view) override { return true; }
};

struct LmdbNode {
  LmdbNode(const Genesis& genesis, NodeId id, Exchange& exchange, Executor& executor)
      : log({directory.path() / "log.mdb", 16u << 20}, executor, {genesis.cluster_id(), GroupId(), id}),
        snapshots(executor),
        transport(exchange, id, executor),
        node(Node::bootstrap(genesis, {.raft = {.id = id, .seed = id.value()}}, {transport, log, machine, &snapshots},
                             executor)
                 .value()) {}

  test::TemporaryDirectory directory;
  InstantLmdb log;
  MemorySnapshotStore snapshots;
  InProcessTransport transport;
  Forgetful machine;
  std::unique_ptr<Node> node;
};

TEST(LmdbCluster, TakesSeveralTimesItsLimitInCommandsOfAnySize) {
  test::TestExecutor executor;
  Exchange exchange;
  const Genesis genesis = make_genesis("small", {{.id = NodeId(1), .address = "one:1"},
                                                 {.id = NodeId(2), .address = "two:1"},
                                                 {.id = NodeId(3), .address = "three:1"}});
  std::vector<std::unique_ptr<LmdbNode>> nodes;
  for (const Member& member : genesis.configuration.members)
    nodes.push_back(std::make_unique<LmdbNode>(genesis, member.id, exchange, executor));

  Random random(1);
  for (std::uint64_t total = 0; total < 40u << 20;) {
    const std::vector<std::byte> command(random.below(4) == 0 ? 3'000'000 : random.below(600'000));
    std::optional<Result<Applied>> ended;
    for (int tries = 0; tries < 100 && !(ended && *ended); ++tries) {
      if (ended) executor.advance(std::chrono::milliseconds(100));
      ended.reset();
      nodes[0]->node->submit(command, {}, [&ended](Result<Applied> applied) { ended = std::move(applied); });
      ASSERT_TRUE(executor.run_until([&ended] { return ended.has_value(); }));
    }
    ASSERT_TRUE(*ended) << "after " << total << " bytes: " << ended->error().message;
    total += command.size();
  }
  executor.advance(std::chrono::seconds(5));
  for (const auto& each : nodes) {
    const NodeStatus status = each->node->status();
    EXPECT_FALSE(status.not_ready) << status.not_ready->message;
    EXPECT_EQ(status.log.last, nodes[0]->log.stats().last);
    EXPECT_LE(std::filesystem::file_size(each->directory.path() / "log.mdb"), 16u << 20);
  }
}

}  // namespace
}  // namespace keel
