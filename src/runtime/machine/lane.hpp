#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/port/state_machine.hpp"
#include "runtime/machine/machine_executor.hpp"

namespace keel {

// Carries one node's calls to the executor of a ThreadedMachine, in order, and the answers back. The executors get only
// weak references, so nothing of the node is left in them after `close`. Safe from any thread. Tasks for the worker
// must not throw.
class Lane : public std::enable_shared_from_this<Lane> {
 public:
  // Further threads, for `share`. They must be there until `halt` has returned.
  struct Helpers {
    std::vector<Executor*> idle;
    std::function<bool()> is_worker_wanted;  // by a task that does not come through this lane
  };

  Lane(Executor& node, Executor& worker, Helpers helpers = {})
      : guard_(MachineExecutor::from(&node)),
        node_(guard_ == nullptr ? node : guard_->unguarded()),
        worker_(worker),
        helpers_(std::move(helpers)) {}

  // Runs `task` on the worker, after the earlier calls.
  void call(Task task) { add(calls_, {std::move(task), false}); }
  // Runs `task` on the worker after the earlier calls, and holds back later calls until `end`.
  void begin(Task task) { add(calls_, {std::move(task), true}); }
  // Runs `task` on a helper after the earlier calls, beside other such tasks. The worker waits meanwhile, so nothing else
  // uses the machine. No task overtakes another: of query 1, query 2, a batch and query 3, only 1 and 2 run together.
  void share(Task task) { add(calls_, {std::move(task), false, true}); }
  // Runs `task` on the worker ahead of all queued calls, even between `begin` and `end`.
  void resume(Task task) { add(urgent_, {std::move(task), false}); }
  // Runs `task` on the worker ahead of all queued calls, and releases the calls that `begin` has held back.
  void end(Task task) { add(urgent_, {std::move(task), true}); }

  // Runs `task` on the node's executor, also after the machine has failed.
  void answer(Task task);
  // Tells the node of a failure that ends none of its calls.
  void report_failure(Error why);

  // Empty if the worker is inside a call, or between `begin` and `end`. Otherwise the result of `question`, which runs
  // here.
  template <class Question>
  std::optional<bool> if_idle(Question question) {
    const std::scoped_lock lock(mutex_);
    if (running_on_ != std::thread::id() || is_held_) return std::nullopt;
    return question();
  }

  // Counts only the tasks that ran on the worker or a helper.
  [[nodiscard]] std::uint64_t tasks_finished() const { return tasks_finished_; }

  // Runs no further task, and waits for the one that another thread is running.
  void halt();
  // As `halt`, but returns false instead of waiting.
  [[nodiscard]] bool try_halt();
  // After `halt`: destroys all tasks on this thread. Later ones are destroyed where they are added.
  void close();

 private:
  struct Item {
    Task task;
    bool changes_hold;
    bool is_shared = false;
  };
  void add(std::deque<Item>& queue, Item item);
  void schedule();
  void run_one();
  void answer_one();
  // The caller of these three holds the mutex.
  [[nodiscard]] bool is_shared_next() const;
  [[nodiscard]] Task take_shared();
  void pass_to_helpers();
  void help(Executor& helper, Task task);

  const std::shared_ptr<MachineExecutor> guard_;  // null if a wrapper has passed on an executor of its own
  Executor& node_;
  Executor& worker_;
  std::atomic<std::uint64_t> tasks_finished_ = 0;
  std::mutex mutex_;
  std::condition_variable idle_;
  std::deque<Item> calls_;
  std::deque<Item> urgent_;
  std::deque<Task> answers_;
  Helpers helpers_;
  std::size_t busy_helpers_ = 0;
  std::thread::id running_on_;
  bool is_scheduled_ = false;  // until `run_one` has ended
  bool is_held_ = false;
  bool is_halted_ = false;
  bool is_closed_ = false;
};

// Snapshots that cross a Lane, in both directions.

// How a failure of the machine reaches a snapshot that is being read. Used on the worker.
struct WorkerFailure {
  std::optional<Error> failure;           // once this is set, each read fails
  std::function<void(Error)> abort_read;  // ends the read that is outstanding
};

// Returns a source for the node. `take` creates the underlying source on the worker, after the earlier calls; that
// source is also read and destroyed on the worker. If `take` fails, the first read fails.
[[nodiscard]] std::unique_ptr<SnapshotSource> source_on_worker(
    std::shared_ptr<Lane> lane, const Executor& worker,
    std::move_only_function<Result<std::unique_ptr<SnapshotSource>>()> take, WorkerFailure& machine);

// Returns a source for the worker, which reads `source` on the node's executor, where its owner keeps it. A machine
// restores itself in the completions of its reads; `failed` gets their exceptions.
[[nodiscard]] std::unique_ptr<SnapshotSource> source_on_node(std::shared_ptr<Lane> lane,
                                                             std::weak_ptr<SnapshotSource> source,
                                                             std::function<void(Error)> failed);

}  // namespace keel
