#pragma once

#include <cstddef>
#include <vector>

#include "hosts/formats/records.hpp"
#include "hosts/log/shared_log.hpp"
#include "keel/raft/configurations.hpp"

// What the shared log records about a replica, beside its entries.
namespace keel::multi {

[[nodiscard]] std::vector<std::byte> label_bytes(const Label& label);

// Until its split is decided, a child has a vote in the term of its birth. No election uses that term, and version 0.3,
// which reads no further state of a label, is not disturbed by it.
[[nodiscard]] HardState mark_of_undecided(const Label& child, NodeId self);

// The label of a removed replica has no use for a birth. This one says that the whole group was removed, which older
// releases ignore.
[[nodiscard]] Birth mark_of_removed_group(Index created);

[[nodiscard]] Result<Configurations> configurations_of(const shared::StoredGroup& group);

// A salvaged replica was founded in another cluster, so this catalogue's indices say nothing about it.
[[nodiscard]] bool is_salvaged(const Label& label, const shared::SharedLog& log, ClusterId cluster);

}  // namespace keel::multi
