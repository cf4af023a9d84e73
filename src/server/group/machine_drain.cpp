#include "server/group/machine_drain.hpp"

#include <utility>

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
  timer_ = executor_.at(executor_.now() + longest_wait, [this] { finish(); });
}

void MachineDrain::finish() {
  if (timer_ != TimerId()) executor_.cancel(std::exchange(timer_, TimerId()));
  std::exchange(done_, nullptr)();
}

void MachineDrain::use_node_executor(Executor* executor) {
  if (timer_ != TimerId()) executor_.cancel(std::exchange(timer_, TimerId()));
  inner().use_node_executor(executor);
  const std::vector<Task> dropped = std::exchange(late_reads_, {});
}

}  // namespace keel
