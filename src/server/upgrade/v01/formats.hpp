// The bytes that Keel 0.1 wrote, where they differ from today's. Magics, format numbers, segment headers and frames
// have not changed. Decoders accept any bytes.
//
//   identity       one copy without padding; u64 incarnation after the node
//   peers          u64 magic KEELPER1, u32 format 1, u32 count; for each peer u64 id and u64 incarnation; u64 checksum
//   vote           no term and index of the last entry
//   record         the fixed part ends at 48, and a base has no time
//   configuration  version 1; members end after their data, and there are no settings
//   genesis        likewise, with a duration after the minimum number of voters
//
// There are no notes and no snapshots. The last record is cut off if it is invalid and not known to be synced.
#pragma once

#include <map>
#include <optional>
#include <string_view>

#include "keel/storage/data_directory.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel::v01 {

inline constexpr std::string_view peers_file_name = "peers";

[[nodiscard]] std::optional<DirectoryIdentity> decode_identity(ByteView file);

using KnownPeers = std::map<NodeId, Incarnation>;
[[nodiscard]] std::optional<KnownPeers> decode_peers(ByteView file);

// The payloads of entries. The results are valid by today's rules.
[[nodiscard]] std::optional<Genesis> decode_genesis_entry(ByteView payload);
[[nodiscard]] std::optional<Configuration> decode_configuration_entry(ByteView payload);

inline constexpr std::size_t head_fixed = 48;
// The size that a record's head claims; nothing if no record with this salt begins here.
[[nodiscard]] std::optional<std::uint32_t> head_size(ByteView bytes, std::uint64_t salt);
// `bytes` are the complete head.
[[nodiscard]] std::optional<RecordHead> decode_head(ByteView bytes, std::uint64_t salt);

// What a footer says about the extent of its segment. The rest of it only repeats the records.
struct Footer {
  SegmentHeader header;
  std::uint64_t chain_before = 0;
  std::uint64_t chain_after = 0;
  std::uint32_t records_end = 0;
  bool has_base = false;
};
[[nodiscard]] std::optional<Footer> decode_segment_footer(ByteView bytes);

}  // namespace keel::v01
