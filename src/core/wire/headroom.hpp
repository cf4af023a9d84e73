#pragma once

#include "core/wire/bytes.hpp"
#include "keel/wire/envelope.hpp"
#include "keel/wire/frame.hpp"

namespace keel::wire {

// Layout of the space before a payload (Payload::head_room). Distances count back from the payload's first byte.
//
//   96..89  the mark: size of the frame header, 0 if there is none yet. It is in the block, so that every payload that
//           shares the block sees it, including copies made before the entry was framed.
//   88..1   framed: the header, which ends where the payload starts.
//           not framed: the envelope, at the place that it has in the longer header.
inline constexpr std::size_t mark_distance = Payload::head_room;
inline constexpr std::size_t envelope_distance = 48;
static_assert(Payload::head_room == frame_header_max + sizeof(std::uint64_t));
static_assert(Payload::tail_room == frame_checksum_size);

// Offsets of the fields in the header.
inline constexpr std::size_t at_payload_size = 0;
inline constexpr std::size_t at_format = 4;
inline constexpr std::size_t at_kind = 5;
inline constexpr std::size_t at_flags = 6;
inline constexpr std::size_t at_cluster = 8;
inline constexpr std::size_t at_group = 16;
inline constexpr std::size_t at_index = 24;
inline constexpr std::size_t at_term = 32;
inline constexpr std::size_t at_envelope = 40;
static_assert(frame_header_max - at_envelope == envelope_distance);

inline constexpr std::uint16_t flag_long_envelope = 1;  // session, sequence, origin and its tag are present

// The size of the payload's frame header; 0 if it is not framed.
[[nodiscard]] inline std::size_t head_of(const Payload& payload) {
  if (payload.head() != 0 || payload.begin() == nullptr) return payload.head();
  return static_cast<std::size_t>(load<std::uint64_t>(payload.begin() - mark_distance));
}

// The payload's complete frame, even if another copy of the payload was the one that was framed; empty if it is not
// framed.
[[nodiscard]] inline ByteView frame_of(const Payload& payload) {
  const std::size_t head = head_of(payload);
  return head == 0 ? ByteView{} : ByteView(payload.begin() - head, head + payload.size() + frame_checksum_size);
}

// Whether `frame` has this entry's index, term and kind. An entry does not know its cluster and group.
[[nodiscard]] inline bool is_frame_of(ByteView frame, const Entry& entry) {
  const std::byte* const header = frame.data();
  return !frame.empty() && load<std::uint64_t>(header + at_index) == entry.index.value() &&
         load<std::uint64_t>(header + at_term) == entry.term.value() &&
         load<std::uint8_t>(header + at_kind) == static_cast<std::uint8_t>(entry.kind);
}

// Layout of an envelope: u64 wall time [u64 session, u64 sequence, u64 origin node, u64 origin tag].

[[nodiscard]] inline bool is_long(const Envelope& envelope) {
  return (envelope.session | envelope.sequence | envelope.origin.value() | envelope.origin_tag) != 0;
}

inline void store_wall_time(std::byte* at, const Envelope& envelope) {
  store(at, static_cast<std::uint64_t>(envelope.wall_time.time_since_epoch().count()));
}

inline void store_rest(std::byte* at, const Envelope& envelope) {
  store(at + 8, envelope.session);
  store(at + 16, envelope.sequence);
  store(at + 24, envelope.origin.value());
  store(at + 32, envelope.origin_tag);
}

[[nodiscard]] inline Envelope load_envelope(const std::byte* at, bool with_rest) {
  Envelope envelope;
  envelope.wall_time = WallTime(WallTime::duration(static_cast<std::int64_t>(load<std::uint64_t>(at))));
  if (with_rest) {
    envelope.session = load<std::uint64_t>(at + 8);
    envelope.sequence = load<std::uint64_t>(at + 16);
    envelope.origin = NodeId(load<std::uint64_t>(at + 24));
    envelope.origin_tag = load<std::uint64_t>(at + 32);
  }
  return envelope;
}

}  // namespace keel::wire
