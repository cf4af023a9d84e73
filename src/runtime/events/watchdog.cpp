#include "runtime/events/watchdog.hpp"

#include <chrono>
#include <condition_variable>
#include <mutex>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "runtime/events/timestamp.hpp"
#include "runtime/port/thread.hpp"

namespace keel {

Watchdog::Watchdog(std::string prefix, std::vector<Loop> loops, int descriptor)
    : prefix_(std::move(prefix)),
      writer_(descriptor, {.patience = std::chrono::milliseconds(100), .is_borrowed = true}) {
  for (Loop& loop : loops)
    watched_.push_back({std::move(loop)});
}

void Watchdog::start() {
  try {
    thread_ = start_thread<std::jthread>([this](const std::stop_token& stop) {
      std::mutex mutex;
      std::condition_variable_any stopped;
      std::unique_lock lock(mutex);
      while (!stopped.wait_for(lock, stop, std::chrono::seconds(1), [&] { return stop.stop_requested(); }))
        look();
    });
  } catch (const std::system_error&) {  // NOLINT(bugprone-empty-catch): a guard must not keep a server from starting
  }
}

void Watchdog::stop() { thread_ = {}; }

void Watchdog::look() {
  for (Watched& watched : watched_)
    look_at(watched);
}

// On the watchdog's thread, `is_here` means that no thread runs the loop, which is the program's own choice.
void Watchdog::look_at(Watched& watched) {
  const std::shared_ptr<Mark> waiting = watched.task.lock();
  if (waiting != nullptr && !watched.loop.executor->is_here()) {
    if (++watched.looks != looks_until_report) return;
    *waiting = blocked_;
    const std::string activity = watched.loop.activity ? watched.loop.activity() : "";
    return report(watched, fmt::format("has been blocked for {} s in {}; no call ends and no timeout fires meanwhile. "
                                       "Code on that thread must be quick, and must not wait for a future with "
                                       "`.get()`: pass a callback, or wait on another thread (docs/guide/embedding.md)",
                                       watched.looks, activity.empty() ? "a callback" : activity));
  }
  if (watched.looks >= looks_until_report)
    report(watched, fmt::format("is no longer blocked, after about {} s", watched.looks));
  watched.looks = 0;
  if (waiting != nullptr) return;
  auto task = std::make_shared<Mark>();
  watched.task = task;
  watched.loop.executor->post([task = std::move(task)] {});
}

void Watchdog::report(const Watched& watched, std::string_view what) {
  if (is_silent_) return;
  writer_.write(fmt::format("{} {}warn: client: {} {}", timestamp_of(watched.loop.executor->wall_now()), prefix_,
                            watched.loop.name, what));
}

}  // namespace keel
