#include "storage/shared/shared_format.hpp"

#include <algorithm>
#include <bitset>

#include <fmt/format.h>

#include "keel/port/disk.hpp"
#include "keel/wire/frame.hpp"
#include "raft/bytes.hpp"
#include "storage/wal/wal_correct.hpp"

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

class ChangeWriter : private ByteWriter {
 public:
  using ByteWriter::ByteWriter;

  void change(const Change& change) {
    put(change.group);
    const std::size_t mask_at = out_.size();
    put(std::uint16_t{});
    std::bitset<16> mask;
    std::size_t bit = 0;
    std::apply([&](const auto&... each) { ((mask[bit++] = member(each)), ...); }, members_of(change));
    store(out_.data() + mask_at, static_cast<std::uint16_t>(mask.to_ulong()));
  }

 private:
  static bool member(bool flag) { return flag; }
  template <class T>
  bool member(const std::optional<T>& value) {
    if (value) field(*value);
    return value.has_value();
  }
  template <class T>
  bool member(const std::vector<T>& list) {
    if (list.empty()) return false;
    put(static_cast<std::uint32_t>(list.size()));
    for (const T& each : list)
      field(each);
    return true;
  }

  void field(Index index) { put(index); }
  void field(ByteView value) { put(static_cast<std::uint32_t>(value.size())), bytes(value); }
  void field(const HardState& state) { put(state.term), put(state.vote); }
  void field(const TermRun& run) { put(run.first), put(run.term); }
  void field(const ConfigurationFrame& entry) { put(entry.index), field(entry.frame); }
  void field(const Place& place) { put(place.carrier), put(place.bytes); }
  void field(const PlacedRun& run) { put(run.entries.first), put(run.entries.last), field(run.place); }
  void field(const PlacedPiece& piece) { put(piece.snapshot), put(piece.offset), field(piece.place); }
  void field(const SnapshotInfo& info) { field(info.base), put(info.bytes), put(info.checksum); }
  void field(const LogBase& base) {
    put(base.position);
    put(static_cast<std::uint64_t>(base.time.time_since_epoch().count()));
    field((base.genesis == nullptr ? Payload() : keel::encode(*base.genesis)).bytes());
    field((base.configuration == nullptr ? Payload() : keel::encode(*base.configuration)).bytes());
  }
};

class ChangeReader : public ByteReader {
 public:
  using ByteReader::ByteReader;

  Change change() {
    Change change{.group = id<GroupId>()};
    const std::bitset<16> mask(take<std::uint16_t>());
    std::size_t bit = 0;
    std::apply([&](auto&... each) { ((mask[bit++] ? member(each) : void()), ...); }, members_of(change));
    return change;
  }
  // Of a configuration that only a later release can read.
  [[nodiscard]] const std::optional<Error>& too_new() const { return too_new_; }

 private:
  static void member(bool& flag) { flag = true; }
  template <class T>
  void member(std::optional<T>& value) {
    field(value.emplace());
  }
  template <class T>
  void member(std::vector<T>& list) {
    for (auto count = take<std::uint32_t>(); count > 0 && ok(); --count)
      field(list.emplace_back());
  }

  ByteView sized() { return bytes(take<std::uint32_t>()); }
  void field(Index& index) {
    index = id<Index>();
    require(index <= unknown_end.index);
  }
  void field(std::vector<std::byte>& value) {
    const ByteView found = sized();
    value.assign(found.begin(), found.end());
  }
  void field(HardState& state) { state = {id<Term>(), id<NodeId>()}; }
  void field(TermRun& run) { run = {id<Index>(), id<Term>()}; }
  void field(ConfigurationFrame& entry) { field(entry.index), field(entry.frame); }
  void field(Place& place) { place = {id<Index>(), take<std::uint32_t>()}; }
  void field(PlacedRun& run) {
    field(run.entries.first), field(run.entries.last), field(run.place);
    require(run.entries.first != Index() && !run.entries.empty());
  }
  void field(PlacedPiece& piece) { field(piece.snapshot), piece.offset = take<std::uint64_t>(), field(piece.place); }
  void field(SnapshotInfo& info) {
    field(info.base);
    info.bytes = take<std::uint64_t>();
    info.checksum = take<std::uint64_t>();
  }
  void field(LogBase& base) {
    base.position.term = id<Term>();
    field(base.position.index);
    base.time = WallTime(WallTime::duration(static_cast<std::int64_t>(take<std::uint64_t>())));
    base.genesis = decoded(decode_genesis);
    base.configuration = decoded(decode_configuration);
  }
  template <class T>
  std::shared_ptr<const T> decoded(Result<T> (*decode)(ByteView)) {
    const ByteView found = sized();
    if (found.empty()) return nullptr;
    Result<T> value = decode(found);
    require(value.has_value());
    if (!value && value.error().code == ErrorCode::wrong_version) too_new_ = value.error();
    return value ? std::make_shared<const T>(std::move(*value)) : nullptr;
  }

  std::optional<Error> too_new_;
};

}  // namespace

void encode(const Change& change, std::vector<std::byte>& out) { ChangeWriter(out).change(change); }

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
    head.changes.push_back(in.change());
  if (const auto& error = in.too_new()) return std::unexpected(*error);
  if (!in.ok() || head.first > head.at) return fail(ErrorCode::corrupt, "malformed head in the log of the groups");
  return head;
}

Result<std::vector<Entry>> decode_frames(ByteView frames) {
  const BlockPtr block(Block::make(frames.size()));
  std::copy_n(frames.data(), frames.size(), block->data());
  std::vector<Entry> entries;
  for (std::size_t at = 0; at < frames.size();) {
    auto entry = wire::decode_frame(*block, at, frames.size());
    if (!entry) return std::unexpected(std::move(entry).error());
    at += entry->payload.frame().size();
    entries.push_back(std::move(*entry));
  }
  return entries;
}

// A search for the next header could be misled by the bytes of a command.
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
