#include "stores/storage/shared/entry_search.hpp"

#include <algorithm>
#include <array>
#include <string_view>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/wire/bytes.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/shared/shared_format.hpp"

namespace keel::shared {
namespace {

constexpr std::size_t cluster_in_frame = 8;

// The first offset of `word` at or after `from`; the size of `bytes` if there is none.
std::size_t find_word(ByteView bytes, std::size_t from, std::uint64_t word) {
  std::array<std::byte, sizeof word> sought{};
  wire::store(sought.data(), word);
  return std::min(as_text(bytes).find(as_text(sought), from), bytes.size());
}

}  // namespace

Result<void> EntrySearch::run() {
  KEEL_ASSIGN(auto names, disk_.list());
  std::erase_if(names, [](const std::string& name) { return !segment_sequence(name); });
  for (const std::string& name : names) {
    KEEL_ASSIGN(auto opened, disk_.open(name));
    File& file = *files_.emplace_back(std::move(opened));
    KEEL_ASSIGN(const auto size, disk_.size(file));
    KEEL_ASSIGN(const auto bytes, disk_.read_now(file, 0, size));
    search(file, bytes);
  }
  return {};
}

// Steps over whole frames, so that the bytes of a command are searched only if the header before them is damaged.
void EntrySearch::search(File& file, ByteView bytes) {
  const auto header = decode_segment_header(bytes);
  if (header && (header->sequence != segment_sequence(file.name()) || header->identity != owner_)) return;
  const std::uint64_t salt = header ? header->salt : 0;
  std::size_t record = header ? 0 : bytes.size();
  for (std::size_t at = segment_prefix; at + wire::frame_header_min <= bytes.size();) {
    if (record < at) record = find_word(bytes, at, salt);
    at = std::min(record, find_word(bytes, at + cluster_in_frame, owner_.cluster.value()) - cluster_in_frame);
    at += at == record ? take_record_head(bytes.subspan(at), salt) : take_frame(file, at, bytes.subspan(at));
  }
}

// Returns the number of bytes to skip: the size of the record head, or 1 if none begins here.
std::size_t EntrySearch::take_record_head(ByteView bytes, std::uint64_t salt) {
  const auto extent = record_extent(bytes, salt);
  if (!extent || extent->head_size > bytes.size()) return 1;
  drop_from(extent->first);
  const auto head = decode_record_head(bytes.first(extent->head_size), salt);
  if (head && head->base) base_ = head->base->base.position.index;
  return extent->head_size;
}

// Returns the number of bytes to skip. Ignores the old frames in a recycled file, which have lower indexes.
std::size_t EntrySearch::take_frame(File& file, std::size_t offset, ByteView bytes) {
  const auto frame = wire::decode_header(bytes);
  if (!frame || frame->group != owner_.group || frame->frame_size() > bytes.size()) return 1;
  const auto overlaps = [&](const RestoredRange& range) {
    return range.file == file.name() && range.offset < offset + frame->frame_size() &&
           offset < range.offset + range.bytes;
  };
  if (entries_.empty() || entries_.back().index < frame->index) {
    entries_.push_back({.index = frame->index,
                        .file = &file,
                        .offset = static_cast<std::uint32_t>(offset + frame->header_size),
                        .bytes = frame->payload_size,
                        .is_head = frame->kind == head_kind,
                        .is_intact = wire::payload_intact(*frame, bytes),
                        .was_restored = std::ranges::any_of(disk_.restored(), overlaps)});
  }
  return frame->frame_size();
}

void EntrySearch::drop_from(Index first) {
  while (!entries_.empty() && entries_.back().index >= first)
    entries_.pop_back();
}

const EntrySearch::Found* EntrySearch::find(Index index) const {
  const auto found = std::ranges::lower_bound(entries_, index, {}, &Found::index);
  return found == entries_.end() || found->index != index ? nullptr : &*found;
}

Result<std::vector<std::byte>> EntrySearch::read(Index index) {
  const Found* const found = find(index);
  return found == nullptr ? std::vector<std::byte>() : disk_.read_now(*found->file, found->offset, found->bytes);
}

}  // namespace keel::shared
