#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>

#include "keel/port/session_machine.hpp"
#include "keel/port/threaded_machine.hpp"
#include "runtime/machine/machine_executor.hpp"

namespace keel {

// The wrappers that options ask for, in their order. A Replica, a Host and the C interface all get theirs from here.
class MachineLayers {
 public:
  static constexpr int most_query_threads = 256;

  struct Wanted {
    bool thread = false;
    Executor* lent_thread = nullptr;             // in place of `thread`
    bool takes_sessions = false;                 // as MachineStack::takes_sessions
    std::optional<SessionLimits> sessions = {};  // the option, which adds sessions to any machine
    // Adds a host's wrappers, which must see the snapshots of a machine in memory without the table of sessions.
    std::function<StateMachine&(StateMachine&)> for_splits = {};
    std::size_t query_threads = 0;            // with `thread` or `lent_thread`
    std::function<bool()> has_due_task = {};  // whether a task waits for `lent_thread`
  };

  MachineLayers(StateMachine& own, const Wanted& wanted) : outermost_(&own) {
    if (wanted.lent_thread != nullptr) {
      outermost_ = &threaded_.emplace(own, *wanted.lent_thread, wanted.query_threads, wanted.has_due_task);
    } else if (wanted.thread) {
      outermost_ = &threaded_.emplace(own, wanted.query_threads);
    }
    // A DurableMachine stores the table of sessions, best in the transaction that has the replies too.
    const bool has_sessions = wanted.takes_sessions || wanted.sessions;
    if (has_sessions && own.durable_part() != nullptr) add_sessions(wanted.sessions);
    if (wanted.for_splits) outermost_ = &wanted.for_splits(*outermost_);
    if (has_sessions && !sessions_) add_sessions(wanted.sessions);
  }

  [[nodiscard]] StateMachine& outermost() const { return *outermost_; }
  // Null if the machine runs on the node's executor.
  [[nodiscard]] Executor* thread() const { return threaded_ ? &threaded_->executor() : nullptr; }

  // Ends the machine's own tasks after its node has stopped. The machine may then be destroyed before this object.
  void end_tasks() const {
    if (const auto tasks = MachineExecutor::from(thread())) {
      tasks->close();
      tasks->hold().unlock();
    }
  }

 private:
  void add_sessions(const std::optional<SessionLimits>& limits) {
    sessions_ = std::make_unique<SessionMachine>(*outermost_, limits.value_or(SessionLimits()));
    if (!limits) sessions_->add_by_default();
    outermost_ = sessions_.get();
  }

  std::optional<ThreadedMachine> threaded_;
  std::unique_ptr<SessionMachine> sessions_;
  StateMachine* outermost_;
};

}  // namespace keel
