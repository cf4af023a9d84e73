#pragma once

#include <future>
#include <memory>
#include <thread>

#include "multi/multi_host.hpp"
#include "replica/system_platform.hpp"

namespace keel {

// A host of many groups on this machine, and the thread that it runs on. The thread shares ownership, so a Host may be destroyed by one of
// its own callbacks.
class HostThread : public std::enable_shared_from_this<HostThread> {
 public:
  explicit HostThread(HostOptions options);
  ~HostThread();
  HostThread(const HostThread&) = delete;
  HostThread& operator=(const HostThread&) = delete;

  Result<void> open();

  // From any thread.
  [[nodiscard]] multi::MultiHost& host() { return host_; }
  // Runs `call` on the host's thread. If that has ended, `done` gets `stopping`.
  template <class T, class Call>
  void post(Completion<T> done, Call call) {
    platform_.executor().post(
        [call = std::move(call), unanswered = Unanswered<T>(std::move(done))]() mutable { call(unanswered.take()); });
  }
  void close_and_wait();
  // Closes, and ends the thread.
  void end();

 private:
  template <class T>
  class Unanswered {
   public:
    explicit Unanswered(Completion<T> done) : done_(std::move(done)) {}
    Unanswered(Unanswered&& other) noexcept : done_(other.take()) {}
    Unanswered& operator=(Unanswered&&) = delete;
    ~Unanswered() {
      if (done_) done_(fail(ErrorCode::stopping, "this host is closed"));
    }
    Completion<T> take() { return std::exchange(done_, nullptr); }

   private:
    Completion<T> done_;
  };

  HostOptions with_log(HostOptions options);
  void on_stopped();
  [[nodiscard]] bool is_here() { return platform_.loop().get_executor().running_in_this_thread(); }

  SystemPlatform platform_;
  multi::MultiHost host_;
  std::thread thread_;
  std::promise<void> stopped_;
  std::shared_future<void> when_stopped_ = stopped_.get_future().share();
};

}  // namespace keel
