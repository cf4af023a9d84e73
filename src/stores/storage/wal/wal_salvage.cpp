#include "stores/storage/wal/wal_salvage.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "core/wire/bytes.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/disk/read_only_disk.hpp"
#include "stores/storage/wal/wal_recovery.hpp"
#include "stores/storage/wal/wal_scan.hpp"

namespace keel {

Result<LogSalvage> LogSalvage::open(Disk& disk, const LogIdentity& identity) {
  KEEL_ASSIGN(const auto names, disk.list());
  Segments segments;
  for (const std::string& name : names) {
    if (const auto sequence = segment_sequence(name)) segments.emplace(*sequence, name);
  }
  return open(disk, identity, segments);
}

Result<LogSalvage> LogSalvage::open_replaced(Disk& disk, const LogIdentity& identity) {
  ReadOnlyDisk unchanged(disk);
  KEEL_ASSIGN(const auto log, recover_log(unchanged, identity));
  Segments segments;
  for (const std::string& name : log.set_aside)
    segments.emplace(set_aside_sequence(name).value_or(0), name);
  for (const auto& file : log.replaced)
    segments.emplace(segment_sequence(file->name()).value_or(0), file->name());
  return open(disk, identity, segments);
}

Result<LogSalvage> LogSalvage::open(Disk& disk, const LogIdentity& identity, const Segments& segments) {
  LogSalvage salvage(disk);
  for (const auto& [sequence, name] : segments) {
    KEEL_ASSIGN(auto file, disk.open(name));
    KEEL_TRY(salvage.scan(std::move(file), sequence, identity));
  }
  return salvage;
}

// Records begin with the segment's salt, at multiples of 8.
Result<void> LogSalvage::scan(std::unique_ptr<File> file, std::uint64_t sequence, const LogIdentity& identity) {
  KEEL_ASSIGN(const auto size, disk_->size(*file));
  FileReader reader(*disk_, *files_.emplace_back(std::move(file)), size);
  auto bytes = reader.at(0, segment_prefix);
  if (!bytes) return std::unexpected(bytes.error());
  const auto header = decode_segment_header(*bytes);
  if (!header || header->sequence != sequence || header->identity != identity) return {};
  for (std::uint64_t at = segment_prefix; at + record_fixed <= size;) {
    bytes = reader.at(at, record_fixed);
    if (!bytes) return std::unexpected(bytes.error());
    const bool has_salt = wire::load<std::uint64_t>(bytes->data()) == header->salt;
    const auto extent = has_salt ? record_extent(*bytes, header->salt) : std::nullopt;
    std::optional<RecordHead> head;
    if (extent && extent->head_size <= size - at) {
      bytes = reader.at(at, extent->head_size);
      if (!bytes) return std::unexpected(bytes.error());
      head = decode_record_head(*bytes, header->salt);
    }
    if (head) take(*head, at);
    at += head ? head->size() : 8;
  }
  return {};
}

void LogSalvage::take(const RecordHead& head, std::uint64_t offset) {
  has_gap_ = has_gap_ || head.chain != chain_;
  chain_ = head.checksum;
  if (head.base) bases_.push_back(head.base->base.position);
  if (head.resets) places_.clear();
  // Entries from `head.first` on are dropped even if this record has no truncation, because a missing record may have
  // had one.
  while (!places_.empty() && places_.back().entry.index >= head.first) {
    has_gap_ = has_gap_ || !places_.back().follows;
    places_.pop_back();
  }
  offset += head.head_size;
  for (std::size_t i = 0; i < head.frames.size(); ++i) {
    const std::uint32_t size = head.frames[i].size;
    places_.push_back(
        {{head.term_of(i), head.first + i}, files_.size() - 1, offset, size, !std::exchange(has_gap_, false)});
    offset += size;
  }
}

// A record that is missing may have replaced the entries before it. So an entry after a gap is only known to continue
// the one before if both have the same term: then one leader made both.
LogPosition LogSalvage::last_after(LogPosition start) const {
  auto next = std::ranges::upper_bound(places_, start.index, {}, [](const Place& each) { return each.entry.index; });
  const bool is_stored = next != places_.begin() && std::prev(next)->entry.index == start.index;
  if (is_stored && std::prev(next)->entry != start) return start;
  // Every later log has `start`.
  const bool is_common = start.index <= Index(1) || std::ranges::count(bases_, start) > 0;
  LogPosition last = start;
  for (; next != places_.end() && next->entry.index == last.index.next() && next->entry.term >= last.term; ++next) {
    const bool follows = last != start ? next->follows : is_common || (is_stored && next->follows);
    if (!follows && next->entry.term != last.term) break;
    last = next->entry;
  }
  return last;
}

Result<std::vector<Entry>> LogSalvage::read(IndexRange range, std::size_t max_bytes) {
  std::vector<Entry> entries;
  std::size_t total = 0;
  auto place = std::ranges::lower_bound(places_, range.first, {}, [](const Place& each) { return each.entry.index; });
  for (; place != places_.end() && place->entry.index == range.first + entries.size(); ++place) {
    total += place->size;
    if (place->entry.index > range.last || (total > max_bytes && !entries.empty())) break;
    KEEL_ASSIGN(const auto bytes, read_past_bad_sectors(*disk_, *files_[place->file], place->offset, place->size));
    if (bytes.size() != place->size) break;
    const BlockPtr block(Block::make(bytes.size()));
    std::ranges::copy(bytes, block->data());
    auto entry = wire::decode_frame(*block, 0, bytes.size());
    if (!entry && entry.error().code == ErrorCode::wrong_version) return std::unexpected(std::move(entry.error()));
    if (!entry || LogPosition{entry->term, entry->index} != place->entry) break;
    entries.push_back(std::move(*entry));
  }
  if (entries.empty()) return fail(ErrorCode::corrupt, fmt::format("entry {} is damaged", range.first.value()));
  return entries;
}

}  // namespace keel
