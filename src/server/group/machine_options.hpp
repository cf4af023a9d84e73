#pragma once

#include "keel/replica/options.hpp"
#include "runtime/machine/machine_driver.hpp"

namespace keel {

// The wrappers that the options put around `machine`. Errors: those of `check_use`, and `invalid` options.
[[nodiscard]] Result<MachineDriver::Options> layers_for(const ReplicaOptions& options, StateMachine& machine);

}  // namespace keel
