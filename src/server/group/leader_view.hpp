#pragma once

#include <atomic>
#include <mutex>
#include <optional>
#include <string_view>

#include "keel/node/node.hpp"
#include "keel/replica/known_leader.hpp"

namespace keel {

// A copy of what a node knows of its leader and its readiness, for threads that must not wait for the node's.
class LeaderView {
 public:
  // On the node's executor.
  void update(const Node& node, bool is_ready, std::string_view leader_data);

  // From any thread.
  [[nodiscard]] std::optional<KnownLeader> leader() const;
  [[nodiscard]] bool is_ready() const { return is_ready_; }

 private:
  mutable std::mutex mutex_;
  std::optional<KnownLeader> leader_;  // guarded by `mutex_`
  std::atomic<bool> is_ready_ = false;
};

}  // namespace keel
