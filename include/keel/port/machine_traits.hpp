#pragma once

#include <cstddef>
#include <memory>
#include <vector>

namespace keel {

class DurableMachine;
class Flushable;
class SessionTable;
class Splittable;
class StateMachine;

namespace detail {

class MachineSchema;
struct MachineWorker;
class RecipeReporter;

// What Keel's own machines declare, wherever they are in a stack of wrappers.
struct MachineParts {
  SessionTable* sessions = nullptr;
  const RecipeReporter* recipes = nullptr;
  bool is_range = false;
  DurableMachine* durable = nullptr;   // the outermost machine of that class
  bool drops_values = false;           // `durable` is a ThreadedMachine around a machine that stores no values
  DurableMachine* database = nullptr;  // a DatabaseStore
  // Both lists begin with the outermost.
  std::vector<const StateMachine*> wrapped = {};
  std::vector<std::weak_ptr<MachineWorker>> workers = {};
  MachineSchema* schema = nullptr;  // of a typed machine; lives as long as the machine
  bool is_derived = false;          // from that typed machine, so it may do more with a command than its schema says
  std::size_t host_wrappers = 0;    // how many of the wrappers a Host has added for splits
  bool has_snapshots = false;       // known without a trial
};

}  // namespace detail

// What a state machine declares about itself, in StateMachine::machine_traits. Most machines need none of it.
struct MachineTraits {
  // Only Keel sets this.
  detail::MachineParts parts = {};
  // Callers rely on the order of their commands. A forwarded command that later ones of its node have overtaken,
  // because it was lost and sent again, is then refused with `wrong_term`.
  bool needs_order = false;
  // Lets a Host split a machine inside wrappers; if the outermost machine is a Splittable, that one is used. A wrapper
  // that changes snapshots must replace or clear this, because it has to restore what `split` returns.
  Splittable* splittable = nullptr;
  // Likewise for flushes. A ThreadedMachine clears this, because `flush` would run beside its thread.
  Flushable* flushable = nullptr;
  // The machine calls Command::record_result, with the same bytes on all replicas. A new release of the program then
  // takes effect at one entry of the log, and continues from the old one's state: see docs/guide/releases.md. This needs
  // format level 4, and a state in memory that is not speculative. A database store has the same option in
  // StoreVersions.
  bool records_results = false;
  // The machine has no snapshots on purpose: its log grows until the disk is full, each start replays all of it, and
  // there are no backups. Without this, a Replica or Host refuses such a machine. One with snapshots still takes them.
  bool keeps_whole_log = false;
};

}  // namespace keel
