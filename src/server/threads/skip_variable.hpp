#pragma once

#include "keel/replica/options.hpp"

namespace keel {

// Lets an operator find and skip a command that crashes every replica, whatever the program. Sets `skip_entry` or
// NodeOptions::before_command from the environment variable KEEL_SKIP_ENTRY, unless that is absent or empty. Error: `invalid`.
Result<void> read_skip_variable(ReplicaOptions& options);

}  // namespace keel
