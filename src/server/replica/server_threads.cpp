#include "server/replica/server_threads.hpp"

#include <algorithm>
#include <string>

#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/post.hpp>

#include "runtime/asio/callbacks.hpp"
#include "runtime/port/thread.hpp"

namespace keel {
namespace {

// Unlike Asio's `running_in_this_thread`, this also covers the callbacks that run when the executor is closed.
thread_local const Executor* executor_of_this_thread = nullptr;

}  // namespace

std::vector<Executor*> ServerThreads::group_executors() {
  std::vector<Executor*> executors;
  executors.reserve(group_loops_.size());
  for (GroupThread& each : group_loops_)
    executors.push_back(&each.executor);
  return executors;
}

void ServerThreads::watch_loops(std::string prefix, std::string_view server, const LogLevels& levels,
                                const std::function<std::string()>& activity) {
  std::vector<Watchdog::Loop> loops{{&platform_.executor(), "this " + std::string(server) + "'s thread", activity}};
  for (GroupThread& each : group_loops_)
    loops.push_back({&each.executor, "this host's group thread " + std::to_string(loops.size()), activity});
  Watchdog& watchdog = watchdog_.emplace(std::move(prefix), std::move(loops));
  set_watchdog_levels(levels);
  watchdog.start();
}

void ServerThreads::set_watchdog_levels(const LogLevels& levels) {
  if (watchdog_) watchdog_->set_silent(!levels.include(LogSubject::client, LogLevel::warn));
}

// The main loop starts last, because once it runs, only that loop may stop the others.
void ServerThreads::start_threads() {
  if (!platform_.owns_loop()) return;
  threads_.reserve(group_loops_.size() + 1);
  try {
    for (GroupThread& each : group_loops_)
      run_on_new_thread(each.executor);
    run_on_new_thread(platform_.executor());
  } catch (...) {
    stop_loops();
    std::ranges::for_each(threads_, &std::thread::join);
    throw;
  }
}

void ServerThreads::run_on_new_thread(AsioExecutor& executor) {
  threads_.push_back(
      start_thread([self = shared_from_this(), &executor, busy = boost::asio::make_work_guard(executor.context())] {
        executor_of_this_thread = &executor;
        run_callbacks(executor.context(), [&self](std::string_view line) { self->log_error(line); });
        executor.close();  // Later tasks are destroyed, which completes their calls with an error.
      }));
}

void ServerThreads::log_error(std::string_view line) {
  if (is_abandoned_) return;  // the application's log may be gone
  Task write = [this, text = std::string(line)] { log().write(LogSubject::client, LogLevel::error, text); };
  is_on_main_loop() ? write() : platform_.executor().post(std::move(write));
}

// While nobody runs a caller's loop, any thread takes its place.
bool ServerThreads::is_on_main_loop() {
  return platform_.owns_loop() ? executor_of_this_thread == &platform_.executor() : platform_.executor().is_here();
}

bool ServerThreads::is_on_a_loop() {
  const auto runs_here = [](const GroupThread& each) { return executor_of_this_thread == &each.executor; };
  return is_on_main_loop() || std::ranges::any_of(group_loops_, runs_here);
}

// A node waits for its machine's call when it stops, so that call cannot wait for the node.
void ServerThreads::close() {
  if (home_.is_here()) MachineThread::is_here() ? begin_closing() : close_and_wait();
}

void ServerThreads::close_and_wait() {
  if (is_on_main_loop()) return stop_server();
  if (platform_.owns_loop() && is_on_a_loop()) return platform_.executor().post([this] { stop_server(); });
  begin_closing();
  if (!wait_for_loop(when_released_)) return stop_server();
  // Two leader tasks that close the server must not wait for each other.
  if (leader_threads_->may_wait() && !leader_threads_->is_in_a_task()) leader_threads_->wait();
}

// Returns false if a caller's loop is stopped meanwhile, because `done` would then never be ready.
bool ServerThreads::wait_for_loop(const std::shared_future<void>& done) {
  while (done.wait_for(std::chrono::milliseconds(10)) != std::future_status::ready) {
    if (is_on_main_loop()) return false;
  }
  return true;
}

void ServerThreads::on_stopped() {
  if (watchdog_ && !platform_.owns_loop()) watchdog_->stop();  // the caller's loop has no work for this server any more
  backups_.stop();
  release_server([this] {
    is_released_ = true;
    if (is_ending_) stop_loops();
    if (!is_abandoned_) released_.set_value();
  });
}

void ServerThreads::on_abandoned() {
  if (!is_abandoned_.exchange(true)) released_.set_value();
}

void ServerThreads::end() {
  if (!home_.is_here()) {
    kept_ = shared_from_this();
    return;
  }
  // A host owns its machines, so it can finish closing after one of them has destroyed it.
  const bool is_in_machine = is_shared_by_tasks() && MachineThread::is_here();
  is_in_machine ? begin_closing() : close_and_wait();
  const bool is_in_callback =
      is_in_machine || (platform_.owns_loop() ? is_on_a_loop() : loop().get_executor().running_in_this_thread());
  if (!is_in_callback) end_leader_threads();
  if (watchdog_) watchdog_->stop();  // a caller's loop may end before this object
  if (platform_.owns_loop()) {
    boost::asio::post(loop(), [this] {
      is_ending_ = true;
      if (is_released_) stop_loops();
    });
    std::ranges::for_each(threads_, is_in_callback || is_abandoned_ ? &std::thread::detach : &std::thread::join);
  } else if (is_in_callback) {
    // The callback may come from the transport, which must not be destroyed before the callback returns.
    boost::asio::post(loop(), [self = shared_from_this()] {});
  }
}

// Leader tasks may use the server until they return, and then post a report to the loop.
void ServerThreads::end_leader_threads() {
  if (!leader_threads_->was_used() || (is_shared_by_tasks() && leader_threads_->is_in_a_task())) return;
  // If nobody runs the loop, the calls of the tasks must fail instead of waiting.
  if (is_on_main_loop()) platform_.executor().close();
  leader_threads_->wait();
  leader_threads_->disconnect();
  if (is_on_main_loop()) return;
  const auto reported = std::make_shared<std::promise<void>>();
  const std::shared_future<void> when_reported = reported->get_future().share();
  platform_.executor().post([this, reported] { boost::asio::post(loop(), [reported] { reported->set_value(); }); });
  wait_for_loop(when_reported);
}

void ServerThreads::stop_loops() {
  for (GroupThread& each : group_loops_)
    each.loop.stop();
  loop().stop();
}

// The server is still running here only if it has failed to open.
void ServerThreads::abandon_tasks() {
  if (watchdog_) watchdog_->stop();
  leader_threads_->forget_server();
  stop_server();
  for (GroupThread& each : group_loops_)
    each.executor.close();
  platform_.executor().close();
}

}  // namespace keel
