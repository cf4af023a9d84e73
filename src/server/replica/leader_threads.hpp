#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <thread>
#include <vector>

#include "runtime/port/fork.hpp"
#include "server/group/leader_work.hpp"

namespace keel {

// The tasks of `while_leading` of one server. Handles and threads share this object, because they may outlive the
// server. It is safe from any thread.
class LeaderThreads : public std::enable_shared_from_this<LeaderThreads> {
 public:
  // `is_on_loop`: whether the caller is, or takes the place of, a thread that runs one of the server's executors.
  explicit LeaderThreads(std::function<bool()> is_on_loop) : is_on_loop_(std::move(is_on_loop)) {}

  // `work` lives on `executor`. If the server can destroy `work` early, `lifetime` must keep it alive.
  [[nodiscard]] std::shared_ptr<LeaderThread> add(LeaderFunction function, Executor& executor, LeaderWork& work,
                                                  std::shared_ptr<void> lifetime = {});
  // Drops the task after `disconnect`, when the executor may no longer exist.
  void post(Executor* executor, Task task);

  [[nodiscard]] bool was_used() const;
  [[nodiscard]] bool may_wait() const;
  [[nodiscard]] bool is_in_a_task() const;
  // Whether this is a copy in the child of a fork, where no task can be stopped.
  [[nodiscard]] bool is_inherited() const { return !home_.is_here(); }
  // Waits for all runs but the caller's own.
  void wait();
  void disconnect();
  // Call this when the server is being destroyed.
  void forget_server();

 private:
  [[nodiscard]] std::vector<std::shared_ptr<LeaderThread>> all() const;

  const HomeProcess home_;
  mutable std::mutex mutex_;
  bool is_connected_ = true;
  std::function<bool()> is_on_loop_;
  std::vector<std::weak_ptr<LeaderThread>> threads_;
};

// One task of `while_leading`. Each run has a new thread. All functions are safe from any thread.
class LeaderThread final : public LeaderWork::Runner, public std::enable_shared_from_this<LeaderThread> {
 public:
  LeaderThread(std::shared_ptr<LeaderThreads> owner, LeaderFunction function, Executor& executor, LeaderWork& work,
               std::shared_ptr<void> lifetime)
      : owner_(std::move(owner)),
        executor_(&executor),
        work_(work),
        lifetime_(std::move(lifetime)),
        function_(std::move(function)) {}
  ~LeaderThread() override;
  LeaderThread(const LeaderThread&) = delete;
  LeaderThread& operator=(const LeaderThread&) = delete;

  void start(const Leadership& leadership, Completion<void> ended) override;
  void ask_to_stop() override;
  void retire() override;
  // Retires the task, and takes it out of its LeaderWork.
  void remove();
  // The LeaderWork and this task own each other until the executor has seen the task end, which may never happen.
  void release_work() { lifetime_.reset(); }

  [[nodiscard]] LeaderThreads& owner() const { return *owner_; }
  [[nodiscard]] bool is_here() const;
  // Waits until the function neither runs nor is being destroyed, unless that happens on the caller's thread.
  void wait();

 private:
  void run(const std::stop_token& stop, const Leadership& leadership, Completion<void> ended);
  void release(std::unique_lock<std::mutex>& lock);
  void report(Completion<void> ended, Result<void> result);

  const std::shared_ptr<LeaderThreads> owner_;
  Executor* const executor_;
  LeaderWork& work_;  // used only by tasks of the executor
  std::shared_ptr<void> lifetime_;
  mutable std::mutex mutex_;
  std::condition_variable released_;
  LeaderFunction function_;
  std::thread::id user_;  // the thread that runs or destroys the function
  std::stop_source stop_;
  std::thread thread_;
  bool is_retired_ = false;
};

}  // namespace keel
