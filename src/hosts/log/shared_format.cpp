#include "hosts/log/shared_format.hpp"

#include <algorithm>
#include <bitset>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/arena.hpp"
#include "core/wire/fields.hpp"
#include "keel/port/disk.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/log_base.hpp"
#include "stores/storage/wal/wal_correct.hpp"

namespace keel::shared {
namespace {

constexpr std::uint8_t head_format = 1;
constexpr std::size_t head_prefix_bytes = 1 + 1 + 8 + 8;

// The members of a change, by their bit in its mask. Those that are not set take no further bytes.
auto members_of(auto& change) {
  return std::tie(change.erases, change.is_summary, change.has_doubt, change.label, change.hard_state, change.reset_to,
                  change.truncate_from, change.appended_until, change.terms, change.configurations, change.runs,
                  change.compact_to, change.notes, change.dropped_snapshot, change.pieces, change.saved_snapshots);
}

struct ChangeReader : ByteReader {
  using ByteReader::ByteReader;
  std::optional<Error> too_new;  // set by a configuration that only a later release can read
};

struct ChangeFormat {
  using Length = std::uint32_t;

  static auto parts(wire::Of<HardState> auto& state) { return std::tie(state.term, state.vote); }
  static auto parts(wire::Of<TermRun> auto& run) { return std::tie(run.first, run.term); }
  static auto parts(wire::Of<ConfigurationFrame> auto& entry) { return std::tie(entry.index, entry.frame); }
  static auto parts(wire::Of<Place> auto& place) { return std::tie(place.chunk, place.bytes); }
  static auto parts(wire::Of<PlacedRun> auto& run) { return std::tie(run.entries.first, run.entries.last, run.place); }
  static auto parts(wire::Of<PlacedPiece> auto& piece) { return std::tie(piece.snapshot, piece.offset, piece.place); }
  static auto parts(wire::Of<SnapshotInfo> auto& info) { return std::tie(info.base, info.bytes, info.checksum); }
  static auto parts(wire::Of<LogBase> auto& base) {
    return std::tie(base.position, base.time, base.genesis, base.configuration);
  }

  static bool is_valid(wire::Of<Index> auto& index) { return index <= unknown_end.index; }
  static bool is_valid(const PlacedRun& run) { return run.entries.first != Index() && !run.entries.empty(); }

