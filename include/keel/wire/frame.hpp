#pragma once

#include <cstddef>
#include <optional>

#include "keel/base/error.hpp"
#include "keel/raft/entry.hpp"
#include "keel/wire/envelope.hpp"

namespace keel::wire {

// A frame is the encoding of one entry: header (with its own checksum), payload, payload checksum. It is built once, in
// the space that a Payload reserves around its bytes. The leader stores and sends these bytes, followers store them
// unchanged. The header can be decoded without the payload, so an entry with a damaged payload is still identified.
//
// Little-endian:
//   0  u32 payload size     4  u8 format   5  u8 kind   6  u16 flags (1: session and origin are present)
//   8  u64 cluster         16  u64 group  24  u64 index  32  u64 term  40  u64 wall time (ms)
//  [48 u64 session         56  u64 sequence  64  u64 origin node  72  u64 origin tag]
//  48 or 80  u64 XXH3-64 of the header before it
//  then the payload, then u64 XXH3-64 of it (seeded with the header's checksum, so that it fits no other header)
inline constexpr std::size_t frame_header_min = 56;
inline constexpr std::size_t frame_header_max = 88;
inline constexpr std::size_t frame_checksum_size = 8;
inline constexpr std::uint8_t frame_format = 1;
// So that a message can always carry at least one entry.
inline constexpr std::size_t max_payload_bytes = (16u << 20) - 4096;

// The decoded header of a frame.
struct FrameHeader {
  ClusterId cluster;
  GroupId group;
  Index index;
  Term term;
  EntryKind kind = EntryKind::command;
  std::uint32_t payload_size = 0;
  Envelope envelope;
  std::size_t header_size = 0;  // bytes before the payload
  std::uint64_t checksum = 0;

  [[nodiscard]] std::size_t frame_size() const { return header_size + payload_size + frame_checksum_size; }
};

// Frames the entry in place, or in a new block if its payload has none. Call it before any other thread gets the entry.
// If it is already framed for this index, term, kind, cluster and group, nothing is written, even if another copy of
// the payload was the one that was framed. If it is framed for others, the payload is copied first.
void frame(Entry& entry, ClusterId cluster, GroupId group);

// The size of `entry`'s frame.
[[nodiscard]] std::size_t frame_size(const Entry& entry);

// Decodes the header at the start of `bytes`. Errors: `corrupt` (too short, checksum, contradictory fields),
// `wrong_version`.
[[nodiscard]] Result<FrameHeader> decode_header(ByteView bytes);

// Whether the payload after `header` matches its checksum. `bytes` start with the header.
[[nodiscard]] bool payload_intact(const FrameHeader& header, ByteView bytes);

// Decodes the entry whose frame starts at `offset` of `block` and ends at or before `limit`. The entry shares the
// block, unless its frame is a small part of it: then it is copied, so that a small entry never keeps a large block
// alive. Such copies share blocks of 64 KiB, of which a process has at most 128 MiB.
// Errors: as decode_header; also `corrupt` if the payload's checksum does not match.
[[nodiscard]] Result<Entry> decode_frame(Block& block, std::size_t offset, std::size_t limit);
// The same, for a caller that has already decoded the header at `offset`.
[[nodiscard]] Result<Entry> decode_frame(const FrameHeader& header, Block& block, std::size_t offset,
                                         std::size_t limit);
// Whether decode_frame shares the block, whose bytes must not change afterwards, or copies the entry.
[[nodiscard]] bool shares_block(std::size_t frame_size, std::size_t block_size);

}  // namespace keel::wire
