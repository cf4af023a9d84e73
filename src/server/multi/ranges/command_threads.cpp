#include "server/multi/ranges/command_threads.hpp"

#include <algorithm>
#include <iterator>
#include <system_error>
#include <utility>

#include "server/multi/replicas/channel.hpp"

namespace keel::multi {

CommandThreads::CommandThreads(Platform& platform, Executor& loop, std::int64_t patience)
    : platform_(platform),
      loop_(loop),
      patience_(patience),
      active_(&workers_.emplace_back(Worker{platform.make_thread()})) {}

void CommandThreads::add(GroupId range, Task task) {
  if (batch_.empty()) loop_.post([this] { flush(); });
  batch_.push_back({range, std::move(task)});
}

void CommandThreads::flush() {
  std::vector<Job> jobs = std::exchange(batch_, {});
  const std::scoped_lock lock(mutex_);
  if (active_ != nullptr) std::ranges::move(jobs, std::back_inserter(queue_));
  wake();
}

void CommandThreads::wake() {
  if (active_ == nullptr || queue_.empty() || std::exchange(is_awake_, true)) return;
  active_->thread->post([this, worker = active_] { work(*worker); });
}

void CommandThreads::work(Worker& worker) {
  std::unique_lock lock(mutex_);
  for (std::size_t left = queue_.size(); left > 0 && active_ == &worker; --left) {
    Job job = std::move(queue_.front());
    queue_.pop_front();
    const auto hung = std::ranges::find(workers_, std::optional(job.range), &Worker::range);
    if (hung != workers_.end()) {
      hung->held.push_back(std::move(job));
      continue;
    }
    worker.range = job.range;
    stalled_ticks_ = 0;
    lock.unlock();
    std::exchange(job.task, nullptr)();
    lock.lock();
    worker.range.reset();
  }
  if (active_ == &worker) is_awake_ = false;
  std::move(worker.held.rbegin(), worker.held.rend(), std::front_inserter(queue_));
  worker.held.clear();
  post_answers();
  wake();
}

void CommandThreads::send(Task answer) {
  const std::scoped_lock lock(mutex_);
  answers_.push_back(std::move(answer));
}

void CommandThreads::post_answers() {
  if (!answers_.empty()) post_batch(loop_, std::exchange(answers_, {}));
}

// Ticks are counted instead of time, because the whole process may have been suspended.
void CommandThreads::tick(const std::function<std::uint64_t(GroupId)>& steps_of) {
  const std::scoped_lock lock(mutex_);
  if (active_ == nullptr || !active_->range || patience_ == 0) return;
  post_answers();
  const std::uint64_t steps = steps_of(*active_->range);
  if (std::exchange(seen_steps_, steps) != steps) stalled_ticks_ = 0;
  Worker* const next = ++stalled_ticks_ > patience_ ? find_idle() : nullptr;
  if (next == nullptr) return;
  active_ = next;
  is_awake_ = false;
  wake();
}

// Without another thread, the ranges that wait count as hung too, and give up their leaderships.
CommandThreads::Worker* CommandThreads::find_idle() {
  const auto idle = std::ranges::find_if(workers_, [](const Worker& each) { return !each.range; });
  if (idle != workers_.end()) return &*idle;
  try {
    return workers_.size() < max_threads ? &workers_.emplace_back(Worker{platform_.make_thread()}) : nullptr;
  } catch (const std::system_error&) {
    return nullptr;
  }
}

void CommandThreads::end() {
  std::unique_lock lock(mutex_);
  active_ = nullptr;
  lock.unlock();
  for (Worker& worker : workers_)
    worker.thread.reset();
  lock.lock();
  queue_.clear();
}

}  // namespace keel::multi
