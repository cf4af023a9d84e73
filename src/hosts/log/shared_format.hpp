#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "keel/port/snapshot_store.hpp"
#include "keel/raft/write.hpp"

// What a SharedLog keeps in the entries of its write-ahead log. A batch is any number of chunks, and then its head
// twice:
//
//   41  chunk  entries 7 to 9 of group 5, as frames
//   42  chunk  a piece of a snapshot of group 8
//   43  head     group 5: entries up to 9, in 41; group 6: a vote; group 8: a piece, in 42
//   44  head     the same bytes
//
// Peers can replace what a chunk has, but not a head. Chunks are entries of kind 4, and heads of kind 128.
//
// A head is u8 format 1, u8 `casts_doubt`, u64 `first`, u64 `at`, and then its changes. A change is u64 group, a u16
// mask with one bit for each further member of Change from bit 0 on, and the members whose bits are set. A flag has
// only its bit. Bytes and lists begin with a u32 count. ChangeFormat in shared_format.cpp has the fields of the rest.
namespace keel::shared {

inline constexpr EntryKind chunk_kind = EntryKind::command;
inline constexpr EntryKind head_kind = EntryKind::application;

struct Place {
  Index chunk;  // 0: the bytes were damaged, and are gone
  std::uint32_t bytes = 0;
};

struct PlacedRun {
  IndexRange entries;
  Place place;
};

struct PlacedPiece {
  Index snapshot;
  std::uint64_t offset = 0;
  Place place;
};

struct ConfigurationFrame {
  Index index;
  std::vector<std::byte> frame;
};

// One step of one group. The members take effect in this order.
struct Change {
  GroupId group;
  bool erases = false;  // drops all that the group had, including its places
  // A summary has the group's whole state except the places. Earlier heads are needed only for the places.
  bool is_summary = false;
  bool has_doubt = false;  // only in a summary: see Head::casts_doubt
  std::optional<std::vector<std::byte>> label = {};
  std::optional<HardState> hard_state = {};
  std::optional<LogBase> reset_to = {};
  std::optional<Index> truncate_from = {};
  std::optional<Index> appended_until = {};
  std::vector<TermRun> terms = {};                      // of the appended entries
  std::vector<ConfigurationFrame> configurations = {};  // the configurations among the appended entries
  std::vector<PlacedRun> runs = {};                     // new runs, or new places for old runs
  std::optional<LogBase> compact_to = {};
  std::optional<std::vector<std::byte>> notes = {};
  std::optional<Index> dropped_snapshot = {};
  std::vector<PlacedPiece> pieces = {};
  std::vector<SnapshotInfo> saved_snapshots = {};
};

// The usual Change, which has only `appended_until`, one term and one run. The run follows the group's last entry.
struct Append {
  GroupId group;
  Term term;
  PlacedRun run;
};

// The entries of an Append, as the payload of their chunk.
struct PackedRun {
  Term term;
  IndexRange entries;
  Payload frames;
};

// Copies the entries' frames, which have `bytes` together, into the payload of a chunk.
[[nodiscard]] Payload join_frames(std::span<const Entry> entries, std::size_t bytes);
// Empty unless the entries follow `last`, have one term and no configuration, and fit into `max_bytes`. There must be
// at least one.
[[nodiscard]] std::optional<PackedRun> pack_run(std::span<const Entry> entries, Index last, std::size_t max_bytes);

struct Head {
  Index first;  // the first entry of the batch
  Index at;     // the first copy of this head
  // The write-ahead log has cut off a write, which may have been acknowledged. Each group must record this doubt in its
  // notes.
  bool casts_doubt = false;
  std::vector<Change> changes = {};
};

void encode(const Change& change, std::vector<std::byte>& out);
// Writes the same bytes as for the Change that `append` stands for.
void encode(const Append& append, std::vector<std::byte>& out);
// `changes` takes the place of Head::changes.
[[nodiscard]] Payload encode(const Head& head, ByteView changes);
// Errors: `corrupt`, `wrong_version`.
[[nodiscard]] Result<Head> decode_head(ByteView bytes);

// The entries of consecutive frames, in memory of their own. Errors: as for wire::decode_frame.
[[nodiscard]] Result<std::vector<Entry>> decode_frames(ByteView frames);
// Like decode_frames, for frames that may be damaged. Leaves out each damaged frame, and all frames after a header with
// more than one flipped bit.
[[nodiscard]] std::vector<Entry> intact_frames(ByteView frames);

}  // namespace keel::shared
