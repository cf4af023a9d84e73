// What a data directory knows about the store from ReplicaOptions::make_log, and what follows from that at a start.
//
// A database cannot vouch for itself. It takes damage in its journal for an interrupted write, and opens without the
// transactions after it. An older copy of it looks healthy, and so does the database of an earlier cluster.
//
//   the store, compared with the record      the recorded end is exact       it may be too early
//   ---------------------------------------  ------------------------------  --------------------
//   belongs to another directory             refused                         refused
//   lacks entries, a vote or a start         waits for exactly that end      LogEnd::lost
//   has everything                           LogEnd::certain                 LogEnd::torn
//   was started since without the record     is trusted                      is trusted
//
// The end is exact unless the computer has crashed during or just after writes: see recorded_log.hpp.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "keel/port/disk.hpp"
#include "keel/raft/write.hpp"
#include "stores/storage/database/store_place.hpp"

namespace keel {

// Releases up to 0.4 look only at the name of the first file, and ignore the second.
inline constexpr std::string_view moved_log_file = "moved-log";
inline constexpr std::string_view store_end_file = "moved-log-end";
// The record is written to the two halves of `moved-log` in turn, and the intact one with the higher version counts. A
// file of another size has no record.
inline constexpr std::size_t record_slot_bytes = max_notes_bytes + (8u << 10);

// What the store has reported as durable.
struct StoreRecord {
  std::uint64_t version = 0;  // grows with every change
  HardState hard_state = {};
  LogPosition end = {};
  bool is_exact = false;  // no entry after `end` was acknowledged
  StorePlace place = {};  // a path within the data directory is relative to it
  std::vector<std::byte> notes = {};
  bool operator==(const StoreRecord&) const = default;
};

// Five u64: version, term, vote, and term and index of the end. Then u8 is_exact, u8 kind (0 other, 1 SQLite, 2
// RocksDB, 3 LMDB), the path after its u16 size, the notes after their u32 size, and a checksum (seed: KEELSTR1).
[[nodiscard]] std::vector<std::byte> encode(const StoreRecord& record);
// Empty if the slot is blank or damaged.
[[nodiscard]] std::optional<StoreRecord> decode_store_record(ByteView slot);
// The contents of `moved-log-end`. `origin` is that file's Platform::origin_of. The file has the version, the term and
// index of the last entry, and a checksum whose seed is the checksum of `origin`. It is written after each batch and
// never synced, so it must expire when the computer restarts.
[[nodiscard]] std::vector<std::byte> encode_store_end(const StoreRecord& record, std::string_view origin);

struct FoundRecord {
  std::optional<StoreRecord> record;  // empty if the directory has none
  std::size_t slot = 0;               // where it is
};
// `moved-log-end` counts only if it was written with this `origin`. Error: `io`.
[[nodiscard]] Result<FoundRecord> read_store_record(Disk& disk, std::optional<std::string_view> origin = {});

// Whether these notes are of a node that no leader has accepted yet, so that it has promised nothing.
[[nodiscard]] bool waits_to_join(ByteView notes);
// Whether the store has had more than the genesis, or has belonged to a cluster that was founded.
[[nodiscard]] bool shows_data(const StoreRecord& record);
// Whether the store is a new one that may come to replace the recorded one: it is empty, or its node waits to join.
[[nodiscard]] bool is_new_store(const Recovered& store, const StoreRecord& record);

// Adds to `store` what it has lost, as in the table above. `store` must not be new. Error: `wrong_incarnation`.
[[nodiscard]] Result<void> judge_store(Recovered& store, const StoreRecord& record);

}  // namespace keel
