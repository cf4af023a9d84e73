#include "server/group/machine_drain.hpp"

#include <utility>

#include "runtime/machine/stack.hpp"

namespace keel {

// An empty query serves as a barrier, because a query runs after all earlier calls.
void MachineDrain::drain(Task done) {
  is_draining_ = true;
  done_ = std::move(done);
  inner().run_read_query(
      {}, [](ReadPoint) {},
      [this] {
        is_idle_ = true;
        if (timer_ != TimerId()) finish();
      });
  if (is_idle_) return finish();
  const bool may_drop_barrier = tasks_ != nullptr && tasks_->has_failed();
  timer_ = executor_.at(executor_.now() + (may_drop_barrier ? Duration() : longest_wait), [this] { halt(); });
}

// The caller of a query that is dropped may stop the node, which cancels the timer.
void MachineDrain::halt() {
  timer_ = executor_.at(executor_.now() + std::chrono::milliseconds(20), [this] { halt(); });
  if (workers_.try_halt()) finish();
}

void MachineDrain::finish() {
  if (timer_ != TimerId()) executor_.cancel(std::exchange(timer_, TimerId()));
  std::exchange(done_, nullptr)();
}

void MachineDrain::use_node_executor(Executor* executor) {
  if (timer_ != TimerId()) executor_.cancel(std::exchange(timer_, TimerId()));
  StackSurvey survey;  // NOLINT(misc-const-correctness): the reports change it
  inner().use_node_executor(executor);
  workers_ = survey.workers();
  tasks_ = MachineExecutor::from(executor);
  const std::vector<Task> dropped = std::exchange(late_reads_, {});
}

}  // namespace keel
