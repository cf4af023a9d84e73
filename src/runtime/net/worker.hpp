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

// Does what would hold up the event loop: handshakes, password hashes, reading small files. Use it on its executor, which must
// outlive it.
class Worker {
 public:
  enum class Kind : std::uint8_t {
    thread,   // one of its own, which starts with the first job
    at_once,  // inside `run`: for tools, which block anyway, and for virtual time
  };
  // Dropping it cancels the job: `then` does not run, and `work` only if it has begun.
  using Ticket = std::shared_ptr<Task>;

  Worker(Executor& executor, Kind kind) : executor_(executor), kind_(kind) {}
  // Waits for the work in progress.
  ~Worker();
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;

  // Runs `work`, which must own all that it uses, and then `then` on the executor, never from inside this call. Lanes take
  // turns, so a crowd in one does not hold up the others.
  [[nodiscard]] Ticket run(const std::string& lane, Task work, Task then);

  // The same for work with a result.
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
  std::mutex mutex_;  // for the rest
  std::condition_variable has_work_;
  std::map<std::string, std::deque<Job>> lanes_;  // none is empty
  bool stops_ = false;
};

}  // namespace keel::net
