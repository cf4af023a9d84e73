#include "sim/operator/machine_stack.hpp"

#include <utility>

#include "keel/port/session_machine.hpp"
#include "keel/port/threaded_machine.hpp"

namespace keel::sim {
namespace {

// Hides that a machine is a DurableMachine. A user who needs neither sessions nor timers derives from StateMachine
// itself.
class PlainMachine final : public ForwardingMachine {
 public:
  explicit PlainMachine(StateMachine& inner) : ForwardingMachine(inner) {}
  [[nodiscard]] DurableMachine* durable_part() override { return nullptr; }
};

}  // namespace

MachineRecipe recipe_of(const Schedule& schedule, const RunOptions& options) {
  MachineRecipe recipe{.parts = schedule.machine,
                       .sessions = schedule.sessions && !options.machine,
                       .disk_latency = (schedule.world.sync_latency + schedule.world.sync_jitter) / 2,
                       .make_users_machine = options.machine,
                       .make_database = {}};
  StoreKind& store = recipe.parts.store;
  if (options.machine) {
    store = StoreKind::memory;
    recipe.parts.timers = false;
  }
  if (store != StoreKind::sqlite && store != StoreKind::rocksdb) return recipe;
  if (options.databases != nullptr)
    recipe.make_database = store == StoreKind::sqlite ? options.databases->sqlite : options.databases->rocksdb;
  if (!recipe.make_database) store = StoreKind::files;
  return recipe;
}

MachineStack::MachineStack(const MachineRecipe& recipe, Needs needs)
    : is_durable_(recipe.is_durable()),
      machine_thread_(needs.executor, Duration(), needs.random.fork(1)),
      store_thread_(needs.executor, recipe.disk_latency, needs.random.fork(2)) {
  add_store(recipe, needs);
  if (recipe.parts.thread == ThreadPlace::inside) wrap<ThreadedMachine>(machine_thread_);
  if (recipe.sessions) wrap<SessionMachine>();
  if (recipe.parts.wrapper) wrap<ForwardingMachine>();
  if (recipe.parts.thread == ThreadPlace::outside) wrap<ThreadedMachine>(machine_thread_);
}

MachineStack::~MachineStack() {
  while (!layers_.empty())
    layers_.pop_back();
}

void MachineStack::add_store(const MachineRecipe& recipe, Needs& needs) {
  ExecuteOnKeys execute = [executed = std::move(needs.executed), timers = recipe.parts.timers](KeyValues& keys,
                                                                                               const Command& command) {
    executed(command);
    return execute_on_keys(keys, command, timers);
  };
  if (recipe.make_users_machine) {
    layers_.push_back(recipe.make_users_machine(needs.id));
  } else if (recipe.make_database) {
    auto store = recipe.make_database(needs.files.directory(), std::move(execute));
    database_ = store.get();
    layers_.push_back(std::move(store));
  } else if (recipe.is_durable()) {
    layers_.push_back(
        std::make_unique<FileKeyMachine>(needs.files, store_thread_, needs.random.fork(3), std::move(execute)));
    if (!recipe.sessions && !recipe.parts.timers) wrap<PlainMachine>();
  } else {
    layers_.push_back(std::make_unique<MemoryKeyMachine>(std::move(execute)));
  }
}

// The results of a round pass through the store's thread too. So they come late, and a process can end between a commit
// and its result.
decltype(ReplicaOptions::make_log) MachineStack::make_log() {
  if (database_ == nullptr) return {};
  return [this](Executor& /*executor*/, const LogIdentity& owner) {
    return database_->log_on(store_thread_)(store_thread_, owner);
  };
}

}  // namespace keel::sim
