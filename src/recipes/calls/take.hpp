#pragma once

#include "recipes/calls/calls.hpp"

namespace keel::recipes {

// Begins WorkQueue::take. `request` has the name and the lease.
void take(Calls& calls, Request request, const WaitOptions& options, Completion<std::optional<Job>> done);

}  // namespace keel::recipes
