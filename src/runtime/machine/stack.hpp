// What a state machine is made of. A wrapper that derives from StateMachine itself hides the parts inside it, but it
// must pass on `applied`. So Keel's own parts report themselves during that call. A ThreadedMachine does so during
// `use_node_executor`, without which it cannot work at all.
#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "keel/port/durable_machine.hpp"
#include "keel/port/state_machine.hpp"
#include "runtime/machine/machine_workers.hpp"

namespace keel {

// Whether the machine is a SessionMachine, or wraps one.
[[nodiscard]] inline bool has_sessions(const StateMachine& machine) { return !machine.session_terms().empty(); }

struct MachineStack {
  bool has_sessions = false;
  bool lacks_sessions =
      false;  // neither is set if a wrapper may hide them, or the program may have sessions of its own
  bool has_recipes = false;
  bool has_late_version = false;  // see StackSurvey::report_late_version
  bool needs_order = false;       // see StackSurvey::report_need_for_order
  bool offers_timers = false;
  bool may_be_on_disk = false;
  bool has_database =
      false;  // a DatabaseStore, which never reports index 0 for a state that the log could be applied to twice
};

// Whoever changes the state inside a ThreadedMachine without passing through it sets this flag. The ThreadedMachine
// then gives no quick digest until its next batch or restore, because the one that it has kept is outdated.
using OutdatedFlag = std::shared_ptr<std::atomic<bool>>;

// Collects the reports on this thread while it exists. Without one, reports are ignored.
class StackSurvey {
 public:
  StackSurvey();
  ~StackSurvey();
  StackSurvey(const StackSurvey&) = delete;
  StackSurvey& operator=(const StackSurvey&) = delete;

  static void report_sessions();
  static void report_recipes();
  // For a machine that comes with Keel, and whose version has risen with format level 3. The release before no longer
  // starts once the cluster has that version, so at a lower level the version rises only when a command needs it.
  static void report_late_version();
  // For a machine whose callers rely on the order of their commands. A forwarded command that later ones of its node have
  // overtaken, because it was lost and sent again, is then refused with `wrong_term`.
  static void report_need_for_order();
  static void report_database(DurableMachine& database);
  static void report_thread(OutdatedFlag flag);
  static void report_worker(std::weak_ptr<MachineWorkers::TryHalt> part);
  // The database that has reported to the current survey; null if none has so far.
  [[nodiscard]] static DurableMachine* database();

  [[nodiscard]] bool found_sessions() const { return found_sessions_; }
  [[nodiscard]] bool found_recipes() const { return found_recipes_; }
  [[nodiscard]] bool found_late_version() const { return found_late_version_; }
  [[nodiscard]] bool found_need_for_order() const { return found_need_for_order_; }
  // One for each ThreadedMachine that has reported.
  [[nodiscard]] const std::vector<OutdatedFlag>& threads() const { return threads_; }
  [[nodiscard]] const MachineWorkers& workers() const { return workers_; }

 private:
  StackSurvey* const outer_;
  bool found_sessions_ = false;
  bool found_recipes_ = false;
  bool found_late_version_ = false;
  bool found_need_for_order_ = false;
  std::vector<OutdatedFlag> threads_;
  MachineWorkers workers_;
  DurableMachine* database_ = nullptr;
};

// Whether what `machine` is given through `apply_with` reaches a disk.
[[nodiscard]] bool stores_values(StateMachine& machine);

// The errors of a wrong stack. Each says what to do.
[[nodiscard]] Error missing_sessions_error();
[[nodiscard]] Error added_sessions_error();
[[nodiscard]] Error missing_timers_error();
[[nodiscard]] Error hidden_store_error();

// Checks the values of a DurableMachine that no part has taken as its own. Error: `invalid`.
[[nodiscard]] Result<void> check_unclaimed(const DurableMachine::Values& values, bool has_sessions);

}  // namespace keel
