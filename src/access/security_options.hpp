#pragma once

#include "keel/port/event_log.hpp"
#include "keel/replica/options.hpp"

namespace keel {

// Refuses a security option that would leave an open port unprotected. One for a closed port exposes nothing, and programs of 0.3 may set it, so it gets a warning. Error: `invalid`.
[[nodiscard]] Result<void> check_security_options(const ReplicaOptions& options, const EventLog& log);

}  // namespace keel
