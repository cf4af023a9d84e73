#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/durable_machine.hpp"
#include "keel/port/executor.hpp"
#include "keel/replica/options.hpp"
#include "keel/sim/random.hpp"
#include "keel/sim/random_run.hpp"
#include "runtime/machine/machine_driver.hpp"
#include "sim/databases.hpp"
#include "sim/operator/sim_platform.hpp"

namespace keel::sim {

// The simulator's own state machine for whole replicas: its commands, its two stores that are not databases, and the
// stack of wrappers around a store.

// Keys and values in memory. Neither contains a line break.
class KeyMap final : public KeyValues {
 public:
  [[nodiscard]] std::string get(std::string_view key) override;
  void put(std::string_view key, std::string_view value) override;

  [[nodiscard]] std::string save() const;
  [[nodiscard]] bool load(std::string_view saved);
  [[nodiscard]] StateDigest digest() const { return {.value = digest_}; }

 private:
  std::map<std::string, std::string, std::less<>> values_;
  std::uint64_t digest_ = 0;  // a sum over all keys
};

// What the state machine of a server keeps beside the replica's directory. It outlives the process.
class MachineFiles {
 public:
  // The simulated files of a FileKeyMachine. Each batch changes them as a whole.
  struct Contents {
    KeyMap keys;
    std::map<std::string, std::string> values;  // DurableMachine::Values
    Index applied;
    std::uint64_t history = 0;
  };

  MachineFiles() = default;
  ~MachineFiles();
  MachineFiles(const MachineFiles&) = delete;
  MachineFiles& operator=(const MachineFiles&) = delete;

  [[nodiscard]] Contents& contents() { return contents_; }
  void sync() { synced_ = contents_; }
  void lose_unsynced() { contents_ = synced_; }

  // A real directory for a database, made at the first call, in memory if the system allows it. Simulated power cuts do
  // not affect it.
  [[nodiscard]] const std::filesystem::path& directory();

  // No machine may be using these files. `other` may be in use.
  void copy_from(const MachineFiles& other);

 private:
  Contents contents_;
  Contents synced_;
  std::filesystem::path directory_;  // empty until `directory` is first called
};

// StoreKind::files: a machine as a user would write it. It commits a batch at once, syncs now and then, and replies
// from `thread`, or at once if that is null.
class FileKeyMachine : public DurableMachine {
 public:
  FileKeyMachine(MachineFiles& files, Executor* thread, Random random, ExecuteOnKeys execute)
      : files_(files), thread_(thread), random_(random), execute_(std::move(execute)) {}

  Index applied() override { return files_.contents().applied; }
  Result<Values> values() override;
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values, Completion<void> done) override;
  [[nodiscard]] std::optional<StateDigest> quick_digest() const override { return files_.contents().keys.digest(); }
  void use_node_executor(Executor* /*executor*/) override { ++node_; }
  void use_history(std::uint64_t number) override { history_ = number; }
  [[nodiscard]] std::uint64_t applied_history() override { return files_.contents().history; }

 private:
  void commit(Index applied, const Values& values);

  MachineFiles& files_;
  Executor* thread_;
  Random random_;
  ExecuteOnKeys execute_;
  std::optional<std::uint64_t> history_;
  std::uint64_t node_ = 0;  // changes when a node starts or stops; a node that has stopped gets no reply
};

// What the state machines of a run are made of: the schedule's plan, as far as the program allows it.
struct MachineRecipe {
  PlannedMachine parts;
  bool sessions = false;              // the stack has the table, so that the simulator's wrappers see repetitions
  std::uint64_t reply_bytes = 0;      // as in SessionLimits
  Duration disk_latency{};            // the longest time for a step of a store
  MachineFactory make_users_machine;  // if set, it replaces the store
  MakeDatabase make_database;         // set if the store is a database

  [[nodiscard]] bool is_durable() const { return parts.store != StoreKind::memory; }
  // Whether the machine runs on a thread of its own, and so can hang while the event loop keeps running.
  [[nodiscard]] bool has_thread() const { return is_durable() || parts.thread != ThreadPlace::none; }
};

[[nodiscard]] MachineRecipe recipe_of(const Schedule& schedule, const RunOptions& options);

// The state machine of one process, as an application would put it together, with its threads. From the inside: the
// store, a ThreadedMachine, a wrapper, a ThreadedMachine, and Keel's sessions.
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

  [[nodiscard]] StateMachine& outermost() const { return driver_->outermost(); }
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
    layers_.push_back(std::make_unique<Wrapper>(*layers_.back(), arguments...));
  }

  const bool is_durable_;
  SimThread machine_thread_;  // of a ThreadedMachine
  SimThread store_thread_;
  std::vector<std::unique_ptr<StateMachine>> layers_;  // the innermost first
  std::unique_ptr<MachineDriver> driver_;
  DatabaseStore* database_ = nullptr;
};

}  // namespace keel::sim
