#pragma once

#include <functional>

#include "keel/keel.h"
#include "keel/port/executor.hpp"
#include "keel/replica/metrics.hpp"

namespace keel::c {

// Makes AdminOptions::metrics of keel_replica_options::metrics. `machine` is the machine's thread; null if it has none.
// Throws a Refusal if there is no admin port.
[[nodiscard]] std::function<void(MetricsText&)> metrics_of(const keel_replica_options& given, Executor* machine);

}  // namespace keel::c
