#pragma once

#include <condition_variable>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

#include "keel/port/executor.hpp"

namespace keel::net {

// Runs work that would block the event loop: handshakes, password hashes, reading small files. Use the worker only on
// its executor, which must outlive it.
class Worker {
 public:
  enum class Kind : std::uint8_t {
    thread,   // on the worker's own thread, which starts with the first job
    at_once,  // inside `run`: for tools, which block anyway, and for virtual time
  };
  // Dropping the ticket cancels the job: `then` does not run, and `work` runs only if it has already begun.
  using Ticket = std::shared_ptr<Task>;

  Worker(Executor& executor, Kind kind) : executor_(executor), kind_(kind) {}
  // Waits for the work in progress.
  ~Worker();
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  // Runs `work`, which must own all that it uses, and then `then` on the executor, never from inside this call. Lanes
  // are served round-robin, so a backlog in one lane does not hold up the others.
  [[nodiscard]] Ticket run(const std::string& lane, Task work, Task then);

  // Like `run`, and passes the result of `work` to `then`.
  template <class Work, class Then>
  [[nodiscard]] Ticket compute(const std::string& lane, Work work, Then then) {
    auto result = std::make_shared<decltype(work())>();
    return run(
        lane, [result, work = std::move(work)]() mutable { *result = work(); },
        [result, then = std::move(then)]() mutable { then(std::move(*result)); });
  }

 private:
  struct Job {
    Task work;
    std::weak_ptr<Task> then;
  };

  bool has_thread();
  void serve();
  void finish(Job job);

  Executor& executor_;
  const Kind kind_;
  std::thread thread_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable has_work_;
  std::map<std::string, std::deque<Job>> lanes_;  // empty lanes are removed
  bool stops_ = false;
};

}  // namespace keel::net
