#pragma once

#include "recipes/calls/calls.hpp"

namespace keel::recipes {

// For a call that gives up. If the exchange's command may still be on its way, makes sure that it takes effect before
// all later commands of these Calls, or never. A lock or job that it has got is given back, and an acknowledgement is
// completed.
void withdraw(Calls& calls, const Exchange& exchange);

}  // namespace keel::recipes
