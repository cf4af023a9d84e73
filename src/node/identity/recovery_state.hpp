#pragma once

#include <cstdint>
#include <optional>

#include "keel/raft/raft.hpp"

namespace keel {

// A node's obligations to its cluster, which it must not infer from its log: damage can cut the log back. Part of the
// Notes.
struct RecoveryState {
  Doubt doubt;
  std::optional<Duration>
      longest_promise;             // see Raft::limit_promises. Unset: the node has never had leases, or has no record
  bool is_alone = false;           // the node is a majority by itself, although it has met other nodes
  bool distrusts_machine = false;  // the state machine's files are older than the directory: see start_plan.cpp
  // The index that the state machine's distrusted files reported. A power cut may bring them back, if the machine has
  // not synced their replacement.
  Index distrusted_index = {};
  // The node has stopped because a peer contradicted it, so it may have the last copy of some writes. It gives up none
  // of its log, until a leader has committed an entry after it.
  bool was_contradicted = false;
  // The database may hold a provisional state, so the next start must compare first: see EraWatch.
  bool may_differ = false;
  bool operator==(const RecoveryState&) const = default;
};

// What a node records about its state machine, so that a later start can refuse a machine that does not fit the data. A
// DurableMachine shows that by its values at every format level; for all other machines it is recorded from level 3 on.
//
// A feature (sessions, timers) is recorded only when the machine has a state that was built with it. So a start with a
// wrong program, which cannot load the state, does not lock out the right one.
struct StackRecord {
  bool has_sessions = false;
  bool lacks_sessions = false;
  bool has_used_timers = false;
  // A snapshot is being loaded although the log is complete. A machine on disk may then report index 0 although it
  // holds a part of the snapshot.
  bool is_reloading = false;

  bool operator==(const StackRecord&) const = default;
};

// The stored form of a RecoveryState. The notes have no field for it, and version 0.2 reads no other layout of the
// notes. So it takes the place of a peer with the id 0, which that version keeps and never uses.
struct StoredRecoveryState {
  std::uint64_t doubted_term = 0;
  std::uint32_t starts =
      0;  // Notes::starts: if that differs, version 0.2 has run since, and this record is out of date
  // 0 to 15: the longest promise in ms; 16: it is set; 17: alone; 18, 19: the LogEnd; 20, 21: distrust;
  // 22: contradicted; 23: may differ
  std::uint32_t bits = 0;
  // With LogEnd::lost, Notes::acknowledged is stored as the end of the doubted term, which version 0.2 understands.
  // This is its index if it lies in that term. Without LogEnd::lost it is RecoveryState::distrusted_index.
  Index acknowledged;
};

// `pack` converts `acknowledged` in place from its value in the Notes to its stored value. `unpack` converts it back.
[[nodiscard]] StoredRecoveryState pack(const RecoveryState& recovery_state, std::uint32_t starts,
                                       LogPosition& acknowledged);
[[nodiscard]] RecoveryState unpack(const StoredRecoveryState& stored, std::uint32_t starts, LogPosition& acknowledged);

// Encodes the record as bits 24 to 27 of StoredRecoveryState::bits. Earlier releases drop them, so the record is never
// older than the last start.
[[nodiscard]] std::uint32_t bits_of(const StackRecord& record);
[[nodiscard]] StackRecord stack_record_in(std::uint32_t bits);

// Whether the node is a majority by itself, so that no other has everything that it acknowledged. The members in a log
// that was cut back say nothing about that.
[[nodiscard]] bool is_alone(const Raft& raft);

// The RecoveryState that must be stored for this Raft now, given the `recorded` one. `has_met_others`: the notes name a
// peer.
[[nodiscard]] RecoveryState recovery_state_of(const Raft& raft, const RecoveryState& recorded, bool has_met_others);

}  // namespace keel