  template <class T>
  static void put(ByteWriter& out, const std::shared_ptr<const T>& value) {
    wire::put_field<ChangeFormat>(out, (value == nullptr ? Payload() : keel::encode(*value)).bytes());
  }
  template <class T>
  static void take(ChangeReader& in, std::shared_ptr<const T>& value) {
    const ByteView found = in.bytes(in.take<Length>());
    if (found.empty()) return;
    Result<T> decoded = std::get<Result<T> (*)(ByteView)>(std::tuple(&decode_genesis, &decode_configuration))(found);
    in.require(decoded.has_value());
    if (!decoded && decoded.error().code == ErrorCode::wrong_version) in.too_new = decoded.error();
    if (decoded) value = std::make_shared<const T>(std::move(*decoded));
  }
};

// Each overload of put_member returns the member's bit of the mask.
bool put_member(ByteWriter& /*out*/, bool flag) { return flag; }
template <class T>
bool put_member(ByteWriter& out, const std::optional<T>& value) {
  if (value) wire::put_field<ChangeFormat>(out, *value);
  return value.has_value();
}
template <class T>
bool put_member(ByteWriter& out, const std::vector<T>& list) {
  if (!list.empty()) wire::put_field<ChangeFormat>(out, list);
  return !list.empty();
}

void take_member(ChangeReader& /*in*/, bool& flag) { flag = true; }
template <class T>
void take_member(ChangeReader& in, std::optional<T>& value) {
  wire::take_field<ChangeFormat>(in, value.emplace());
}
template <class T>
void take_member(ChangeReader& in, std::vector<T>& list) {
  wire::take_field<ChangeFormat>(in, list);
}

Change take_change(ChangeReader& in) {
  Change change{.group = in.id<GroupId>()};
  const std::bitset<16> mask(in.take<std::uint16_t>());
  std::size_t bit = 0;
  std::apply([&](auto&... each) { ((mask[bit++] ? take_member(in, each) : void()), ...); }, members_of(change));
  return change;
}

}  // namespace

Payload join_frames(std::span<const Entry> entries, std::size_t bytes) {
  Payload frames = wire::make_short_lived(bytes);
  std::byte* end = frames.mutable_bytes().data();
  for (const Entry& entry : entries)
    end = std::copy_n(entry.payload.frame().data(), entry.payload.frame().size(), end);
  return frames;
}

std::optional<PackedRun> pack_run(std::span<const Entry> entries, Index last, std::size_t max_bytes) {
  const Entry& first = entries.front();
  std::size_t bytes = 0;
  for (const Entry& entry : entries) {
    if (entry.index != ++last || entry.term != first.term || is_configuration(entry.kind)) return std::nullopt;
    bytes += entry.payload.frame().size();
  }
  if (bytes > max_bytes) return std::nullopt;
  return PackedRun{first.term, {first.index, last}, join_frames(entries, bytes)};
}

void encode(const Change& change, std::vector<std::byte>& out) {
  const std::size_t mask_at = out.size() + sizeof(std::uint64_t);
  ByteWriter writer(out);
  writer.put(change.group.value());
  writer.put(std::uint16_t{});
  std::bitset<16> mask;
  std::size_t bit = 0;
  std::apply([&](const auto&... each) { ((mask[bit++] = put_member(writer, each)), ...); }, members_of(change));
  store(out.data() + mask_at, static_cast<std::uint16_t>(mask.to_ulong()));
}

void encode(const Append& append, std::vector<std::byte>& out) {
  constexpr std::uint16_t mask = (1u << 7) | (1u << 8) | (1u << 10);  // appended_until, terms and runs
  constexpr ChangeFormat::Length one = 1;
  const std::uint64_t first = append.run.entries.first.value();
  const std::uint64_t last = append.run.entries.last.value();
  FieldWriter(out).put_all(append.group.value(), mask, last, one, first, append.term.value(), one, first, last,
                           append.run.place.chunk.value(), append.run.place.bytes);
}

Payload encode(const Head& head, ByteView changes) {
  Payload payload = Payload::with_size(head_prefix_bytes + changes.size());
  std::byte* const bytes = payload.mutable_bytes().data();
  store(bytes, head_format);
  store(bytes + 1, static_cast<std::uint8_t>(head.casts_doubt));
  store(bytes + 2, head.first.value());
  store(bytes + 10, head.at.value());
  std::copy_n(changes.data(), changes.size(), bytes + head_prefix_bytes);
  return payload;
}

Result<Head> decode_head(ByteView bytes) {
  ChangeReader in(bytes);
  if (const auto format = in.take<std::uint8_t>(); in.ok() && format != head_format) {
    return fail(ErrorCode::wrong_version,
                fmt::format("the log of the groups has format {}, and this release reads {}", format, head_format));
  }
  Head head;
  head.casts_doubt = in.flag();
  head.first = in.id<Index>();
  head.at = in.id<Index>();
  while (in.ok() && in.left() > 0)
    head.changes.push_back(take_change(in));
  if (in.too_new) return std::unexpected(*in.too_new);
  if (!in.ok() || head.first > head.at) return fail(ErrorCode::corrupt, "malformed head in the log of the groups");
  return head;
}

Result<std::vector<Entry>> decode_frames(ByteView frames) {
  const BlockPtr block(Block::make(frames.size()));
  std::copy_n(frames.data(), frames.size(), block->data());
  std::vector<Entry> entries;
  for (std::size_t at = 0; at < frames.size();) {
    KEEL_ASSIGN(auto entry, wire::decode_frame(*block, at, frames.size()));
    at += entry.payload.frame().size();
    entries.push_back(std::move(entry));
  }
  return entries;
}

// Stops at a header that cannot be corrected, because a search for the next header could be misled by the bytes of a
// command.
std::vector<Entry> intact_frames(ByteView frames) {
  const BlockPtr block(Block::make(frames.size()));
  std::ranges::copy(frames, block->data());
  std::vector<Entry> entries;
  for (std::size_t at = 0; at < frames.size();) {
    const std::span rest(block->data() + at, frames.size() - at);
    correct_frame_header(rest);
    const auto header = wire::decode_header(rest);
    if (!header || header->frame_size() > frames.size() - at) break;
    if (auto entry = wire::decode_frame(*header, *block, at, frames.size())) entries.push_back(std::move(*entry));
    at += header->frame_size();
  }
  return entries;
}

}  // namespace keel::shared
