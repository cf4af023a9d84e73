#pragma once

#include <array>
#include <chrono>
#include <condition_variable>
#include <cstdint>
#include <deque>
#include <functional>
#include <mutex>
#include <thread>

#include "keel/port/executor.hpp"

namespace keel {

// Runs the calls of a disk that may block. Each lane runs its own calls in order, and does not wait for another lane.
// One thread always exists, and others only while several lanes have work. If the system refuses a new thread, the
// lanes share the existing threads.
class DiskThreads {
 public:
  enum class Lane : std::uint8_t { writes, reads, files };
  // Runs on a thread; the task that it returns runs on the executor.
  using Work = std::move_only_function<Task()>;

  static constexpr std::chrono::milliseconds idle_time{100};  // an extra thread ends when idle for this long

  // Throws std::system_error if the first thread cannot be started.
  explicit DiskThreads(Executor& executor);
  ~DiskThreads() { stop(); }
  DiskThreads(const DiskThreads&) = delete;
  DiskThreads& operator=(const DiskThreads&) = delete;

  void add(Lane lane, Work work);
  // Waits for the work that runs, and for all writes. Drops the rest, and whatever is added later.
  void stop();

 private:
  static constexpr std::size_t lanes = 3;
  struct Queue {
    std::deque<Work> waiting;
    bool is_running = false;
  };
  struct Worker {
    std::thread thread;
    bool is_alive = false;
  };

  void start_worker();
  void run(Worker& self);
  [[nodiscard]] Queue* next_queue();
  [[nodiscard]] std::ptrdiff_t living() const;

  Executor& executor_;
  std::mutex mutex_;  // guards the members below
  std::condition_variable arrived_;
  std::array<Queue, lanes> queues_;
  std::array<Worker, lanes> workers_;
  bool is_stopping_ = false;
};

}  // namespace keel
