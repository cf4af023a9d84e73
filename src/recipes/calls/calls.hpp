#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <stop_token>
#include <string>

#include "keel/recipes.hpp"
#include "recipes/calls/wait.hpp"

namespace keel::recipes {

// Something that takes several messages. It lives until it calls `end`.
class Call {
 public:
  explicit Call(Calls& calls) : calls_(calls) {}
  virtual ~Call() = default;
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  virtual void begin() = 0;
  // Answers the caller if that is possible now, and gives back what the call has got or still gets.
  virtual void stop() = 0;
  // As `stop`, but the caller has asked for it.
  virtual void cancel() { stop(); }
  // Answers the caller, because the call is destroyed next.
  virtual void abort() = 0;

 protected:
  [[nodiscard]] Calls& calls() const { return calls_; }
  [[nodiscard]] Sender& sender() const;
  // Destroys this object.
  void end();

 private:
  friend class Calls;

  Calls& calls_;
  std::uint64_t id_ = 0;
};

[[nodiscard]] inline std::unexpected<Error> stopped() {
  return fail(ErrorCode::stopping, "the call was stopped, or the recipes are closed");
}

// The calls of one Recipes object. It lives on an executor, and is deterministic.
class Calls {
 public:
  static constexpr std::uint64_t max_pending_bytes = 64u << 20;
  // Of each Lane. Further commands wait here, so that the renewal of a lease does not wait behind them.
  static constexpr std::uint64_t max_sent_bytes = 2u << 20;
  static constexpr Duration time_to_close = std::chrono::seconds(2);

  // `id` must be drawn at random. Operators see `process` as the holder of this object's locks.
  Calls(Executor& executor, Channel& channel, std::uint64_t id, std::string process = {});
  ~Calls();
  Calls(const Calls&) = delete;
  Calls& operator=(const Calls&) = delete;

  [[nodiscard]] const std::shared_ptr<Mailbox>& mailbox() const { return mailbox_; }
  [[nodiscard]] Sender& sender() { return sender_; }
  [[nodiscard]] LogWatcher& watcher() { return watcher_; }
  [[nodiscard]] const std::string& process() const { return process_; }

  // Whether a caller may begin a call with this request. Errors: those of `check`, `stopping`, `overloaded`.
  [[nodiscard]] Result<void> admit(const Request& request) const;
  // Begins the call, and returns its id. `bytes` count against the limit until it ends.
  std::uint64_t add(std::unique_ptr<Call> call, std::size_t bytes = 0, const std::stop_token& stop = {});
  // Does nothing if the call has ended.
  void cancel(std::uint64_t id);
  void end(std::uint64_t id);

  // Wraps a caller's completion, which may be empty, so that it runs outside of all calls, and may close the recipes.
  template <class T>
  [[nodiscard]] Completion<T> in_own_task(Completion<T> done) {
    return [&executor = sender_.executor(), done = std::move(done)](Result<T> result) mutable {
      if (done)
        executor.post([done = std::move(done), result = std::move(result)]() mutable { done(std::move(result)); });
    };
  }

  // Sends one query or command. `done` may be empty.
  void send(Request request, Duration timeout, Completion<Answer> done = {}, const std::stop_token& stop = {});
  // As Wait::until.
  void await(Request query, Wait::IsAwaited is_awaited, const WaitOptions& options, Completion<Answer> done);

  // Stops all calls. Runs `then` when they have ended, or were aborted after `time_to_close`. Only once.
  void close(Task then);
  // Aborts all calls, and closes the mailbox.
  void abort();

 private:
  using OnStop = std::stop_callback<std::function<void()>>;
  struct Lane {
    std::set<std::uint64_t> queued;  // the calls that wait for `max_sent_bytes`
    std::uint64_t sent_bytes = 0;
  };
  struct Pending {
    std::unique_ptr<Call> call;
    std::size_t bytes = 0;
    std::unique_ptr<OnStop> on_stop = {};
    Lane* lane = nullptr;
  };

  std::uint64_t insert(std::unique_ptr<Call> call, std::size_t bytes);
  [[nodiscard]] bool watch_stop(std::uint64_t id, const std::stop_token& stop);
  void send_queued(Lane& lane);

  const std::shared_ptr<Mailbox> mailbox_;
  const std::string process_;
  Sender sender_;
  LogWatcher watcher_{sender_};
  std::map<std::uint64_t, Pending> pending_;
  std::uint64_t last_id_ = 0;
  std::uint64_t pending_bytes_ = 0;
  Lane additions_;
  Lane erasures_;  // they free a full disk, so they must not wait for the additions that it refuses
  bool is_closing_ = false;
  Task closed_;
  ScopedTimer closing_{sender_.executor()};
};

}  // namespace keel::recipes
