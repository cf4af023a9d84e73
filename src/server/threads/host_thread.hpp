#pragma once

#include <deque>
#include <future>
#include <memory>
#include <mutex>
#include <thread>

#include "server/multi/multi_host.hpp"
#include "server/threads/backup_threads.hpp"
#include "server/threads/leader_threads.hpp"
#include "server/threads/system_platform.hpp"

namespace keel {

// A host of many groups on this machine, and the threads that it runs on. They share ownership, so a Host may be destroyed by one of its
// own callbacks.
class HostThread : public std::enable_shared_from_this<HostThread> {
 public:
  // The options must have passed MultiHost::check.
  explicit HostThread(HostOptions options);
  ~HostThread();
  HostThread(const HostThread&) = delete;
  HostThread& operator=(const HostThread&) = delete;

  Result<void> open();

  // The rest from any thread.
  [[nodiscard]] multi::MultiHost& host() { return host_; }
  // Runs `call` on one of this host's executors. If that has ended, `done` gets `stopping`.
  template <class T, class Call>
  static void post(Executor& executor, Completion<T> done, Call call) {
    executor.post(
        [call = std::move(call), unanswered = Unanswered<T>(std::move(done))]() mutable { call(unanswered.take()); });
  }
  // Likewise on the host's own, with the parts of a host that runs.
  template <class T, class Call>
  void with_parts(Completion<T> done, Call call) {
    post(platform_.executor(), std::move(done), [this, call = std::move(call)](Completion<T> answer) mutable {
      host_.is_running() ? call(host_.parts(), std::move(answer)) : answer(closed());
    });
  }
  void backup(GroupId group, std::filesystem::path path, const BackupOptions& options, Completion<BackupInfo> done);
  [[nodiscard]] std::shared_ptr<LeaderThread> while_leading(multi::HostedGroup& group, LeaderFunction task);
  void close();
  void close_and_wait();
  // Closes, and ends the threads.
  void end();

 private:
  template <class T>
  class Unanswered {
   public:
    explicit Unanswered(Completion<T> done) : done_(std::move(done)) {}
    Unanswered(Unanswered&& other) noexcept : done_(other.take()) {}
    Unanswered& operator=(Unanswered&&) = delete;
    ~Unanswered() {
      if (done_) done_(closed());
    }
    Completion<T> take() { return std::exchange(done_, nullptr); }

   private:
    Completion<T> done_;
  };
  struct GroupThread {
    boost::asio::io_context loop{1};
    AsioExecutor executor{loop};
  };

  static std::unexpected<Error> closed() { return fail(ErrorCode::stopping, "this host is closed"); }
  HostOptions with_log(HostOptions options);
  [[nodiscard]] std::vector<Executor*> group_executors();
  void run_on_new_thread(AsioExecutor& executor);
  void on_stopped();
  void stop_loops();
  [[nodiscard]] bool is_on_own_executor() { return platform_.loop().get_executor().running_in_this_thread(); }
  [[nodiscard]] bool is_on_a_loop();
  [[nodiscard]] std::vector<std::shared_ptr<LeaderThreads>> leader_threads();

  SystemPlatform platform_;
  std::deque<GroupThread> group_threads_;  // none if the host's own runs the groups
  multi::MultiHost host_;
  BackupThreads backups_{platform_.executor()};
  std::vector<std::thread> threads_;
  std::mutex mutex_;  // guards the next member
  std::vector<std::weak_ptr<LeaderThreads>> leader_threads_;
  bool is_released_ = false;  // these two on the host's own executor
  bool ends_ = false;
  std::promise<void> stopped_;
  std::shared_future<void> when_stopped_ = stopped_.get_future().share();
};

}  // namespace keel
