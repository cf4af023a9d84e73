#pragma once

#include "keel/replica/options.hpp"

namespace keel {

// Refuses a security option that would have no effect, because its user believes that it protects something. Error:
// `invalid`.
[[nodiscard]] Result<void> check_security_options(const ReplicaOptions& options);

}  // namespace keel
