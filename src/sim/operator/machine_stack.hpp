#pragma once

#include <functional>
#include <memory>
#include <vector>

#include "keel/replica/options.hpp"
#include "keel/sim/random_run.hpp"
#include "sim/operator/key_machines.hpp"
#include "sim/operator/sim_thread.hpp"

namespace keel::sim {

// What the state machines of a run are made of: the schedule's plan, as far as the program allows it.
struct MachineRecipe {
  PlannedMachine parts;
  bool sessions = false;              // the stack adds a SessionMachine
  Duration disk_latency{};            // the longest time for a step of a store
  MachineFactory make_users_machine;  // if set, it replaces the store
  MakeDatabase make_database;         // set if the store is a database

  [[nodiscard]] bool is_durable() const { return parts.store != StoreKind::memory; }
  // Whether the machine runs on a thread of its own, and so can hang while the event loop keeps running.
  [[nodiscard]] bool has_thread() const { return is_durable() || parts.thread != ThreadPlace::none; }
};

[[nodiscard]] MachineRecipe recipe_of(const Schedule& schedule, const RunOptions& options);

// The state machine of one process, as an application would put it together, with its threads. From the inside: the
// store, a ThreadedMachine, a SessionMachine, a wrapper, a ThreadedMachine.
class MachineStack {
 public:
  struct Needs {
    NodeId id;
    Executor& executor;  // of the process
    MachineFiles& files;
    Random random;
    std::function<void(const Command&)> executed;  // called for each command that reaches the simulator's own store
  };
  MachineStack(const MachineRecipe& recipe, Needs needs);
  ~MachineStack();
  MachineStack(const MachineStack&) = delete;
  MachineStack& operator=(const MachineStack&) = delete;

  [[nodiscard]] StateMachine& outermost() const { return *layers_.back(); }
  [[nodiscard]] StateMachine& innermost() const { return *layers_.front(); }
  // Empty unless the store is a database.
  [[nodiscard]] decltype(ReplicaOptions::make_log) make_log();

  // The command that is being executed takes this long. Without a thread, it takes no time.
  void spend(Duration time) { (is_durable_ ? store_thread_ : machine_thread_).spend(time); }
  // Stops the thread that executes commands. With a database, the same thread also writes the log.
  void hang(bool on) { (is_durable_ ? store_thread_ : machine_thread_).hang(on); }

 private:
  void add_store(const MachineRecipe& recipe, Needs& needs);
  template <class Wrapper, class... Arguments>
  void wrap(Arguments&... arguments) {
    layers_.push_back(std::make_unique<Wrapper>(outermost(), arguments...));
  }

  const bool is_durable_;
  SimThread machine_thread_;  // of a ThreadedMachine
  SimThread store_thread_;
  std::vector<std::unique_ptr<StateMachine>> layers_;  // the innermost first
  DatabaseStore* database_ = nullptr;
};

}  // namespace keel::sim
