#include "server/replica/leader_threads.hpp"

#include <algorithm>
#include <exception>
#include <string>
#include <system_error>
#include <utility>

#include "runtime/port/thread.hpp"

namespace keel {

std::shared_ptr<LeaderThread> LeaderThreads::add(LeaderFunction function, Executor& executor, LeaderWork& work,
                                                 std::shared_ptr<void> lifetime) {
  auto thread =
      std::make_shared<LeaderThread>(shared_from_this(), std::move(function), executor, work, std::move(lifetime));
  {
    const std::scoped_lock lock(mutex_);
    if (threads_.size() == threads_.capacity())
      std::erase_if(threads_, [](const auto& each) { return each.expired(); });
    threads_.push_back(thread);
  }
  post(&executor, [&work, thread] { work.add(thread); });
  return thread;
}

void LeaderThreads::post(Executor* executor, Task task) {
  const std::scoped_lock lock(mutex_);
  if (is_connected_) executor->post(std::move(task));
}

bool LeaderThreads::was_used() const {
  const std::scoped_lock lock(mutex_);
  return !threads_.empty();
}

bool LeaderThreads::may_wait() const {
  const std::scoped_lock lock(mutex_);
  return !is_on_loop_ || !is_on_loop_();
}

bool LeaderThreads::is_in_a_task() const {
  return std::ranges::any_of(all(), [](const auto& thread) { return thread->is_here(); });
}

void LeaderThreads::wait() {
  for (const auto& thread : all())
    thread->wait();
}

void LeaderThreads::disconnect() {
  const std::scoped_lock lock(mutex_);
  is_connected_ = false;
}

void LeaderThreads::forget_server() {
  disconnect();
  for (const auto& thread : all())
    thread->release_work();
  const std::scoped_lock lock(mutex_);
  is_on_loop_ = nullptr;
}

std::vector<std::shared_ptr<LeaderThread>> LeaderThreads::all() const {
  std::vector<std::shared_ptr<LeaderThread>> found;
  const std::scoped_lock lock(mutex_);
  for (const auto& each : threads_) {
    if (auto thread = each.lock()) found.push_back(std::move(thread));
  }
  return found;
}

// A running thread shares ownership of this object, so the thread has finished its work by now.
LeaderThread::~LeaderThread() {
  if (thread_.joinable()) thread_.detach();
}

void LeaderThread::start(const Leadership& leadership, Completion<void> ended) {
  const std::scoped_lock lock(mutex_);
  if (is_retired_) return report(std::move(ended), {});
  if (thread_.joinable()) thread_.detach();  // its run has returned
  stop_ = std::stop_source();
  const auto kept = std::make_shared<Completion<void>>(std::move(ended));
  try {
    thread_ = start_thread([self = shared_from_this(), stop = stop_.get_token(), leadership, kept] {
      self->run(stop, leadership, std::move(*kept));
    });
    user_ = thread_.get_id();
  } catch (const std::system_error& thrown) {
    report(std::move(*kept), fail(ErrorCode::io, std::string("cannot start a thread: ") + thrown.what()));
  }
}

void LeaderThread::run(const std::stop_token& stop, const Leadership& leadership, Completion<void> ended) {
  Result<void> result;
  try {
    function_(stop, leadership);
  } catch (const std::exception& thrown) {
    result = fail(ErrorCode::failed, std::string("it threw an exception: ") + thrown.what());
  } catch (...) {
    result = fail(ErrorCode::failed, "it threw something other than a std::exception");
  }
  std::unique_lock lock(mutex_);
  release(lock);
  report(std::move(ended), std::move(result));
}

// The function may own anything, also its handle or the replica, so it is destroyed unlocked.
void LeaderThread::release(std::unique_lock<std::mutex>& lock) {
  if (is_retired_) {
    user_ = std::this_thread::get_id();
    lock.unlock();
    function_ = nullptr;
    lock.lock();
  }
  user_ = {};
  released_.notify_all();
}

void LeaderThread::report(Completion<void> ended, Result<void> result) {
  owner_->post(executor_,
               [ended = std::move(ended), result = std::move(result)]() mutable { ended(std::move(result)); });
}

// The request is made without the lock, because it runs the task's stop callbacks.
void LeaderThread::ask_to_stop() {
  std::unique_lock lock(mutex_);
  std::stop_source stop = stop_;
  lock.unlock();
  stop.request_stop();
}

void LeaderThread::retire() {
  {
    std::unique_lock lock(mutex_);
    if (!std::exchange(is_retired_, true) && user_ == std::thread::id()) release(lock);
  }
  ask_to_stop();
}

void LeaderThread::remove() {
  retire();
  owner_->post(executor_, [self = shared_from_this()] { self->work_.remove(*self); });
}

bool LeaderThread::is_here() const {
  const std::scoped_lock lock(mutex_);
  return user_ == std::this_thread::get_id();
}

void LeaderThread::wait() {
  std::unique_lock lock(mutex_);
  if (user_ == std::this_thread::get_id()) return;
  released_.wait(lock, [this] { return user_ == std::thread::id(); });
  std::thread ended = std::move(thread_);
  lock.unlock();
  if (ended.joinable()) ended.join();
}

LeaderTask& LeaderTask::operator=(LeaderTask&& other) noexcept {
  if (this != &other) {
    stop();
    thread_ = std::move(other.thread_);
  }
  return *this;
}

LeaderTask::~LeaderTask() { stop(); }

void LeaderTask::request_stop() {
  if (const auto thread = thread_) thread->remove();
}

void LeaderTask::stop() {
  const auto thread = thread_;  // the function may own this handle
  if (thread == nullptr || thread->owner().is_inherited()) return;
  thread->remove();
  if (thread->owner().may_wait()) thread->wait();
}

}  // namespace keel
