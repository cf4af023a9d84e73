#include "sim/operator/sim_thread.hpp"

#include <algorithm>
#include <utility>

namespace keel::sim {

void SimThread::post(Task task) {
  tasks_.push_back(std::move(task));
  schedule();
}

TimerId SimThread::at(Instant when, Task task) {
  return loop_.at(when, [this, task = std::move(task)]() mutable { post(std::move(task)); });
}

void SimThread::hang(bool on) {
  is_hung_ = on;
  schedule();
}

void SimThread::schedule() {
  if (tasks_.empty() || is_hung_ || std::exchange(is_scheduled_, true)) return;
  loop_.at(std::max(now(), busy_until_) + random_.between(Duration(), latency_), [this] { run_first(); });
}

void SimThread::run_first() {
  if (!is_hung_ && now() >= busy_until_) {
    Task task = std::move(tasks_.front());
    tasks_.pop_front();
    task();
  }
  is_scheduled_ = false;
  schedule();
}

}  // namespace keel::sim
