#include "server/replica/backup_threads.hpp"

#include <exception>
#include <stop_token>
#include <system_error>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "keel/port/future.hpp"
#include "runtime/port/thread.hpp"

namespace keel {
namespace {

std::unexpected<Error> backup_abandoned() {
  return fail(ErrorCode::stopping, "this replica was closed before the backup was complete");
}

}  // namespace

// The node, as a backup's thread sees it.
class BackupThreads::Source final : public BackupSource {
 public:
  Source(Executor& executor, Target target, std::stop_token stop)
      : executor_(executor), target_(std::move(target)), stop_(std::move(stop)) {}

  Result<BackupInfo> begin() override { return ask<BackupInfo>(target_.save); }
  Result<std::vector<std::byte>> read(Index index, std::uint64_t offset) override {
    return ask<std::vector<std::byte>>(
        [read = target_.read, index, offset](auto done) { read(index, offset, std::move(done)); });
  }

 private:
  // A given loop may be stopped, and then no answer ever comes.
  template <class T, class Call>
  Result<T> ask(Call call) {
    auto [done, future] = make_future<T>();
    executor_.post([call, done = std::move(done)]() mutable { call(std::move(done)); });
    while (!stop_.stop_requested()) {
      if (future.wait_for(std::chrono::milliseconds(10)) == std::future_status::ready) return future.get();
    }
    return backup_abandoned();
  }

  Executor& executor_;
  const Target target_;
  const std::stop_token stop_;
};

void BackupThreads::start(std::filesystem::path path, Target target, Completion<BackupInfo> done) {
  if (is_stopped_) return done(backup_abandoned());
  if (jobs_.size() == most_at_once) {
    return done(fail(ErrorCode::overloaded,
                     fmt::format("{} backups are in progress here; wait for one of them", most_at_once)));
  }
  const auto job = jobs_.emplace(jobs_.end());
  job->done = std::move(done);
  try {
    job->thread = start_thread<std::jthread>(
        [this, job, path = std::move(path), target = std::move(target)](std::stop_token stop) {
          Result<BackupInfo> result;
          try {
            Source source(executor_, target, std::move(stop));
            result = write_backup(source, path);
          } catch (const std::exception& thrown) {
            result = fail(ErrorCode::failed, fmt::format("cannot write {}: {}", path.string(), thrown.what()));
          }
          executor_.post([this, job, result = std::move(result)]() mutable { finish(job, std::move(result)); });
        });
  } catch (const std::system_error& thrown) {
    finish(job, fail(ErrorCode::overloaded, fmt::format("cannot start a thread for the backup: {}", thrown.what())));
  }
}

// The thread has nothing left to do, so joining it does not hold up the loop.
void BackupThreads::finish(std::list<Job>::iterator job, Result<BackupInfo> result) {
  Completion<BackupInfo> done = std::move(job->done);
  jobs_.erase(job);
  if (done) done(std::move(result));
}

void BackupThreads::stop() {
  is_stopped_ = true;
  for (Job& job : jobs_) {
    job.thread.request_stop();
    if (job.done) std::exchange(job.done, nullptr)(backup_abandoned());
  }
}

}  // namespace keel
