#include "stores/storage/wal/wal_scan.hpp"

#include <algorithm>

#include "core/base/try.hpp"
#include "core/wire/bytes.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/other_formats.hpp"
#include "stores/storage/wal/wal_errors.hpp"

namespace keel {
namespace {

class Scanner {
 public:
  Scanner(Disk& disk, File& file, const SegmentHeader& header)
      : reader_(disk, file, header.size), new_bytes_(disk, file, header.size), name_(file.name()), header_(header) {}

  Result<Scan> run(std::optional<std::uint64_t> chain) {
    Scan scan;
    while (true) {
      KEEL_ASSIGN(auto&& head, head_at(scan.end));
      if (!head || (chain && head->chain != *chain)) break;
      scan.synced = std::max<std::uint64_t>(scan.synced, head->synced);
      ScannedRecord record{std::move(*head), scan.end, {}};
      KEEL_TRY(check_frames(record));
      chain = record.head.checksum;
      scan.end += record.head.size();
      scan.records.push_back(std::move(record));
    }
    KEEL_TRY(new_bytes_.hide_old_bytes(header_));
    KEEL_TRY(find_torn_tail(scan));
    KEEL_TRY(judge_end(scan));
    KEEL_TRY(note_bad_sectors(scan));
    return scan;
  }

 private:
  // The head at `offset`, if it is intact and its record fits into the segment.
  Result<std::optional<RecordHead>> head_at(std::uint64_t offset) {
    auto bytes = reader_.at(offset, record_fixed);
    if (!bytes) return std::unexpected(std::move(bytes.error()));
    const auto extent = record_extent(*bytes, header_.salt);
    if (!extent || extent->size() > reader_.size() - offset) return std::nullopt;
    bytes = reader_.at(offset, extent->head_size);
    if (!bytes) return std::unexpected(std::move(bytes.error()));
    auto head = decode_record_head(*bytes, header_.salt);
    if (!head && checks_out(*bytes, header_.salt)) return wrong(name_, unknown_contents().error());
    return head;
  }

  Result<void> check_frames(ScannedRecord& record) {
    std::uint64_t at = record.offset + record.head.head_size;
    for (std::uint32_t i = 0; i < record.head.frames.size(); ++i) {
      const std::uint32_t size = record.head.frames[i].size;
      KEEL_ASSIGN(const auto bytes, reader_.at(at, size));
      const auto frame = wire::decode_header(bytes);
      if (!frame && frame.error().code == ErrorCode::wrong_version) return wrong(name_, frame.error());
      if (!frame || !is_whole(*frame, bytes, record.head, i)) record.damaged.push_back(i);
      at += size;
    }
    return {};
  }

  [[nodiscard]] bool is_whole(const wire::FrameHeader& frame, ByteView bytes, const RecordHead& head,
                              std::uint32_t entry) const {
    return frame.frame_size() == head.frames[entry].size && frame.cluster == header_.identity.cluster &&
           frame.group == header_.identity.group && frame.index == head.first + entry &&
           frame.term == head.term_of(entry) && wire::payload_intact(frame, bytes);
  }

  // Looks for parts of a torn write after the last record. Records start at multiples of 8 with the salt. A torn record
  // may have lost the sector with its salt and kept the rest; if a new record were written there and torn in turn, the
  // old one could become valid again. So anything but zeros near the end counts.
  Result<void> find_torn_tail(Scan& scan) {
    constexpr std::size_t step = 64u << 10;
    constexpr std::uint64_t block = 4096;  // no disk has larger sectors
    KEEL_ASSIGN(const auto near, reader_.at(scan.end, static_cast<std::size_t>(2 * block - scan.end % block)));
    scan.torn_tail = !is_zero(near);
    const bool has_prints = new_bytes_.prints() != nullptr;
    if (has_prints) scan.torn_tail = true;  // a torn write may have left padding, where the next one expects prints
    FileReader& rest = has_prints ? new_bytes_ : reader_;
    for (std::uint64_t at = scan.end; at < reader_.size(); at += step) {
      KEEL_ASSIGN(auto bytes, rest.at(at, step));
      const std::vector<std::uint64_t> found = find_salts(bytes, at, scan);
      for (const std::uint64_t place : found) {
        KEEL_ASSIGN(auto&& head, head_at(place));
        if (head && head->synced <= place) scan.synced = std::max<std::uint64_t>(scan.synced, head->synced);
      }
    }
    return {};
  }

