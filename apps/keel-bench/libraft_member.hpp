#pragma once

#include "keel-bench/cluster.hpp"

namespace bench::sustained {

[[nodiscard]] bool built_with_libraft();

// Like run_map_member, but with libraft (C-Raft) in place of Keel. Throws std::runtime_error if it cannot start.
[[noreturn]] void run_libraft_member(const Seat& seat);

}  // namespace bench::sustained
