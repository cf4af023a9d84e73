#pragma once

#include <cstdint>
#include <string>

#include "keel/raft/write.hpp"

namespace keel {

// The first write to the empty log of a member of a new cluster that begins with the state of an old one. After it, and
// with a snapshot of that state at `base` in the snapshot store, Node::start continues from there.
//
// `base` has the position and the time of the snapshot, but the new cluster's genesis and first members. All members
// need the same `base` and `founding`. `founding` tells the new cluster from others that begin with the same genesis,
// and is not 0. `drawn` is a new random number for each directory. `later_level`: the highest format level among the
// entries that will follow.
[[nodiscard]] WriteBatch first_write_of_restored(const LogBase& base, std::uint64_t founding, std::uint64_t drawn,
                                                 std::uint32_t later_level = 1);

// An entry after that `base`, for a new cluster that also continues the old one's log. Index, term, time, kind and a
// command's bytes stay the same; a change of members becomes `configuration`. Not framed yet.
[[nodiscard]] Entry carried_over(const Entry& entry, const Configuration& configuration, std::uint64_t founding);

// What a stopped node's store says about entries that it has acknowledged, or may have, and lacks; empty if there are
// none. `last`: where its log ends.
[[nodiscard]] std::string explain_missing(const Recovered& recovered, LogPosition last);

}  // namespace keel
