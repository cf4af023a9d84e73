#pragma once

#include <cstdint>
#include <optional>

#include "keel/raft/raft.hpp"

namespace keel {

// What a node owes its cluster, and must not infer from its log: damage can cut the log back. Part of the Notes.
struct RecoveryState {
  Doubt doubt;
  std::optional<Duration>
      longest_promise;             // see Raft::limit_promises. Unset: it has never had leases, or has no record
  bool is_alone = false;           // it is a majority by itself, although it has met other nodes
  bool distrusts_machine = false;  // the state machine's files are older than the directory: see machine_history.hpp
  // The index that those files reported. A power cut may bring them back, if the machine has not synced their replacement.
  Index distrusted_index = {};
  bool operator==(const RecoveryState&) const = default;
};

// The stored form. The notes have no field for it, and version 0.2 reads no others. So it takes the place of
// a peer with the id 0, which that version keeps and never uses.
struct StoredRecoveryState {
  std::uint64_t doubted_term = 0;
  std::uint32_t starts =
      0;  // Notes::starts: if that differs, version 0.2 has run since, and this record is out of date
  std::uint32_t bits =
      0;  // 0 to 15: the longest promise in ms; 16: it is set; 17: alone; 18, 19: the LogEnd; 20, 21: distrust
  // With LogEnd::lost, Notes::acknowledged is stored as the end of the doubted term, which version 0.2 understands. This is
  // its index if it lies in that term. Without LogEnd::lost it is RecoveryState::distrusted_index.
  Index acknowledged;
};

// `acknowledged` goes in as the notes have it and comes out as it is stored; in `unpack` the other way round.
[[nodiscard]] StoredRecoveryState pack(const RecoveryState& recovery_state, std::uint32_t starts,
                                       LogPosition& acknowledged);
[[nodiscard]] RecoveryState unpack(const StoredRecoveryState& stored, std::uint32_t starts, LogPosition& acknowledged);

// Whether the node is a majority by itself, so that no other has everything that it acknowledged. The members in a log that
// was cut back say nothing about that.
[[nodiscard]] bool is_alone(const Raft& raft);

// What must be on record for this Raft now, given what is. `has_met_others`: the notes name a peer.
[[nodiscard]] RecoveryState recovery_state_of(const Raft& raft, const RecoveryState& recorded, bool has_met_others);

}  // namespace keel
