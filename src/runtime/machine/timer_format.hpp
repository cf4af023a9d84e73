#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"
#include "keel/port/state_machine.hpp"

namespace keel {

// The payload of an entry that fires a timer: u64 serial, u16 size of the id, the id, the data. The serial tells this
// timer from earlier and later ones with its id. Id and data are there for consumers that follow the log.
struct TimerEntry {
  std::uint64_t serial = 0;
  std::string_view id;
  std::string_view data;
};

[[nodiscard]] inline std::vector<std::byte> encode_timer_entry(const TimerEntry& entry) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  out.put(entry.serial);
  out.put(static_cast<std::uint16_t>(entry.id.size()));
  out.bytes(as_bytes(entry.id));
  out.bytes(as_bytes(entry.data));
  return bytes;
}

// The result refers to `payload`.
[[nodiscard]] inline std::optional<TimerEntry> decode_timer_entry(ByteView payload) {
  ByteReader in(payload);
  const auto serial = in.take<std::uint64_t>();
  const std::string_view id = as_text(in.bytes(in.take<std::uint16_t>()));
  if (!in.ok()) return std::nullopt;
  return TimerEntry{serial, id, as_text(in.bytes(in.left()))};
}

// Timers in a snapshot: they come before the state machine's own bytes, and only if the machine has used any.

inline constexpr std::size_t timers_head_size = 24;

// How many bytes of a snapshot belong to timers; 0 if it has none. `beginning`: its first `timers_head_size` bytes or
// more, or all if it is shorter. Error: `corrupt`.
[[nodiscard]] Result<std::uint64_t> size_of_timers(ByteView beginning);

// The timers as they are now, then `state`.
[[nodiscard]] std::unique_ptr<SnapshotSource> with_timers(std::shared_ptr<TimerTable> table,
                                                          std::unique_ptr<SnapshotSource> state);

// Replaces the contents of the table, and passes on the rest of the snapshot. Errors: those of the source, and
// `corrupt`.
void load_timers(std::shared_ptr<TimerTable> table, std::unique_ptr<SnapshotSource> snapshot,
                 Completion<std::unique_ptr<SnapshotSource>> done);

}  // namespace keel
