#pragma once

#include <unistd.h>

#include <atomic>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <thread>
#include <vector>

#include "keel/port/executor.hpp"
#include "runtime/events/line_writer.hpp"

namespace keel {

// Reports an event loop that is blocked, such as by a callback that waits for a future. It only reports. The lines go to
// standard error, because a program's log may be called only on the thread that is blocked.
//
// The watchdog posts a task to each loop, and counts the looks during which that task waits. So a busy loop pays nothing
// for each callback, and a process that was suspended as a whole raises no alarm.
class Watchdog {
 public:
  static constexpr int looks_until_report = 5;  // with one look per second

  struct Loop {
    Executor* executor = nullptr;  // `post`, `wall_now` and `is_here` must be safe from any thread
    std::string name = {};         // "this replica's thread"
    // Says what the loop is calling, or returns nothing for a callback. Called on the watchdog's thread.
    std::function<std::string()> activity = {};
  };

  // Each line has `prefix` after its time.
  Watchdog(std::string prefix, std::vector<Loop> loops, int descriptor = STDERR_FILENO);

  // Looks once per second, on a thread of its own. If no thread is available, the loops are not watched.
  void start();
  // The loops must be there until this has returned.
  void stop();
  // Only for a watchdog that was not started.
  void look();

  // These two are safe from any thread.
  void set_silent(bool is_silent) { is_silent_ = is_silent; }
  [[nodiscard]] bool is_any_blocked() const { return blocked_.use_count() > 1; }

 private:
  using Mark = std::shared_ptr<const void>;
  struct Watched {
    Loop loop;
    std::weak_ptr<Mark> task = {};  // expires when the loop has run or dropped the task
    int looks = 0;                  // since the task was posted
  };

  void look_at(Watched& watched);
  void report(const Watched& watched, std::string_view what);

  const std::string prefix_;
  std::vector<Watched> watched_;
  LineWriter writer_;
  std::atomic<bool> is_silent_ = false;
  const Mark blocked_ = std::make_shared<char>();  // the task of each blocked loop has a copy, until the loop runs it
  std::jthread thread_;                            // last, because it uses the other members
};

}  // namespace keel
