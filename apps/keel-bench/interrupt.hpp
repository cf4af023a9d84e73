#pragma once

#include "keel/base/error.hpp"

namespace bench {

// Catches SIGINT, SIGTERM, SIGHUP and SIGPIPE. From then on they only make `check_interrupt` fail, so that servers
// are stopped and directories removed.
void end_on_signals();
// Call this regularly in long operations. Errors: `stopping` after a signal.
[[nodiscard]] keel::Result<void> check_interrupt();

}  // namespace bench
