#pragma once

#include <atomic>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <vector>

#include "keel/port/event_log.hpp"
#include "runtime/events/watchdog.hpp"
#include "runtime/port/fork.hpp"
#include "server/replica/backup_threads.hpp"
#include "server/replica/leader_threads.hpp"
#include "server/replica/system_platform.hpp"

namespace keel {

// Owns the threads of a Replica or a Host, which run its event loops, backups and leader tasks, and shuts them down in
// order. A derived class adds the server that runs on the loops.
//
// The threads of the loops share ownership of this object, so a server may be destroyed by one of its own callbacks.
class ServerThreads : public std::enable_shared_from_this<ServerThreads> {
 public:
  virtual ~ServerThreads() = default;
  ServerThreads(const ServerThreads&) = delete;
  ServerThreads& operator=(const ServerThreads&) = delete;

  // The public functions are safe from any thread.

  [[nodiscard]] boost::asio::io_context& loop() const { return platform_.loop(); }
  [[nodiscard]] LeaderThreads& leader_threads() { return *leader_threads_; }
  // These two are available after `watch_loops`.
  [[nodiscard]] bool is_blocked() const { return watchdog_ && watchdog_->is_any_blocked(); }
  void set_watchdog_levels(const LogLevels& levels);
  // Lets the server hand over its leaderships and stop, and waits for that unless the caller is a state machine's
  // thread. A loop cannot wait for itself either, so a call on a loop stops the server without a hand-over.
  void close();
  // Closes the server and ends the threads. Nothing may be called afterwards. In the child of a fork, neither function
  // touches the server.
  void end();

 protected:
  // The main loop is `callers_loop`, or a new one if that is null. `group_loops` counts the additional loops.
  ServerThreads(boost::asio::io_context* callers_loop, std::size_t group_loops)
      : platform_(callers_loop), group_loops_(group_loops) {}

  [[nodiscard]] SystemPlatform& platform() { return platform_; }
  [[nodiscard]] BackupThreads& backups() { return backups_; }
  [[nodiscard]] std::vector<Executor*> group_executors();
  // Starts a Watchdog for all loops. `server` is "replica" or "host", and `activity` is as in Watchdog::Loop.
  void watch_loops(std::string prefix, std::string_view server, const LogLevels& levels,
                   const std::function<std::string()>& activity);
  // Gives each loop a thread, unless the caller runs the loop. Throws if a thread cannot start.
  void start_threads();
  // The server must call this on the main loop when it has stopped.
  void on_stopped();
  // Call this on the main loop if only hung machines keep the server from being released. Nobody waits for that any more,
  // and the loops go on alone, so that a machine that returns finds all that it uses.
  void on_abandoned();
  // The derived destructor must call this, so that no task refers to the server any more.
  void abandon_tasks();

 private:
  struct GroupThread {
    boost::asio::io_context loop{1};
    AsioExecutor executor{loop};
  };

  // Begins the hand-over, after which the server stops. Called from any thread.
  virtual void begin_closing() = 0;
  virtual void stop_server() = 0;
  // Runs `then` on the main loop, after the callbacks that were posted before, which may still use a state machine.
  virtual void release_server(Task then) = 0;
  virtual const EventLog& log() = 0;
  // Whether leader tasks keep the server alive themselves. A task that ends the server then need not wait for the others.
  [[nodiscard]] virtual bool is_shared_by_tasks() const = 0;

  void run_on_new_thread(AsioExecutor& executor);
  void log_error(std::string_view line);
  [[nodiscard]] bool is_on_main_loop();
  [[nodiscard]] bool is_on_a_loop();
  bool wait_for_loop(const std::shared_future<void>& done);
  void close_and_wait();
  void end_leader_threads();
  void stop_loops();

  const HomeProcess home_;
  std::shared_ptr<ServerThreads> kept_;  // set in the child of a fork, where the server must never be destroyed
  SystemPlatform platform_;
  std::deque<GroupThread> group_loops_;
  std::vector<std::thread> threads_;
  BackupThreads backups_{platform_.executor()};
  const std::shared_ptr<LeaderThreads> leader_threads_ =
      std::make_shared<LeaderThreads>([this] { return is_on_a_loop(); });
  // The loops stop when both flags are set. Only the main loop uses the flags.
  bool is_released_ = false;
  bool is_ending_ = false;
  std::atomic<bool> is_abandoned_ = false;
  std::promise<void> released_;
  std::shared_future<void> when_released_ = released_.get_future().share();
  std::optional<Watchdog> watchdog_;
};

}  // namespace keel
