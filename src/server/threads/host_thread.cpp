#include "server/threads/host_thread.hpp"

#include <algorithm>

#include <boost/asio/executor_work_guard.hpp>

#include "core/base/try.hpp"
#include "keel/port/future.hpp"
#include "runtime/asio/callbacks.hpp"
#include "runtime/port/thread.hpp"
#include "server/threads/default_log.hpp"

namespace keel {

HostThread::HostThread(HostOptions options)
    : group_threads_(options.threads > 1 ? options.threads : 0),
      host_(platform_, with_log(std::move(options)), group_executors(), [this] { on_stopped(); }) {}

// The host still runs only if its own thread has never started. Then it has no groups.
HostThread::~HostThread() {
  for (const auto& each : leader_threads())
    each->forget_loop();
  host_.stop();
  for (GroupThread& each : group_threads_)
    each.executor.close();
  platform_.executor().close();
}

HostOptions HostThread::with_log(HostOptions options) {
  if (!options.log)
    options.log =
        default_log("keel: host " + std::to_string(options.id) + ": ", options.log_levels, platform_.executor());
  return options;
}

std::vector<Executor*> HostThread::group_executors() {
  std::vector<Executor*> executors;
  executors.reserve(group_threads_.size());
  for (GroupThread& each : group_threads_)
    executors.push_back(&each.executor);
  return executors;
}

// The host's own thread comes last, because only that one can stop the others.
Result<void> HostThread::open() {
  auto [done, opened] = make_future<void>();
  host_.open(std::move(done));
  if (opened.wait_for(Duration()) == std::future_status::ready) {
    KEEL_TRY(opened.get());
  }
  try {
    for (GroupThread& each : group_threads_)
      run_on_new_thread(each.executor);
    run_on_new_thread(platform_.executor());
  } catch (...) {
    stop_loops();
    std::ranges::for_each(threads_, &std::thread::join);
    throw;
  }
  Result<void> result = opened.valid() ? opened.get() : Result<void>();
  if (!result) end();
  return result;
}

void HostThread::run_on_new_thread(AsioExecutor& executor) {
  threads_.reserve(threads_.size() + 1);
  threads_.push_back(
      start_thread([self = shared_from_this(), &executor, busy = boost::asio::make_work_guard(executor.context())] {
        run_callbacks(executor.context(), [&host = *self](std::string_view line) {
          host.platform_.executor().post(
              [&host, text = std::string(line)] { host.host_.log().write(LogSubject::client, LogLevel::error, text); });
        });
        executor.close();  // later tasks are destroyed, which completes their calls with an error
      }));
}

void HostThread::backup(GroupId group, std::filesystem::path path, const BackupOptions& options,
                        Completion<BackupInfo> done) {
  with_parts(std::move(done),
             [this, group, path = std::move(path), options](multi::HostParts& parts, Completion<BackupInfo> answer) {
               backups_.start(path,
                              {std::bind_front(&multi::HostParts::save_for_backup, &parts, group, options),
                               std::bind_front(&multi::HostParts::read_backup, &parts, group)},
                              std::move(answer));
             });
}

// The task's way to its loop keeps the group's LeaderWork alive.
std::shared_ptr<LeaderThread> HostThread::while_leading(multi::HostedGroup& group, LeaderFunction task) {
  const std::shared_ptr<LeaderWork> work = group.leader_work();
  const auto threads =
      std::make_shared<LeaderThreads>(group.executor(), *work, [this, work] { return is_on_a_loop(); });
  {
    const std::scoped_lock lock(mutex_);
    if (leader_threads_.size() == leader_threads_.capacity())
      std::erase_if(leader_threads_, [](const auto& each) { return each.expired(); });
    leader_threads_.push_back(threads);
  }
  return threads->add(std::move(task));
}

std::vector<std::shared_ptr<LeaderThreads>> HostThread::leader_threads() {
  std::vector<std::shared_ptr<LeaderThreads>> all;
  const std::scoped_lock lock(mutex_);
  for (const auto& each : leader_threads_) {
    if (auto threads = each.lock()) all.push_back(std::move(threads));
  }
  return all;
}

bool HostThread::is_on_a_loop() {
  return is_on_own_executor() || std::ranges::any_of(group_threads_, [](GroupThread& each) {
           return each.loop.get_executor().running_in_this_thread();
         });
}

// After the callbacks that were posted before, which may still use a machine.
void HostThread::on_stopped() {
  backups_.stop();
  platform_.executor().post([this] {
    host_.release([this] {
      is_released_ = true;
      stopped_.set_value();
      if (ends_) stop_loops();
    });
  });
}

void HostThread::stop_loops() {
  for (GroupThread& each : group_threads_)
    each.loop.stop();
  platform_.loop().stop();
}

void HostThread::close() {
  platform_.executor().post([this] { host_.close(); });
}

// Two tasks that close must not wait for each other.
void HostThread::close_and_wait() {
  if (is_on_own_executor()) return host_.stop();
  if (is_on_a_loop()) return platform_.executor().post([this] { host_.stop(); });
  close();
  when_stopped_.wait();
  const auto tasks = leader_threads();
  if (std::ranges::none_of(tasks, &LeaderThreads::is_in_a_task)) std::ranges::for_each(tasks, &LeaderThreads::wait);
}

void HostThread::end() {
  close_and_wait();
  platform_.executor().post([this] {
    ends_ = true;
    if (is_released_) stop_loops();
  });
  std::ranges::for_each(threads_, is_on_a_loop() ? &std::thread::detach : &std::thread::join);
}

}  // namespace keel
