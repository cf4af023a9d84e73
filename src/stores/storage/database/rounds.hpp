#pragma once

#include <chrono>
#include <condition_variable>
#include <memory>
#include <mutex>
#include <thread>
#include <utility>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/port/log_store.hpp"
#include "runtime/port/fork.hpp"
#include "stores/storage/database/database.hpp"
#include "stores/storage/database/log_table.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keel {

// An open database with a log, and the thread that works on it. The destructor waits for the current round, and drops
// the jobs that still wait.
class LogRounds : public std::enable_shared_from_this<LogRounds> {
 public:
  LogRounds(std::shared_ptr<LogDatabase> database, Executor& executor)
      : executor_(executor), db_(std::move(database)), log_(*db_) {}
  virtual ~LogRounds();
  LogRounds(const LogRounds&) = delete;
  LogRounds& operator=(const LogRounds&) = delete;

  // Call this before `open`. Unless `worker` is null, its tasks take the place of the thread: see
  // DatabaseStore::log_on.
  void use_worker(Executor* worker) { worker_ = worker; }
  Result<Recovered> open(const LogIdentity& owner);
  Result<void> set_aside(std::string_view prefix);  // instead of `open`

  void write(WriteBatch batch, Completion<void> done);
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done);
  void replace(Entry entry, Completion<void> done);
  [[nodiscard]] LogStats stats() const;
  [[nodiscard]] StorePlace place() const { return {db_->kind(), db_->path()}; }

  // Runs `work` on the database's thread, after all earlier work of this face and within a transaction. `done` gets its
  // result on the executor, once that transaction is committed. If the transaction fails, `done` gets that error.
  template <class T>
  void run(Face face, std::move_only_function<Result<T>()> work, Completion<T> done) {
    add(face, [this, work = std::move(work), done = std::move(done)]() mutable -> Completion<void> {
      const auto status = db_->status();
      auto result = status ? work() : Result<T>(std::unexpected(status.error()));
      return [result = std::move(result), done = std::move(done)](Result<void> committed) mutable {
        done(committed ? std::move(result) : Result<T>(std::unexpected(std::move(committed).error())));
      };
    });
  }

 protected:
  void end_thread();
  [[nodiscard]] LogTable& log() { return log_; }  // for use on the database's thread

 private:
  using Job = std::move_only_function<Completion<void>()>;  // returns what to call after the commit
  // What the thread reports about each transaction.
  struct Round {
    Result<void> committed;
    std::chrono::nanoseconds taken;
    std::uint64_t log_bytes;
    Space space;
    bool synced;
  };

  // Called by `open`, in a transaction, before the thread exists.
  virtual void prepare_state() {}
  Result<void> lock();
  void add(Face face, Job job);
  void run_rounds();
  void post_rounds();
  void run_jobs(std::vector<Job> machine, std::vector<Job> log);
  void run_round(Face face, std::vector<Job> jobs);
  void run_idle_round();
  void finish(const Round& round);

  Executor& executor_;
  PrivateDescriptor lock_;

  // Used by the thread.
  std::shared_ptr<LogDatabase> db_;
  LogTable log_;
  Space reported_space_;

  // Used on the executor.
  LogStats stats_{};
  std::uint64_t waiting_bytes_ = 0;
  Executor* worker_ = nullptr;
  bool is_posted_ = false;  // the worker has a task for the jobs that wait

  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<Job> machine_jobs_;  // `mutex_` guards both lists of jobs and `is_closing_`
  std::vector<Job> log_jobs_;
  bool is_closing_ = false;
  std::thread thread_;
};

// A LogRounds for a database that also has an application's state.
class StateRounds final : public LogRounds {
 public:
  StateRounds(std::shared_ptr<StateDatabase> database, Executor& executor)
      : LogRounds(database, executor), state_(std::move(database)) {}
  ~StateRounds() override { end_thread(); }

  [[nodiscard]] const std::shared_ptr<StateDatabase>& database() const { return state_; }
  [[nodiscard]] Index applied_at_open() { return log().applied(); }
  // The values of a DurableMachine. Like `applied_at_open`, call it before the thread has work.
  [[nodiscard]] Result<DurableMachine::Values> values_at_open();
  void apply(std::span<Command> commands, Index up_to, DurableMachine::Finish finish, Completion<Replies> done);
  [[nodiscard]] std::unique_ptr<SnapshotSource> snapshot(std::uint32_t format_level);
  void compute_digest(Completion<StateDigest> done) { digest_more(true, std::move(done)); }
  void restore(std::unique_ptr<SnapshotSource> source, Index index, DurableMachine::Values values,
               Completion<void> done);

 private:
  struct Restore;
  void prepare_state() override;
  void erase_values();
  void restore_more(const std::shared_ptr<Restore>& current);
  void digest_more(bool is_first, Completion<StateDigest> done);
  void store(const DurableMachine::Values& values);

  std::shared_ptr<StateDatabase> state_;
  std::shared_ptr<Restore> restore_;    // the latest restore; used on the executor
  std::unique_ptr<Digester> digester_;  // used by the thread
};

}  // namespace keel
