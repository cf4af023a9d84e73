// A state machine, gate or transport that stops the node while the node calls it.
#include <functional>

#include "whole_node_test.hpp"

namespace keel::test {
namespace {

class StoppingGate final : public AppendGate {
 public:
  explicit StoppingGate(std::function<void()> stop) : stop_(std::move(stop)) {}
  bool has(const Entry& /*entry*/) override { return false; }
  void stopped() override { is_stopped_ = true; }
  void fetch(const Entry& /*entry*/, NodeId /*from*/, Completion<void> /*done*/) override {
    late_fetches_ += is_stopped_ ? 1 : 0;
    stop_();
  }
  [[nodiscard]] bool is_stopped() const { return is_stopped_; }
  [[nodiscard]] int late_fetches() const { return late_fetches_; }

 private:
  const std::function<void()> stop_;
  bool is_stopped_ = false;
  int late_fetches_ = 0;
};

class StopInPart : public WholeNodeTest {};

TEST_F(StopInPart, NoSnapshotIsSavedAfterTheMachineHasStoppedTheNode) {
  notes.has_level_two = true;
  machine.quick = StateDigest{1, 7};
  begin();
  receive(Heartbeat{.commit = Index(4)});
  work();
  const std::size_t writes = log.writes.size();
  machine.in("snapshot", [&] { whole->stop(); });
  whole->take_snapshot(caller.take());
  work();
  EXPECT_EQ(log.closes, 1);
  EXPECT_EQ(store.saves.size(), 0u);
  EXPECT_EQ(log.writes.size(), writes);
}

TEST_F(StopInPart, ACommandIsRefusedIfTheGateStopsTheNode) {
  begin({.last = 4, .members = 1, .has_gate = true});
  whole->expire(Timer::election);
  work();
  ASSERT_TRUE(whole->status().raft.ready);
  user_gate.in_has = [&] { whole->stop(); };
  std::vector<ErrorCode> answers;
  whole->submit({}, {}, [&](const Result<Applied>& result) { answers.push_back(result.error().code); });
  EXPECT_TRUE(answers.empty()) << "no completion runs inside its call";
  whole.reset();
  work();
  EXPECT_EQ(answers, std::vector{ErrorCode::stopping});
}

TEST_F(StopInPart, AGateIsAskedForNothingAfterItHasStoppedTheNode) {
  StoppingGate gate([&] { whole->stop(); });
  prepare({.last = 4});
  parts.gate = &gate;
  whole = open().value();
  work();
  EXPECT_TRUE(gate.is_stopped());
  EXPECT_EQ(gate.late_fetches(), 0);
  whole.reset();
}

TEST_F(StopInPart, NoNotesAreWrittenAfterTheNodeHasFailedInASend) {
  start();
  raise_level();
  jobs().checker.digest_finished({Index(2), 1, 8});
  for (const std::uint64_t peer : {2, 3})
    report(peer, {.check = {Index(2), 1, 7}});
  const std::size_t writes = log.writes.size();
  transport.in_send = [&] { fail_node(); };
  run(jobs().checker);
  EXPECT_FALSE(node->runs());
  EXPECT_EQ(log.writes.size(), writes);
}

}  // namespace
}  // namespace keel::test
