// How Keel divides free disk space, and why it refuses a command for lack of it.
//
// Each use has a floor: the bytes that must stay free after it. The floors descend, so each way to free space still
// works when the uses above it have stopped. `keelctl status` shows them.
//
//   use                  floor of a Replica, in    floor of a Host, in   and on a host with ranges,
//                        `min_free_bytes`          `segment_bytes`       the space for
//   -------------------  ------------------------  --------------------  ----------------------------
//   leadership           2                         5                     a flush, and moving one range
//   command              1                         4                     a flush, and moving one range
//   replicated_command   1/2                       2.75                  a flush, and moving one range
//   split                7/8                       2.75 to 5.5           a flush
//   session              7/8                       2.31                  a flush
//   deletion             3/4                       2.25                  a flush
//   replicated_deletion  1/2                       2                     a flush
//   snapshot             1/4                       1.5                   a flush
//   vote                 0                         up to 0.75
//
// By default `min_free_bytes` is 4 MiB and `segment_bytes` 32 MiB. Moving a range needs up to 2.25 times `split_bytes`
// and four segments, which is 416 MiB. So such a host refuses commands below about 544 MiB, and deletions below 72.
//
// A Replica never leads and follows at once, so as a follower it keeps nothing for deletions of its own. The steps of a
// host are so wide because space comes back in whole segments. Below its last floor, a host still starts, cleans its
// log and removes groups; votes use what is left, and so does a tiny snapshot that frees eight times its size. Reads
// need no space.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <string_view>

#include "keel/base/error.hpp"
#include "keel/port/log_store.hpp"

namespace keel {

enum class SpaceUse : std::uint8_t {
  leadership,           // a follower offers to lead only if it could then serve for a while
  command,              // on a leader
  replicated_command,   // on a follower, whose leader may have more space
  split,                // of a state on disk: it copies nothing, and its halves need less space to be sent away
  session,              // a client with `exactly_once` needs one before it can delete, also in each child of a split
  deletion,             // see StateMachine::frees_space
  replicated_deletion,  // and the entries that come with it, or with a split or a session
  snapshot,
  vote,  // and Raft's own entries
};
inline constexpr std::size_t space_uses = 9;
[[nodiscard]] std::string_view to_string(SpaceUse use);

// Why a leader refuses a command, in the order of the checks. Each means that the command would go below its floor.
enum class Shortage : std::uint8_t {
  none,
  // A Replica:
  log_store,  // the store has too few bytes, because of the disk or a limit of its own
  snapshot,   // the bytes are kept for a snapshot that is being saved or did not fit: see SnapshotSpace
  // A group on a Host:
  this_host,       // counting the commands that all groups have accepted and not yet written
  machine_behind,  // the group's state machine on disk lags, so its log leaves what machines have yet to store
  majority,        // the other hosts have reported too few bytes, less what was sent to them since
};
// The error is `overloaded`.
[[nodiscard]] Error refusal_for(Shortage shortage, std::uint64_t free_bytes, std::uint64_t min_free_bytes);

// How hard Keel works to get space back.
enum class Pressure : std::uint8_t {
  low,
  high,      // snapshots are taken early, erased keys are swept, and holders lose the log: see retention.hpp
  critical,  // commands have less than a segment left: even small gains are worth a snapshot or a pass of the cleaner
  full,      // commands are refused
};
// The pressure on any log is high when it takes more space than is left for it. A host adds SpaceLedger::pressure.
[[nodiscard]] inline Pressure pressure_on(const LogStats& log) {
  return std::max(log.left, log.free_bytes) < log.bytes ? Pressure::high : Pressure::low;
}

// The part of `bytes` that lies above `floor`.
[[nodiscard]] constexpr std::uint64_t above(std::uint64_t bytes, std::uint64_t floor) {
  return bytes - std::min(bytes, floor);
}
[[nodiscard]] constexpr bool fits_above(std::uint64_t free_bytes, std::uint64_t floor, std::uint64_t cost) {
  return free_bytes >= floor && free_bytes - floor >= cost;
}

// The floors of a Replica apply to LogStats::free_bytes, which for the write-ahead log is under half of the free space.
struct ReplicaDisk {
  std::uint64_t min_free_bytes = 0;
  std::uint64_t max_entry_bytes = 0;
};
[[nodiscard]] constexpr std::uint64_t floor_of(SpaceUse use, const ReplicaDisk& disk) {
  const std::uint64_t reserve = disk.min_free_bytes;
  switch (use) {
    case SpaceUse::leadership: return reserve + std::min(std::max(reserve, disk.max_entry_bytes), ~reserve);
    case SpaceUse::command: return reserve;
    case SpaceUse::split:
    case SpaceUse::session: return reserve - (reserve / 8);
    case SpaceUse::deletion: return reserve - (reserve / 4);
    case SpaceUse::replicated_command:
    case SpaceUse::replicated_deletion: return reserve / 2;
    case SpaceUse::snapshot: return reserve / 4;
    case SpaceUse::vote: break;
  }
  return 0;
}

// The floors of a Host apply to the bytes by which its shared log can still grow. All fields are in bytes.
struct HostDisk {
  std::uint64_t segment = 0;
  std::uint64_t max_entry = 0;
  std::uint64_t live = 0;           // what the groups still need of the log
  std::uint64_t large_chunks = 0;   // the part of `live` in large chunks
  std::uint64_t largest_chunk = 0;  // of those
  std::uint64_t unflushed = 0;      // in the database of ranges; the log cannot shrink before they are flushed
  std::uint64_t unapplied = 0;      // what the log has gained since `unflushed` was measured
  std::uint64_t for_moves = 0;      // for the snapshot and the files of one range, or for a compaction
};
// Indexed by SpaceUse.
[[nodiscard]] std::array<std::uint64_t, space_uses> floors_of(const HostDisk& disk);

// A chunk cannot be divided. A large one may leave the end of a segment empty, and the cleaner must be able to copy
// it.
[[nodiscard]] constexpr bool is_large_chunk(std::uint64_t bytes, std::uint64_t segment) { return bytes > segment / 4; }
// What entries take from a host's free bytes at most. A batch may leave half a segment empty, and a range stores each
// byte a second time.
[[nodiscard]] constexpr std::uint64_t cost_on_host(std::uint64_t bytes, std::uint64_t segment) {
  return bytes * (is_large_chunk(bytes, segment) ? 4 : 2);
}

}  // namespace keel
