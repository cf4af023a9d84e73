#include "server/upgrade/v01/segment.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/wal/wal_errors.hpp"

namespace keel::v01 {
namespace {

constexpr std::uint64_t smallest_file = 4096;
constexpr std::size_t longest_footer = 64u << 20;  // without its footer, a segment is read through

}  // namespace

Result<SegmentFile> SegmentFile::open(Disk& disk, std::uint64_t sequence) {
  KEEL_ASSIGN(auto file, disk.open(segment_name(sequence)));
  KEEL_ASSIGN(const auto size, disk.size(*file));
  return SegmentFile(disk, std::move(file), size, sequence);
}

// A recycled file may still have the header or the footer of its former number.
Result<SegmentFile::Outline> SegmentFile::outline() {
  KEEL_ASSIGN(const auto footer, read_footer());
  KEEL_ASSIGN(const auto bytes, reader_.at(0, segment_prefix + head_fixed));
  const auto header = decode_segment_header(bytes);
  if (!header && header.error().code != ErrorCode::corrupt) return wrong(file_->name(), header.error());
  const auto fits = [this](const SegmentHeader& found) {
    return found.sequence == sequence_ && found.size == reader_.size() && found.size >= smallest_file;
  };
  Outline found;
  found.is_blank = is_zero(bytes.subspan(std::min<std::size_t>(segment_prefix, bytes.size())));
  if (header && fits(*header)) found.header = *header;
  if (footer && fits(footer->header) && (!found.header || found.header == footer->header))
    return Outline{.header = footer->header, .footer = footer, .chain_before = footer->chain_before};
  if (!found.header) return found;
  KEEL_ASSIGN(const auto head, head_at(segment_prefix, found.header->salt));
  if (head) found.chain_before = head->chain;
  return found;
}

Result<std::optional<Footer>> SegmentFile::read_footer() {
  if (reader_.size() < smallest_file) return std::nullopt;
  KEEL_ASSIGN(auto bytes, reader_.at(reader_.size() - footer_trailer, footer_trailer));
  const auto size = footer_size(bytes);
  if (!size || *size > longest_footer || *size > reader_.size() - segment_prefix) return std::nullopt;
  KEEL_ASSIGN(bytes, reader_.at(reader_.size() - *size, *size));
  return decode_segment_footer(bytes);
}

Result<std::optional<RecordHead>> SegmentFile::head_at(std::uint64_t offset, std::uint64_t salt) {
  KEEL_ASSIGN(auto bytes, reader_.at(offset, head_fixed));
  const auto size = head_size(bytes, salt);
  if (!size) return std::nullopt;
  KEEL_ASSIGN(bytes, reader_.at(offset, *size));
  auto head = decode_head(bytes, salt);
  if (head && head->size() > reader_.size() - offset) return std::nullopt;
  return head;
}

Result<Entry> SegmentFile::entry_at(std::uint64_t offset, const RecordHead& head, std::size_t number,
                                    const LogIdentity& owner) {
  KEEL_ASSIGN(const auto bytes, reader_.at(offset, head.frames[number].size));
  const Index index = head.first + number;
  const auto frame = wire::decode_header(bytes);
  if (!frame && frame.error().code != ErrorCode::corrupt) return wrong(file_->name(), frame.error());
  if (!frame || frame->frame_size() != bytes.size() || frame->cluster != owner.cluster || frame->group != owner.group ||
      frame->index != index || frame->term != head.term_of(number) || !wire::payload_intact(*frame, bytes)) {
    return corrupt(file_->name(), offset, fmt::format("entry {} is damaged", index.value()));
  }
  Entry entry{index, frame->term, frame->kind,
              Payload::copy_of(bytes.subspan(frame->header_size, frame->payload_size))};
  wire::set_envelope(entry.payload, frame->envelope);
  return entry;
}

// The rule of 0.1: what is invalid and not known to have been synced is a torn write. Each record says how much was
// synced before it, also one that follows a damaged record.
Result<SegmentFile::Tail> SegmentFile::find_tail(const SegmentHeader& header, std::uint64_t confirmed) {
  std::uint64_t synced = confirmed;
  std::uint64_t end = segment_prefix;
  std::optional<RecordHead> last;
  while (true) {
    KEEL_ASSIGN(auto next, head_at(end, header.salt));
    if (!next || (last && next->chain != last->checksum)) break;
    synced = std::max<std::uint64_t>(synced, next->synced);
    end += next->size();
    last = std::move(next);
  }
  KEEL_ASSIGN(const auto remains, synced_by_remains(end, header.salt));
  synced = std::max(synced, remains.value_or(0));
  if (synced > end) return corrupt(file_->name(), end, "a synced record is damaged");
  if (last && end - last->size() >= synced) {
    KEEL_ASSIGN(const auto is_whole, has_intact_frames(end - last->size(), *last, header.identity));
    if (!is_whole) return Tail{.end = end - last->size(), .is_torn = true};
  }
  return Tail{.end = end, .is_torn = remains.has_value()};
}

Result<bool> SegmentFile::has_intact_frames(std::uint64_t offset, const RecordHead& head, const LogIdentity& owner) {
  offset += head.head_size;
  for (std::size_t i = 0; i < head.frames.size(); ++i) {
    const auto entry = entry_at(offset, head, i, owner);
    if (!entry) return entry.error().code == ErrorCode::corrupt ? Result<bool>(false) : std::unexpected(entry.error());
    offset += head.frames[i].size;
  }
  return true;
}

// The highest `synced` of the records from this offset on; nothing if not even a salt is there.
Result<std::optional<std::uint64_t>> SegmentFile::synced_by_remains(std::uint64_t from, std::uint64_t salt) {
  constexpr std::size_t step = 64u << 10;
  const std::uint64_t limit = reader_.size() - footer_trailer;  // a footer ends with the salt, too
  std::optional<std::uint64_t> synced;
  for (std::uint64_t at = from; at < limit;) {
    KEEL_ASSIGN(const auto bytes, reader_.at(at, static_cast<std::size_t>(std::min<std::uint64_t>(step, limit - at))));
    if (bytes.size() < 8) break;
    std::size_t place = 0;
    while (place + 8 <= bytes.size() && wire::load<std::uint64_t>(bytes.data() + place) != salt)
      place += 8;
    at += place;
    if (place + 8 > bytes.size()) continue;
    KEEL_ASSIGN(const auto found, head_at(at, salt));
    synced = std::max<std::uint64_t>(synced.value_or(0), found && found->synced <= at ? found->synced : 0);
    at += 8;
  }
  return synced;
}

}  // namespace keel::v01
