#pragma once

#include <string>

#include "explorer.hpp"

namespace keel::check {

// The scenario as text: each step with the messages it sends and the node's state after it.
[[nodiscard]] std::string describe_steps(const Outcome& outcome);

// The scenario as a C++ test, to be pasted into a file in tests/unit/core/raft/ that includes group.hpp. The test replays
// the steps on new Raft instances, and a Watch checks each of them. It passes if a step is no longer possible.
[[nodiscard]] std::string as_test(const Bounds& bounds, const Outcome& outcome, std::string_view name = "GiveItAName");

}  // namespace keel::check
