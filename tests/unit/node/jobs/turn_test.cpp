#include "core/base/assert.hpp"
#include "whole_node_test.hpp"

namespace keel::test {
namespace {

struct FailureCounter final : Observer {
  void on_event(const Event& event) override { count += std::holds_alternative<NodeFailed>(event.what) ? 1 : 0; }

  int count = 0;
};

class TurnTest : public WholeNodeTest {
 protected:
  // The flush comes after the turn has delivered its results and events.
  void fail_in_flush() {
    transport.in_flush = [] { throw InvariantBroken("planned by the test"); };
    receive(Heartbeat{.commit = {}, .round = 1});
    work();
  }
};

TEST_F(TurnTest, SeveralInputsAndAWriteThatEndsAtOnceTakeOneTask) {
  begin();
  log.in_write = [this] { log.writes.back().done({}); };
  receive_entry();
  receive_entry();
  EXPECT_TRUE(executor.run_one());
  EXPECT_EQ(whole->raft().log().stable().value(), 6u);
  EXPECT_FALSE(executor.run_one());
}

TEST_F(TurnTest, ASnapshotComesBeforeTheNextBatch) {
  machine.is_slow = true;
  options.max_apply_entries = 1;
  begin({.last = 9});
  receive(Heartbeat{.commit = Index(9)});
  work();
  whole->take_snapshot(caller.take());
  work();
  machine.batches.back()(Replies(1));
  work();
  ASSERT_EQ(store.saves.size(), 1u);
  EXPECT_EQ(store.saves[0].base.position.index.value(), 2u);
  EXPECT_EQ(machine.seen, (Numbers{2, 3}));
}

TEST_F(TurnTest, AFailureAtTheEndOfATurnStillReachesTheCallers) {
  begin();
  whole->take_snapshot(caller.take());
  fail_in_flush();
  EXPECT_TRUE(caller.failed(ErrorCode::failed));
}

TEST_F(TurnTest, AFailureAtTheEndOfATurnStillReachesTheObservers) {
  begin();
  FailureCounter failures;
  whole->add_observer(failures);
  fail_in_flush();
  whole->remove_observer(failures);
  EXPECT_EQ(failures.count, 1);
}

TEST_F(TurnTest, TheEarlierOfTimeoutAndDeadlineEndsACall) {
  begin();
  receive(Heartbeat{});
  whole->read({.timeout = 100ms, .deadline = now() + 500ms}, caller.take());
  whole->read({.timeout = 500ms, .deadline = now() + 100ms}, caller.take());
  executor.advance(99ms);
  EXPECT_TRUE(caller.none());
  executor.advance(1ms);
  EXPECT_EQ(caller.all.size(), 2u);
}

}  // namespace
}  // namespace keel::test
