#include "stores/storage/disk/disk_threads.hpp"

#include <algorithm>
#include <system_error>
#include <utility>

#include "runtime/port/thread.hpp"

namespace keel {

DiskThreads::DiskThreads(Executor& executor) : executor_(executor) {
  const std::scoped_lock lock(mutex_);
  start_worker();
}

void DiskThreads::add(Lane lane, Work work) {
  {
    const std::scoped_lock lock(mutex_);
    if (is_stopping_) return;
    queues_[std::to_underlying(lane)].waiting.push_back(std::move(work));
    const auto has_work = [](const Queue& queue) { return queue.is_running || !queue.waiting.empty(); };
    try {
      if (std::ranges::count_if(queues_, has_work) > living()) start_worker();
    } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): the work waits for another thread
    }
  }
  arrived_.notify_one();
}

void DiskThreads::stop() {
  {
    const std::scoped_lock lock(mutex_);
    is_stopping_ = true;
  }
  arrived_.notify_all();
  for (Worker& worker : workers_) {
    if (worker.thread.joinable()) worker.thread.join();
  }
  for (Queue& queue : queues_)
    queue.waiting.clear();
}

std::ptrdiff_t DiskThreads::living() const { return std::ranges::count(workers_, true, &Worker::is_alive); }

void DiskThreads::start_worker() {
  Worker& worker = *std::ranges::find(workers_, false, &Worker::is_alive);
  if (worker.thread.joinable()) worker.thread.join();  // the old thread has left `run`
  worker.thread = start_thread([this, &worker] { run(worker); });
  worker.is_alive = true;
}

// Writes come first.
DiskThreads::Queue* DiskThreads::next_queue() {
  for (Queue& queue : queues_) {
    if (!queue.is_running && !queue.waiting.empty()) return &queue;
    if (is_stopping_) break;
  }
  return nullptr;
}

void DiskThreads::run(Worker& self) {
  const auto is_wanted = [this] { return is_stopping_ || next_queue() != nullptr; };
  std::unique_lock lock(mutex_);
  while (true) {
    if (!arrived_.wait_for(lock, idle_time, is_wanted) && living() == 1) arrived_.wait(lock, is_wanted);
    Queue* const queue = next_queue();
    if (queue == nullptr) break;
    Work work = std::move(queue->waiting.front());
    queue->waiting.pop_front();
    queue->is_running = true;
    lock.unlock();
    executor_.post(work());
    work = nullptr;
    lock.lock();
    queue->is_running = false;
  }
  self.is_alive = false;
}

}  // namespace keel
