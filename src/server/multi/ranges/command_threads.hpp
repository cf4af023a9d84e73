#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "server/group/platform.hpp"

namespace keel::multi {

// Runs the commands and queries of one loop's ranges, and all that must be in order with them. One thread at a time takes
// tasks. If a task hangs, it keeps that thread, and another takes over. Only the later tasks of the same range wait.
// Tasks and answers travel in batches, as in a Channel.
class CommandThreads {
 public:
  static constexpr std::size_t max_threads = 32;

  // A task hangs after `patience` ticks without progress; 0: never. Throws std::system_error if no thread can start.
  CommandThreads(Platform& platform, Executor& loop, std::int64_t patience);

  // Call these two on the loop. `steps_of` changes whenever a range makes progress within a task.
  void add(GroupId range, Task task);
  void tick(const std::function<std::uint64_t(GroupId)>& steps_of);
  // Call this in a task. `answer` runs on the loop.
  void send(Task answer);
  // Waits for the tasks that run, and drops all others from now on.
  void end();

 private:
  struct Job {
    GroupId range;
    Task task;
  };
  struct Worker {
    std::unique_ptr<Executor> thread;
    std::optional<GroupId> range = {};  // whose task it runs
    std::vector<Job> held = {};         // the later tasks of that range
  };

  void flush();
  void work(Worker& worker);
  // The callers of these three hold `mutex_`.
  void wake();
  void post_answers();
  [[nodiscard]] Worker* find_idle();

  Platform& platform_;
  Executor& loop_;
  const std::int64_t patience_;
  std::vector<Job> batch_;
  std::uint64_t seen_steps_ = 0;

  std::mutex mutex_;  // guards the members below
  std::deque<Job> queue_;
  std::vector<Task> answers_;
  std::int64_t stalled_ticks_ = 0;
  bool is_awake_ = false;  // the active worker's `work` is posted or runs
  std::deque<Worker> workers_;
  Worker* active_;  // null after `end`
};

}  // namespace keel::multi