  // Returns the offsets of all salts. In a file created from zeros, any other non-zero word belongs to this segment,
  // too. Among old bytes only a salt proves that.
  [[nodiscard]] std::vector<std::uint64_t> find_salts(ByteView bytes, std::uint64_t offset, Scan& scan) const {
    std::vector<std::uint64_t> salts;
    for (std::size_t i = 0; i + 8 <= bytes.size(); i += 8) {
      const auto word = wire::load<std::uint64_t>(bytes.data() + i);
      if (word == 0) continue;
      const std::uint64_t place = offset + i;
      if (reader_.has_bad_sector(place, place + 1) || new_bytes_.has_bad_sector(place, place + 1)) continue;
      // A damaged footer also has the salt, in its last bytes.
      const bool is_salt = word == header_.salt && place + footer_trailer != reader_.size();
      scan.torn_tail = scan.torn_tail || word == ~header_.salt;  // a trailer that fits no records: see ParityDisk
      if (is_salt) salts.push_back(place);
      if (!is_salt && new_bytes_.shows_old_bytes(header_)) continue;
      scan.torn_tail = true;
      if (scan.torn_end == 0) scan.torn_begin = place;
      scan.torn_end = place + 8;
    }
    return salts;
  }

  // Decides whether a damaged end is a torn write. Disks write whole sectors, so a torn write lacks at least one.
  //
  //   file                sectors of the damaged record    decision
  //   ------------------  -------------------------------  ------------------------------------------------
  //   created from zeros  one is zeros that should not be  torn: may be cut
  //   created from zeros  all written                      damaged: counts as synced
  //   recycled            cannot be seen                   torn: may be cut, unless known to have been synced
  //
  // A recycled file with SectorPrints counts as created from zeros.
  Result<void> judge_end(Scan& scan) {
    if (new_bytes_.shows_old_bytes(header_)) return note_torn_record(scan);
    if (!scan.records.empty() && !scan.records.back().damaged.empty()) {
      KEEL_ASSIGN(const auto full, has_all_sectors(scan.records.back().offset));
      if (full) scan.synced = std::max(scan.synced, scan.end);
    }
    KEEL_ASSIGN(const auto full, has_all_sectors(scan.end));
    if (full) scan.synced = std::max(scan.synced, scan.end + 1);
    return {};
  }

  // Notes a torn record whose salt is damaged, which `find_torn_tail` cannot find.
  Result<void> note_torn_record(Scan& scan) {
    KEEL_ASSIGN(const auto bytes, reader_.at(scan.end, record_fixed));
    if (!record_extent(bytes, header_.salt)) return {};
    scan.torn_begin = scan.end;
    scan.torn_end = std::max(scan.torn_end, scan.end + record_fixed);
    return {};
  }

  // A segment with a bad sector gets no more records, because its parity would include the rubbish.
  Result<void> note_bad_sectors(Scan& scan) {
    scan.bad_sectors = reader_.bad_sectors();
    scan.bad_sectors.insert(new_bytes_.bad_sectors().begin(), new_bytes_.bad_sectors().end());
    if (scan.bad_sectors.empty()) return {};
    scan.torn_tail = true;
    KEEL_ASSIGN(const auto next, reader_.at(scan.end, record_fixed));
    const auto extent = record_extent(next, header_.salt);
    const bool has_salt = next.size() >= 8 && wire::load<std::uint64_t>(next.data()) == header_.salt;
    const std::uint64_t head_bytes = extent ? extent->head_size : has_salt ? record_fixed : 8;
    scan.is_end_unreadable = reader_.has_bad_sector(scan.end, scan.end + head_bytes);
    scan.is_last_record_unreadable =
        !scan.records.empty() && reader_.has_bad_sector(scan.records.back().offset, scan.end);
    return {};
  }

  // Whether a record was written at `offset` and none of its sectors is missing.
  Result<bool> has_all_sectors(std::uint64_t offset) {
    auto bytes = reader_.at(offset, record_fixed);
    if (!bytes) return std::unexpected(std::move(bytes.error()));
    const auto extent = record_extent(*bytes, header_.salt);
    const bool has_salt = bytes->size() >= 8 && wire::load<std::uint64_t>(bytes->data()) == header_.salt;
    if (!extent && !has_salt) return false;  // nothing, or parts of a footer
    const std::uint64_t end = std::min(offset + (extent ? extent->size() : record_fixed), reader_.size());
    const SectorPrints* const prints = new_bytes_.prints();
    if (prints != nullptr && end > prints->end()) return false;  // the whole record would have replaced the prints
    std::uint64_t zeros = 0;
    for (std::uint64_t at = offset; at < end;) {
      const std::uint64_t next = std::min((at / sector_bytes + 1) * sector_bytes, end);
      const bool was_zeros = prints == nullptr || at < SectorPrints::end_of_block(offset);
      bytes = reader_.at(at, was_zeros ? static_cast<std::size_t>(next - at) : sector_bytes);
      if (!bytes) return std::unexpected(std::move(bytes.error()));
      if (was_zeros ? is_zero(*bytes) : prints->had(at, *bytes)) ++zeros;
      at = next;
    }
    return zeros <= (extent ? extent->zero_sectors : 0);
  }

