// What a node records about its state machine, so that a later start can refuse a machine that does not fit the data. A
// DurableMachine shows that by its values at every format level; for all other machines it is recorded from level 3 on.
#pragma once

#include <cstdint>

namespace keel {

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

// Encodes the record as bits 24 to 27 of StoredRecoveryState::bits. Earlier releases drop them, so the record is never
// older than the last start.
[[nodiscard]] std::uint32_t bits_of(const StackRecord& record);
[[nodiscard]] StackRecord stack_record_in(std::uint32_t bits);

}  // namespace keel
