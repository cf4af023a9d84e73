#pragma once

#include <optional>

#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"

namespace keel {

// Options of a single `submit` of a Replica or a Client.
struct CallOptions {
  // How long to wait for the result, including the wait for a leader.
  Duration timeout = std::chrono::seconds(10);
  // The command enters the log only in this term, such as Leadership::term or KnownLeader::term. Otherwise it fails with
  // `wrong_term`. For the commands of a Replica, a host's group and their sessions. A Client and the recipes refuse it
  // with `unsupported`, and calls that submit no command of yours ignore it.
  std::optional<Term> expected_term = {};
};

}  // namespace keel
