#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <stop_token>
#include <thread>
#include <vector>

#include "server/group/leader_work.hpp"

namespace keel {

// The tasks of one replica, and their way to its executor. Handles and threads share it, because they may outlive the replica. Safe
// from any thread.
class LeaderThreads : public std::enable_shared_from_this<LeaderThreads> {
 public:
  // `is_on_loop`: whether the caller is, or takes the place of, the thread that runs the executor.
  LeaderThreads(Executor& executor, LeaderWork& work, std::function<bool()> is_on_loop)
      : executor_(&executor), work_(work), is_on_loop_(std::move(is_on_loop)) {}

  [[nodiscard]] std::shared_ptr<LeaderThread> add(LeaderFunction function);
  void remove(const std::shared_ptr<LeaderThread>& thread);
  void post(Task task);

  [[nodiscard]] bool was_used() const;
  [[nodiscard]] bool may_wait() const;
  [[nodiscard]] bool is_in_a_task() const;
  // For all runs but the caller's own.
  void wait();
  // From now on nothing is posted.
  void disconnect();
  // The replica is gone.
  void forget_loop();

 private:
  [[nodiscard]] std::vector<std::shared_ptr<LeaderThread>> all() const;

  mutable std::mutex mutex_;
  Executor* executor_;
  LeaderWork& work_;  // used only by tasks of the executor
  std::function<bool()> is_on_loop_;
  std::vector<std::weak_ptr<LeaderThread>> threads_;
};

// One task of Replica::while_leading. Each run has a new thread.
class LeaderThread final : public LeaderWork::Runner, public std::enable_shared_from_this<LeaderThread> {
 public:
  LeaderThread(std::shared_ptr<LeaderThreads> owner, LeaderFunction function)
      : owner_(std::move(owner)), function_(std::move(function)) {}
  ~LeaderThread() override;
  LeaderThread(const LeaderThread&) = delete;
  LeaderThread& operator=(const LeaderThread&) = delete;

  void start(const Leadership& leadership, Completion<void> ended) override;
  void ask_to_stop() override;
  // Safe from any thread, like the rest.
  void retire() override;

  [[nodiscard]] LeaderThreads& owner() const { return *owner_; }
  [[nodiscard]] bool is_here() const;
  // Until the function neither runs nor is being destroyed, unless that happens on the caller's thread.
  void wait();

 private:
  void run(const std::stop_token& stop, const Leadership& leadership, Completion<void> ended);
  void release(std::unique_lock<std::mutex>& lock);
  void report(Completion<void> ended, Result<void> result);

  const std::shared_ptr<LeaderThreads> owner_;
  mutable std::mutex mutex_;
  std::condition_variable released_;
  LeaderFunction function_;
  std::thread::id user_;  // the thread that runs or destroys the function
  std::stop_source stop_;
  std::thread thread_;
  bool is_retired_ = false;
};

}  // namespace keel
