#pragma once

#include <atomic>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <vector>

#include "server/group/platform.hpp"

namespace keel::multi {

// Runs the commands and queries of one loop's ranges, and all that must be in order with them. Only the thread that has
// the turn takes tasks, so the application's code needs no locks. Tasks and answers travel in batches, as in a Channel.
//
// Unless calls may overlap, one thread does all. Otherwise a thread keeps its task, and loses the turn to another, in
// three cases:
//
//   a query steps aside to wait for the disk    it queues for the turn again before its own code goes on
//   a task hangs                                only the later tasks of the same range wait
//   the application's code blocks such a query  queries do not step aside for a while: see `tick`
//
// A plain pool would run the application's code on several threads at once, and so make it need locks. With turns, a
// query for a cached key also needs no view.
class CommandThreads {
  struct Worker;

 public:
  // So many queries may have stepped aside and not ended. Further ones wait before they begin, and other tasks pass them.
  static constexpr std::size_t max_aside = 32;
  static constexpr std::size_t max_threads = max_aside + 32;
  static constexpr std::int64_t patience_with_locks = 10;  // in ticks

  // What a running query can do with the turn.
  class Turn {
   public:
    // Whether the query should step aside at all.
    [[nodiscard]] bool may_step_aside() const { return threads_.overlap_.is_allowed && !threads_.is_cautious_; }
    // Later tasks of the query's range may run from now on, so take a view first.
    void step_aside() const { threads_.step_aside(worker_); }
    // Waits for the turn. A query may also end without it.
    void come_back() const { threads_.come_back(worker_); }

   private:
    friend class CommandThreads;
    Turn(CommandThreads& threads, Worker& worker) : threads_(threads), worker_(worker) {}

    CommandThreads& threads_;
    Worker& worker_;
  };
  using Query = std::move_only_function<void(Turn)>;

  // Says whose code this thread runs while the object exists. Only the application's code can wait for a query's lock.
  class Running {
   public:
    enum class Code : std::uint8_t { keel, application };
    explicit Running(Code code) : before_(set(code)) {}
    ~Running() { set(before_); }
    Running(const Running&) = delete;
    Running& operator=(const Running&) = delete;

   private:
    static Code set(Code code);
    const Code before_;
  };

  struct Overlap {
    bool is_allowed = false;    // see RangeOptions::overlapping_calls
    std::int64_t patience = 0;  // a task hangs after so many ticks without progress; 0: never
  };

  // Throws std::system_error if no thread can start.
  CommandThreads(Platform& platform, Executor& loop, Overlap overlap);

  // Call these three on the loop. A query begins after the earlier tasks of its range, and perhaps after later ones.
  // `steps_of` changes whenever a range makes progress within a task.
  void add(GroupId range, Task task) { add_job({.range = range, .task = std::move(task)}); }
  void add_query(GroupId range, Query query) { add_job({.range = range, .query = std::move(query)}); }
  void tick(const std::function<std::uint64_t(GroupId)>& steps_of);
  // Call this in a task. `answer` runs on the loop.
  void send(Task answer);
  // Waits for the tasks that run, and drops all others from now on.
  void end();

 private:
  // One of the last three members is set.
  struct Job {
    GroupId range = {};
    Task task = {};
    Query query = {};
    Worker* returning = nullptr;  // its query waits for the turn
  };
  struct Worker {
    explicit Worker(std::unique_ptr<Executor> own) : thread(std::move(own)) {}

    std::unique_ptr<Executor> thread;
    bool is_busy = false;          // its `work` is posted or runs
    std::optional<GroupId> range;  // whose task it runs, unless that has stepped aside
    std::vector<Job> held;         // the later tasks of that range
    std::optional<GroupId> aside;  // whose query it runs, once that has stepped aside
    std::condition_variable has_turn;
    std::atomic<std::uint64_t> phase = 0;  // rises with each change of Running::Code, and is odd in the application's
  };
  using Lock = std::unique_lock<std::mutex>;

  void add_job(Job job);
  void flush();
  void work(Worker& worker);
  void step_aside(Worker& worker);
  void come_back(Worker& worker);
  // The callers of the remaining functions hold `mutex_`.
  void run(Worker& worker, Job job, Lock& lock);
  [[nodiscard]] std::optional<Job> take_job();
  [[nodiscard]] bool has_room_for(GroupId range) const;
  [[nodiscard]] std::optional<GroupId> next_with_room() const;
  void release_range(Worker& worker);
  void give_turn(Worker* worker);
  void pass_turn();
  void let_tasks_pass();
  void move_to_front(bool (*is_urgent)(const Job&));
  void become_cautious();
  void post_answers();
  [[nodiscard]] Worker* find_idle();

  static thread_local Worker* current_worker;

  Platform& platform_;
  Executor& loop_;
  const Overlap overlap_;
  std::vector<Job> batch_;
  std::uint64_t seen_steps_ = 0;
  std::uint64_t seen_phase_ = 0;
  std::int64_t cautious_ticks_ = 0;  // that are left
  std::int64_t next_caution_ = 600;  // in ticks
  std::atomic<bool> is_cautious_ = false;

  std::mutex mutex_;  // guards the members below
  std::deque<Job> queue_;
  std::map<GroupId, std::deque<Job>> waiting_;  // queries that have found no room; no list is empty
  GroupId last_admitted_;                       // from `waiting_`, whose ranges take turns
  std::map<GroupId, std::size_t> aside_;        // counts Worker::aside
  std::size_t all_aside_ = 0;
  std::ptrdiff_t passing_tasks_ = 0;  // at the front of `queue_`
  std::vector<Task> answers_;
  std::int64_t stalled_ticks_ = 0;  // of the worker with the turn
  std::int64_t blocked_ticks_ = 0;  // likewise, within one phase of the application's code
  bool is_waking_ = false;          // a worker's `work` is posted
  bool has_ended_ = false;
  std::deque<Worker> workers_;
  Worker* turn_ = nullptr;
};

}  // namespace keel::multi
