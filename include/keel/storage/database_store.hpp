#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>
#include <utility>

#include "keel/port/durable_machine.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/log_store.hpp"
#include "keel/port/threaded_machine.hpp"
#include "keel/storage/write_ahead_log.hpp"

namespace keel {

class LogRounds;
class StateDatabase;
class StateRounds;

// The versions of a store's commands, for upgrades. StateMachine describes both, under the same names.
struct StoreVersions {
  std::uint32_t machine_version = 1;
  // Called on the node's executor. Without it, every command needs version 1.
  std::function<std::uint32_t(ByteView command)> version_needed_for = {};
  detail::MachineSchema* schema = nullptr;  // only Keel sets this
  bool records_results = false;             // as in MachineTraits
};

// A state machine whose state is in a database, and the log store in the same database: the common part of SqliteStore
// and RocksdbStore. Log, applied index and state always fit together, whenever the process or the power ends: a restart
// applies only commands that the state does not have.
//
// Rounds. One thread works on the database. It runs the commands that wait in one transaction, and with them writes the
// applied index. Then it writes the entries that wait in another. What arrives meanwhile waits for the next round, so
// one sync serves many commands and entries.
//
// Durability. Both transactions go to the database's own write-ahead log, and the second is synced before an entry
// counts as written. The first needs no sync of its own, because its commands are in the log: if a power cut takes it,
// they are applied again, to a state without them.
//
// Lost ends. A database takes damage in its write-ahead log for an interrupted write, and opens without what follows. A
// Replica notices that, because it records the log's end in its data directory. A Node of your own does not.
//
// Sessions. Commands are applied exactly once; what that needs is stored in the
// same transactions.
class DatabaseStore : public DurableMachine {
 public:
  // Makes the log store, for ReplicaOptions::make_log. For a Node of your own call the result yourself: once for each
  // start, and open the log before the state machine is used. At most one may be open, and not longer than this object
  // lives. `open` fails with `locked` while the database is in use, and with `invalid` if it has data of others.
  [[nodiscard]] std::function<std::unique_ptr<LogStore>(Executor&, const LogIdentity&)> log();
  // The same for a simulation: the rounds are tasks of `worker`, and the store has no thread. `worker` must run on the
  // thread of the node's executor, and outlive the log store.
  [[nodiscard]] std::function<std::unique_ptr<LogStore>(Executor&, const LogIdentity&)> log_on(Executor& worker);

  Index applied() override;
  void apply_with(std::span<Command> commands, Index up_to, Finish finish, Completion<Replies> done) override;
  Result<std::unique_ptr<SnapshotSource>> snapshot() override;
  void restore_with(std::unique_ptr<SnapshotSource> source, Index index, Values values, Completion<void> done) override;
  Result<Values> values() override;
  [[nodiscard]] std::uint32_t machine_version() const override { return versions_.machine_version; }
  [[nodiscard]] std::uint32_t version_needed_for(ByteView command) const override;
  // Reads the whole state, in small steps between the rounds.
  void compute_digest(Completion<StateDigest> done) override;
  [[nodiscard]] bool takes_timer_batches() const override { return true; }
  [[nodiscard]] std::uint64_t steps_finished() const override;
  void use_format_level(std::uint32_t level) override { format_level_ = level; }
  [[nodiscard]] MachineTraits machine_traits() final {
    return {.parts = {.durable = this, .database = this, .schema = versions_.schema},
            .records_results = versions_.records_results};
  }

 protected:
  DatabaseStore() = default;
  explicit DatabaseStore(StoreVersions versions) : versions_(std::move(versions)) {}

  // The open database; null while the log is not open.
  [[nodiscard]] std::shared_ptr<StateDatabase> database() const;

 private:
  [[nodiscard]] bool stores_timers_itself() const override { return true; }

  [[nodiscard]] virtual std::unique_ptr<StateDatabase> make_database() const = 0;
  [[nodiscard]] std::unique_ptr<LogStore> make_log(Executor& executor, const LogIdentity& owner, Executor* worker);

  std::weak_ptr<StateRounds> open_;  // belongs to the log store
  StoreVersions versions_;
  std::uint32_t format_level_ = 1;
};

// The log store in a database: what DatabaseStore::log makes, and the base of LmdbLogStore.
class DatabaseLog : public LogStore {
 public:
  DatabaseLog(std::shared_ptr<LogRounds> rounds, const LogIdentity& owner);
  ~DatabaseLog() override;

  Result<Recovered> open() override;
  void write(WriteBatch batch, Completion<void> done) override;
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override;
  [[nodiscard]] LogStats stats() const override;
  void close() override;
  [[nodiscard]] bool can_replace() const override { return true; }
  void replace(Entry entry, Completion<void> done) override;
  [[nodiscard]] bool can_set_aside() const override { return true; }
  // The application's state in the same database goes with the log.
  Result<void> set_aside(std::string_view prefix) override;

 private:
  friend struct StorePlace;

  std::shared_ptr<LogRounds> rounds_;
  LogIdentity owner_;
};

}  // namespace keel
