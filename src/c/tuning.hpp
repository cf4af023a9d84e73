#pragma once

#include "c/arguments.hpp"
#include "keel/keel.h"
#include "keel/port/session_machine.hpp"
#include "keel/replica/options.hpp"

namespace keel::c {

// The options in keel_replica_options::tuning.
class Tuning {
 public:
  // Throws a Refusal for an unknown name, a malformed value, or an option that has no effect on this replica.
  explicit Tuning(const keel_replica_options& given);

  void apply(ReplicaSettings& settings) const;
  // Empty if none of them is tuned.
  [[nodiscard]] std::optional<SessionLimits> session_limits() const {
    return has_session_limits_ ? std::optional(sessions_) : std::nullopt;
  }
  [[nodiscard]] Duration lock_timeout() const { return lock_timeout_; }

 private:
  Pairs pairs_;
  SessionLimits sessions_;
  bool has_session_limits_ = false;
  Duration lock_timeout_ = std::chrono::minutes(1);
};

}  // namespace keel::c
