#include "runtime/net/worker.hpp"

#include <system_error>
#include <utility>

#include "runtime/port/thread.hpp"

namespace keel::net {

Worker::~Worker() {
  {
    const std::scoped_lock lock(mutex_);
    stops_ = true;
  }
  has_work_.notify_one();
  if (thread_.joinable()) thread_.join();
}

Worker::Ticket Worker::run(const std::string& lane, Task work, Task then) {
  auto ticket = std::make_shared<Task>(std::move(then));
  Job job{std::move(work), ticket};
  if (!has_thread()) {
    finish(std::move(job));
    return ticket;
  }
  const std::scoped_lock lock(mutex_);
  auto& jobs = lanes_[lane];
  std::erase_if(jobs, [](const Job& each) { return each.then.expired(); });
  jobs.push_back(std::move(job));
  has_work_.notify_one();
  return ticket;
}

// Starts the thread if needed. If no thread is available, the job runs on the caller's thread instead of failing.
bool Worker::has_thread() {
  try {
    if (kind_ == Kind::thread && !thread_.joinable()) thread_ = start_thread([this] { serve(); });
  } catch (const std::system_error&) {
    return false;
  }
  return thread_.joinable();
}

void Worker::serve() {
  std::string last;
  while (true) {
    std::unique_lock lock(mutex_);
    has_work_.wait(lock, [this] { return stops_ || !lanes_.empty(); });
    if (stops_) return;
    auto lane = lanes_.upper_bound(last);
    if (lane == lanes_.end()) lane = lanes_.begin();
    last = lane->first;
    Job job = std::move(lane->second.front());
    lane->second.pop_front();
    if (lane->second.empty()) lanes_.erase(lane);
    lock.unlock();
    if (!job.then.expired()) finish(std::move(job));
  }
}

void Worker::finish(Job job) {
  std::exchange(job.work, nullptr)();
  executor_.post([then = std::move(job.then)] {
    if (const Ticket ticket = then.lock()) std::exchange(*ticket, nullptr)();
  });
}

}  // namespace keel::net
