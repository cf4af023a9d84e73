#pragma once

#include <chrono>
#include <cstddef>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>
#include <vector>

#include "keel/port/calls.hpp"
#include "keel/port/executor.hpp"
#include "keel/raft/ring.hpp"

namespace keel {

// Brings the calls of any thread to an executor, in order and in batches.
//
// A write of the log costs far more than a command in it. Callers usually submit again when they are answered, but the
// first to come back would start a write alone. So new commands wait here until those in flight are answered, and as
// many have arrived again. If that takes too long, or further commands follow a group that seemed complete, the callers
// evidently do not wait for their answers, and waiting is suspended for a while. A single caller never waits.
//
// A linearizable read counts as a command here. It needs a round trip too, and would otherwise split each batch.
class CallBatcher : public std::enable_shared_from_this<CallBatcher> {
 public:
  static constexpr Duration longest_gap = std::chrono::microseconds(100);  // without an answer or an arrival
  // A write of many commands takes longer, so a group may wait this long for each `commands_per_wait` of a batch.
  static constexpr Duration longest_wait = std::chrono::milliseconds(1);
  static constexpr std::size_t commands_per_wait = 64;
  static constexpr Duration longest_distrust = std::chrono::milliseconds(400);
  // So many commands wait for no others. A larger group gains more if callers and disk work in parallel.
  static constexpr std::size_t full_batch = 256;

  // The batcher must be owned by a shared_ptr. After `close`, its tasks are destroyed when the executor destroys its
  // own.
  explicit CallBatcher(Executor& executor) : executor_(executor) {}

  // From any thread. `task` starts `count` commands.
  void add_commands(Task task, std::size_t count = 1) { add(std::move(task), count); }
  // From any thread. Adds one command, which may share a task with those before it. `gather(run)` is called under the
  // lock, and returns a new task, or an empty one if it has put the command into the last. `run` counts the commands
  // that were gathered directly before; with 0 the last task is out of reach. `gather` may set it to 0.
  template <class Gather>
  void gather_command(Gather gather) {
    std::unique_lock lock(mutex_);
    std::size_t run = queued_.empty() ? 0 : run_;
    run_ = 0;  // in case of an exception
    if (Task task = gather(run)) queued_.push_back(std::move(task));
    run_ = run + 1;
    note_arrival(1, lock);
  }
  // From any thread. The caller must report the read as `answered` if `holds_reads_of` its level.
  void add_read(ReadLevel level, Task task) { add(std::move(task), holds_reads_of(level) ? 1 : 0); }
  [[nodiscard]] static bool holds_reads_of(ReadLevel level) { return level == ReadLevel::linearizable; }
  // From any thread. Neither this task nor any before it waits.
  void add_urgent(Task task) { add(std::move(task), 0); }

  // On the executor. `task` runs after each batch.
  void after_each_batch(std::function<void()> task) { after_batch_ = std::move(task); }
  // On the executor. One of the commands has its result, and its caller is about to be told.
  void answered();
  // On the executor. From now on no task is held back.
  void close();
  // On the executor. Runs the tasks, unless they wait.
  void visit();

 private:
  class Visit;

  void add(Task task, std::size_t commands);
  void note_arrival(std::size_t commands, std::unique_lock<std::mutex>& lock);
  void post_visit(std::unique_lock<std::mutex> lock);
  [[nodiscard]] bool is_complete() const { return (in_flight_ == 0 && away_ == 0) || queued_commands_ >= full_batch; }
  [[nodiscard]] bool keeps_waiting();
  void distrust(Instant now);
  void run_due();

  Executor& executor_;

  std::mutex mutex_;  // guards the members from `queued_` to `is_posted_`
  std::vector<Task> queued_;
  std::size_t queued_commands_ = 0;
  std::size_t run_ = 0;        // see `gather_command`
  std::size_t in_flight_ = 0;  // commands that were started, and not answered
  std::size_t away_ = 0;       // callers that were answered, and have not come back
  bool has_moved_ = false;     // there was an answer or an arrival since the timer was set
  bool is_waiting_ = false;    // commands are held back, so an arrival need not wake the executor
  bool was_complete_ = false;  // the last batch waited, and all callers came back or it became full
  bool has_newcomer_ = false;  // since the last complete batch, more commands have arrived than were answered
  bool is_urgent_ = false;
  bool is_posted_ = false;  // a Visit is posted to the executor

  Ring<Task> due_;
  std::function<void()> after_batch_;
  TimerId timer_;
  Instant wait_ends_{};
  Instant distrust_ends_{};
  Duration distrust_{};  // how long waiting is suspended after the next unsuccessful wait
};

}  // namespace keel
