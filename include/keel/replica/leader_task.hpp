// Work that runs only on the leader: see Replica::while_leading.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <stop_token>
#include <utility>

#include "keel/base/ids.hpp"

namespace keel {

class LeaderThread;

// What one run of a task knows about the leadership under which it has started.
struct Leadership {
  // A fencing token: higher than that of every earlier run of any task on any member, also before a restart, a restore
  // or a recovery (keel/replica/fencing.hpp). A deposed leader may not know it yet, so send the token with each write
  // to another system, and let that refuse a token below the highest that it has seen from this task.
  std::uint64_t token = 0;
  Term term;
};

// Runs on a thread of its own. It may block and call the replica, and should return soon after `stop` is requested.
using LeaderFunction = std::move_only_function<void(std::stop_token stop, const Leadership& leadership)>;

// Keeps a task of Replica::while_leading registered. It may outlive the replica.
class [[nodiscard]] LeaderTask {
 public:
  LeaderTask() = default;
  LeaderTask(LeaderTask&&) noexcept = default;
  // Both call `stop`.
  LeaderTask& operator=(LeaderTask&& other) noexcept;
  ~LeaderTask();

  // Asks the current run to stop, and starts no other. Does not wait. Safe from any thread.
  void request_stop();
  // The same, and waits until the run has returned and the function is destroyed. It cannot wait in the task itself, on
  // the replica's thread, or while no thread runs the replica's loop: there it only asks.
  void stop();
  // Leaves the task registered until the replica is closed. This handle is empty afterwards.
  void detach() { thread_.reset(); }

 private:
  friend class Group;
  friend class Replica;
  explicit LeaderTask(std::shared_ptr<LeaderThread> thread) : thread_(std::move(thread)) {}

  std::shared_ptr<LeaderThread> thread_;
};

}  // namespace keel
