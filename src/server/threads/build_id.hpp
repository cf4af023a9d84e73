#pragma once

#include <string>

namespace keel {

// The bytes with which the linker has identified the running program; empty if it has none.
[[nodiscard]] std::string build_id();

}  // namespace keel
