#pragma once

#include "hosts/formats/records.hpp"
#include "hosts/log/shared_log.hpp"
#include "hosts/ranges/range_table.hpp"
#include "keel/raft/configurations.hpp"

namespace keel::multi {

// Lets the log of a salvaged range start after the last entry that the database has, before the replica starts. The
// database may have entries that the log has lost, and no leader will come to say that they are committed. Only then can
// the replica take the snapshot that a backup needs. `known` is from the replica's log. Errors: those of the database.
[[nodiscard]] Result<void> align_salvaged_range(shared::SharedLog& log, const RangeTable& table, const Label& label,
                                                const Configurations& known);

}  // namespace keel::multi
