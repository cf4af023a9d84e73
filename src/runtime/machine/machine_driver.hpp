#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>

#include "keel/port/session_machine.hpp"
#include "keel/port/threaded_machine.hpp"

namespace keel {

class SessionMachine;

// Stacks Keel's layers around a state machine, for a Replica, a Host, a Node and the C interface. The order is fixed:
//
//   timers     each node adds them around `outermost`
//   sessions   on the node's executor, so that the node can read the table
//   the thread
//   the user's machine, with any wrappers of its own
class MachineDriver {
 public:
  static constexpr int most_query_threads = 256;

  struct Options {
    bool thread = false;
    Executor* lent_thread = nullptr;             // in place of `thread`
    bool default_sessions = false;               // adds sessions if the machine can keep them
    std::optional<SessionLimits> sessions = {};  // adds them to any machine
    // Adds a host's wrappers, which must see the snapshots of a machine in memory without the table of sessions.
    std::function<StateMachine&(StateMachine&)> for_splits = {};
    std::size_t query_threads = 0;            // with `thread` or `lent_thread`
    std::function<bool()> has_due_task = {};  // whether a task waits for `lent_thread`
  };

  // `own` must outlive this object.
  MachineDriver(StateMachine& own, const Options& options);

  [[nodiscard]] StateMachine& outermost() const { return *outermost_; }
  // Null if the machine runs on the node's executor.
  [[nodiscard]] Executor* thread() const { return threaded_ ? &threaded_->executor() : nullptr; }

  // Ends the machine's own tasks after its node has stopped. The machine may then be destroyed before this object.
  void end_tasks() const;

 private:
  void add_sessions(const std::optional<SessionLimits>& limits);

  std::optional<ThreadedMachine> threaded_;
  std::shared_ptr<SessionMachine> sessions_;
  StateMachine* outermost_;
};

}  // namespace keel
