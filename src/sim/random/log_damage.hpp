#pragma once

#include <cstdint>

#include "keel/raft/entry.hpp"
#include "keel/sim/sim_disk.hpp"

namespace keel::sim {

// What happens to the newest file of a write-ahead log that has records.
enum class EndDamage : std::uint8_t {
  removed,
  shortened,
  wiped,  // zeros from the beginning of a sector on
};
inline constexpr std::uint64_t end_damages = 3;

// Destroys the last record, and with it about `bytes` before it. False if nothing was changed: there is no record, or
// the damage would leave no trace at all, like a disk that has ignored its syncs.
bool destroy_log_end(SimMedia& disk, EndDamage how, std::uint64_t bytes);

// Damage to a file's last record may look like a torn write.
enum class LastRecord : std::uint8_t { included, spared };

// Flips a bit in the frame of this entry. False if the log's files do not have it.
bool damage_entry(SimMedia& disk, LogPosition entry, std::uint64_t place, LastRecord last = LastRecord::included);

}  // namespace keel::sim
