#pragma once

#include <string>

#include "keel/follow.hpp"

namespace keel::recipes {

// The way to the cluster: a Replica, a Client, or their counterparts in the simulator. Completions may run on any
// thread, also before the call returns.
class Channel {
 public:
  virtual ~Channel() = default;

  virtual void submit(std::string command, Duration timeout, Completion<std::string> done) = 0;
  // A linearizable read.
  virtual void read(std::string query, Duration timeout, Completion<std::string> done) = 0;
  [[nodiscard]] virtual Consumer follow(Index from, FollowOptions options) = 0;
  // A replica has the recipes, and unlike a client it cannot turn to another server.
  [[nodiscard]] virtual bool is_replica() const { return false; }
};

// Whether a call that has ended with this error may succeed if it is repeated.
[[nodiscard]] inline bool may_pass(ErrorCode code) {
  using enum ErrorCode;
  return code == not_leader || code == no_leader || code == overloaded || code == discarded ||
         code == session_expired || code == timed_out || code == leadership_lost || code == storage_failed ||
         code == io;
}

}  // namespace keel::recipes
