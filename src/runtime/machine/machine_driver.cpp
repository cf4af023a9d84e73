#include "runtime/machine/machine_driver.hpp"

#include "core/base/assert.hpp"
#include "runtime/machine/machine_executor.hpp"
#include "runtime/machine/session_machine.hpp"
#include "runtime/machine/stack.hpp"

namespace keel {

MachineDriver::MachineDriver(StateMachine& own, const Options& options) : outermost_(&own) {
  const MachineStack stack = describe_machine(own, own.machine_traits());
  KEEL_ASSERT(!stack.has_sessions || !options.sessions, "a machine gets one table of sessions");
  if (options.lent_thread != nullptr) {
    outermost_ = &threaded_.emplace(own, *options.lent_thread, options.query_threads, options.has_due_task);
  } else if (options.thread) {
    outermost_ = &threaded_.emplace(own, options.query_threads);
  }
  // A DurableMachine stores the table of sessions, best in the transaction that has the replies too.
  const bool wants_sessions = options.sessions || (options.default_sessions && stack.takes_sessions);
  if (wants_sessions && stack.has_durable_part) add_sessions(options.sessions);
  if (options.for_splits) outermost_ = &options.for_splits(*outermost_);
  if (wants_sessions && !sessions_) add_sessions(options.sessions);
}

void MachineDriver::add_sessions(const std::optional<SessionLimits>& limits) {
  sessions_ = std::make_shared<SessionMachine>(*outermost_, limits);
  outermost_ = sessions_.get();
}

void MachineDriver::end_tasks() const {
  if (const auto tasks = MachineExecutor::from(thread())) {
    tasks->close();
    tasks->hold().unlock();
  }
}

}  // namespace keel