  FileReader reader_;
  FileReader new_bytes_;  // not for records, because a sector of one may equal the old one
  const std::string name_;
  const SegmentHeader& header_;
};

}  // namespace

Result<ByteView> FileReader::at(std::uint64_t offset, std::size_t size) {
  if (offset >= size_) return ByteView{};
  size = static_cast<std::size_t>(std::min<std::uint64_t>(size, size_ - offset));
  if (offset < begin_ || offset + size > begin_ + held_.size()) {
    const std::uint64_t from = offset / sector_bytes * sector_bytes;
    const std::uint64_t to = SectorPrints::end_of_block(offset + std::max<std::uint64_t>(size, window));
    const auto wanted = static_cast<std::size_t>(std::min(to, size_) - from);
    KEEL_ASSIGN(auto bytes, refuses_bad_sectors_ ? disk_.read_now(file_, from, wanted)
                                                 : read_past_bad_sectors(disk_, file_, from, wanted, &bad_sectors_));
    held_ = std::move(bytes);
    begin_ = from;
    clear_old_sectors();
    if (begin_ + held_.size() < offset + size) {
      return fail(ErrorCode::corrupt, file_.name() + " is shorter than the size in its header");
    }
  }
  return ByteView(held_).subspan(static_cast<std::size_t>(offset - begin_), size);
}

bool FileReader::has_bad_sector(std::uint64_t begin, std::uint64_t end) const {
  const auto first = bad_sectors_.lower_bound(begin / bad_sector_bytes * bad_sector_bytes);
  return first != bad_sectors_.end() && *first < end;
}

Result<void> FileReader::hide_old_bytes(const SegmentHeader& header) {
  KEEL_ASSIGN(auto prints, SectorPrints::load(disk_, file_, header));
  prints_ = std::move(prints);
  clear_old_sectors();
  return {};
}

void FileReader::clear_old_sectors() {
  if (prints_ == nullptr) return;
  for (std::size_t at = 0; at + sector_bytes <= held_.size(); at += sector_bytes) {
    const auto sector = std::span(held_).subspan(at, sector_bytes);
    if (begin_ + at >= prints_->end() || prints_->had(begin_ + at, sector)) std::ranges::fill(sector, std::byte{});
  }
}

Result<Scan> scan_segment(Disk& disk, File& file, const SegmentHeader& header, std::optional<std::uint64_t> chain) {
  return Scanner(disk, file, header).run(chain);
}

Result<LogEnd> judge_log_end(FileReader& reader, const SegmentHeader& header, const SeenEnd& seen) {
  constexpr std::size_t closing_bytes = 16;  // every record has a checksum among its last bytes
  constexpr std::uint64_t look_ahead = 8192;
  if (reader.size() < header.size && reader.size() < seen.offset + look_ahead) return LogEnd::lost;
  const auto in_last_sector = static_cast<std::size_t>(seen.offset % sector_bytes);
  bool ends_in_zeros = false;
  bool last_sector_is_blank = in_last_sector == 0;  // a record may reach into its last sector with only zeros
  if (seen.offset > segment_prefix) {
    KEEL_ASSIGN(const auto last, reader.at(seen.offset - closing_bytes, closing_bytes));
    ends_in_zeros = is_zero(last);
    last_sector_is_blank = is_zero(last.last(std::min(in_last_sector, last.size())));
  }
  if (ends_in_zeros || seen.has_more) {
    return seen.is_damaged || (ends_in_zeros && seen.is_confirmed) ? LogEnd::lost : LogEnd::torn;
  }
  const bool may_be_wiped = !seen.is_confirmed && last_sector_is_blank;
  return may_be_wiped || (seen.is_damaged && reader.shows_old_bytes(header)) ? LogEnd::torn : LogEnd::certain;
}

}  // namespace keel
