#include "keel/wire/frame.hpp"

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "core/wire/arena.hpp"
#include "core/wire/checksum.hpp"
#include "core/wire/headroom.hpp"
#include "keel/wire/envelope.hpp"

namespace keel::wire {

void set_envelope(Payload& payload, const Envelope& envelope) {
  if (payload.begin() == nullptr) payload = Payload::with_size(0);
  KEEL_ASSERT(head_of(payload) == 0, "the envelope is set before the entry is framed");
  std::byte* const at = payload.begin() - envelope_distance;
  store_wall_time(at, envelope);
  store_rest(at, envelope);
}

Envelope envelope_of(const Payload& payload) {
  if (payload.begin() == nullptr) return {};
  const std::size_t head = head_of(payload);
  if (head == 0) return load_envelope(payload.begin() - envelope_distance, true);
  return load_envelope(payload.begin() - head + at_envelope, head == frame_header_max);
}

namespace {

// An entry may keep a block alive that is up to this many times the size of its frame. From larger blocks it is copied.
constexpr std::size_t max_pinned = 4;

struct Owner {
  ClusterId cluster;
  GroupId group;
};

bool is_owned_by(ByteView frame, Owner owner) {
  return load<std::uint64_t>(frame.data() + at_cluster) == owner.cluster.value() &&
         load<std::uint64_t>(frame.data() + at_group) == owner.group.value();
}

Payload unframed_copy(const Payload& payload) {
  Payload copy = Payload::copy_of(payload.bytes());
  set_envelope(copy, envelope_of(payload));
  return copy;
}

// Writes header and checksums around a payload that is not framed yet.
void write_frame(Entry& entry, Owner owner) {
  Payload& payload = entry.payload;
  const Envelope envelope = envelope_of(payload);
  const bool with_rest = is_long(envelope);
  const std::size_t head = with_rest ? frame_header_max : frame_header_min;
  std::byte* const header = payload.begin() - head;

  store(header + at_payload_size, static_cast<std::uint32_t>(payload.size()));
  store(header + at_format, frame_format);
  store(header + at_kind, static_cast<std::uint8_t>(entry.kind));
  store(header + at_flags, with_rest ? flag_long_envelope : std::uint16_t{0});
  store(header + at_cluster, owner.cluster.value());
  store(header + at_group, owner.group.value());
  store(header + at_index, entry.index.value());
  store(header + at_term, entry.term.value());
  store_wall_time(header + at_envelope, envelope);
  if (with_rest) store_rest(header + at_envelope, envelope);

  const std::size_t checked = head - sizeof(std::uint64_t);
  const std::uint64_t checksum = checksum_of({header, checked});
  store(header + checked, checksum);
  store(payload.begin() + payload.size(), checksum_of(payload.bytes(), checksum));
  store(payload.begin() - mark_distance, std::uint64_t{head});
  payload.set_head(head);
}

std::unexpected<Error> corrupt_header(const char* what) {
  return fail(ErrorCode::corrupt, fmt::format("frame header: {}", what));
}

}  // namespace

void frame(Entry& entry, ClusterId cluster, GroupId group) {
  KEEL_ASSERT(entry.payload.size() <= max_payload_bytes,
              "an entry too large for a frame is rejected when it is proposed");
  KEEL_ASSERT(entry.index != Index{}, "an entry has its index before it is framed");
  const Owner owner{cluster, group};
  if (entry.payload.begin() == nullptr) entry.payload = Payload::with_size(0);
  if (const ByteView made = frame_of(entry.payload); !made.empty()) {
    if (is_frame_of(made, entry) && is_owned_by(made, owner)) return entry.payload.set_head(head_of(entry.payload));
    entry.payload = unframed_copy(entry.payload);
  }
  write_frame(entry, owner);
}

std::size_t frame_size(const Entry& entry) {
  std::size_t head = head_of(entry.payload);
  if (head == 0) head = is_long(envelope_of(entry.payload)) ? frame_header_max : frame_header_min;
  return head + entry.payload.size() + frame_checksum_size;
}

Result<FrameHeader> decode_header(ByteView bytes) {
  if (bytes.size() < frame_header_min) return corrupt_header("truncated");
  const std::byte* const at = bytes.data();
  const auto flags = load<std::uint16_t>(at + at_flags);
  const bool with_rest = (flags & flag_long_envelope) != 0;

  FrameHeader header;
  header.header_size = with_rest ? frame_header_max : frame_header_min;
  if (bytes.size() < header.header_size) return corrupt_header("truncated");
  const std::size_t checked = header.header_size - sizeof(std::uint64_t);
  header.checksum = load<std::uint64_t>(at + checked);
  if (checksum_of(bytes.first(checked)) != header.checksum) return corrupt_header("checksum mismatch");

  // Checked after the checksum, to distinguish a damaged format number from a different format.
  if (const auto format = load<std::uint8_t>(at + at_format); format != frame_format) {
    return fail(ErrorCode::wrong_version,
                fmt::format("frame header: format {}, this build reads format {}", format, frame_format));
  }
  header.payload_size = load<std::uint32_t>(at + at_payload_size);
  header.kind = static_cast<EntryKind>(load<std::uint8_t>(at + at_kind));
  header.cluster = ClusterId(load<std::uint64_t>(at + at_cluster));
  header.group = GroupId(load<std::uint64_t>(at + at_group));
  header.index = Index(load<std::uint64_t>(at + at_index));
  header.term = Term(load<std::uint64_t>(at + at_term));
  header.envelope = load_envelope(at + at_envelope, with_rest);

  if ((flags & ~flag_long_envelope) != 0) return corrupt_header("unknown flags");
  if (with_rest && !is_long(header.envelope)) return corrupt_header("session and origin are flagged but empty");
  if (header.kind == EntryKind{}) return corrupt_header("entry of kind 0");
  if (header.index == Index{}) return corrupt_header("entry at index 0");
  if (header.payload_size > max_payload_bytes) return corrupt_header("payload exceeds the maximum size");
  return header;
}

bool payload_intact(const FrameHeader& header, ByteView bytes) {
  if (bytes.size() < header.frame_size()) return false;
  const ByteView payload = bytes.subspan(header.header_size, header.payload_size);
  return load<std::uint64_t>(payload.data() + payload.size()) == checksum_of(payload, header.checksum);
}

bool shares_block(std::size_t frame_size, std::size_t block_size) { return frame_size * max_pinned >= block_size; }

Result<Entry> decode_frame(const FrameHeader& header, Block& block, std::size_t offset, std::size_t limit) {
  const ByteView bytes(block.data() + offset, limit - offset);
  if (bytes.size() < header.frame_size()) {
    return fail(ErrorCode::corrupt, fmt::format("entry {}: truncated frame: {} of {} bytes", header.index.value(),
                                                bytes.size(), header.frame_size()));
  }
  if (!payload_intact(header, bytes)) {
    return fail(ErrorCode::corrupt, fmt::format("entry {}: payload checksum mismatch", header.index.value()));
  }
  Entry entry{header.index, header.term, header.kind, {}};
  if (shares_block(header.frame_size(), block.size())) {
    entry.payload = Payload::slice_of(block, offset + header.header_size, header.payload_size, header.header_size);
  } else {
    entry.payload = copy_frame(bytes.first(header.frame_size()), header.header_size);
  }
  return entry;
}

Result<Entry> decode_frame(Block& block, std::size_t offset, std::size_t limit) {
  KEEL_ASSERT(offset <= limit && limit <= block.size(), "the bytes to decode lie inside the block");
  KEEL_ASSIGN(const auto header, decode_header({block.data() + offset, limit - offset}));
  return decode_frame(header, block, offset, limit);
}

}  // namespace keel::wire
