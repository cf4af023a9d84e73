#include "server/upgrade/v01/log_reader.hpp"

#include <algorithm>
#include <limits>
#include <utility>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "keel/wire/envelope.hpp"
#include "stores/storage/log_base.hpp"
#include "stores/storage/wal/wal_errors.hpp"

namespace keel::v01 {
namespace {

std::unexpected<Error> missing_segment(std::uint64_t sequence) {
  return corrupt(segment_name(sequence), 0, "this log segment is missing");
}

std::unexpected<Error> missing_header(std::uint64_t sequence) {
  return corrupt(segment_name(sequence), 0, "both copies of the header are damaged, or the file has another size");
}

Result<RecordHead> expect_head(SegmentFile& file, const SegmentHeader& header, std::uint64_t offset) {
  KEEL_ASSIGN(auto head, file.head_at(offset, header.salt));
  if (head) return std::move(*head);
  return corrupt(segment_name(header.sequence), offset, "a synced record is damaged");
}

// False if the payload is invalid.
bool convert_configuration(Entry& entry) {
  const Envelope envelope = wire::envelope_of(entry.payload);
  if (entry.kind == EntryKind::genesis) {
    const auto genesis = decode_genesis_entry(entry.payload.bytes());
    if (!genesis) return false;
    entry.payload = encode(*genesis);
  } else {
    const auto configuration = decode_configuration_entry(entry.payload.bytes());
    if (!configuration) return false;
    entry.payload = encode(*configuration);
  }
  wire::set_envelope(entry.payload, envelope);
  return true;
}

}  // namespace

Result<void> LogReader::open() {
  for (const auto step : {&LogReader::read_votes, &LogReader::find_segments, &LogReader::find_last_segment,
                          &LogReader::find_first_segment, &LogReader::replay, &LogReader::check_against_vote}) {
    KEEL_TRY((this->*step)());
  }
  return {};
}

std::uint64_t LogReader::segment_bytes() const {
  std::uint64_t smallest = std::numeric_limits<std::uint64_t>::max();
  for (const auto& [sequence, segment] : segments_) {
    if (const auto& header = segment.outline.header) smallest = std::min(smallest, header->size);
  }
  return smallest;
}

Result<void> LogReader::check_belongs(std::string_view file, const LogIdentity& found) {
  if (!owner_) owner_ = found;
  if (found == owner_) return {};
  return corrupt(file, 0, "this file belongs to another node or cluster than the rest of the directory");
}

// The log has the vote too, so 0.1 did without this file if it had to.
Result<void> LogReader::read_votes() {
  auto file = disk_.open(vote_file_name);
  if (!file) return file.error().code == ErrorCode::not_found ? Result<void>() : std::unexpected(file.error());
  for (const std::uint64_t offset : {std::size_t{0}, vote_slot_distance}) {
    KEEL_ASSIGN(const auto bytes, disk_.read_now(**file, offset, sector_bytes));
    const auto slot = decode_vote_slot(bytes);
    if (!slot && slot.error().code != ErrorCode::corrupt) return wrong(vote_file_name, slot.error());
    if (!slot) continue;
    KEEL_TRY(check_belongs(vote_file_name, slot->identity));
    if (slot->counter > vote_.counter) vote_ = *slot;
  }
  return {};
}

Result<void> LogReader::find_segments() {
  KEEL_ASSIGN(const auto names, disk_.list());
  for (const std::string& name : names) {
    const std::uint64_t sequence = segment_sequence(name).value_or(0);
    if (sequence == 0) continue;
    KEEL_ASSIGN(auto file, SegmentFile::open(disk_, sequence));
    KEEL_ASSIGN(const auto outline, file.outline());
    if (const auto& header = outline.header) KEEL_TRY(check_belongs(name, header->identity));
    segments_[sequence].outline = outline;
  }
  return {};
}

// The last segment is the last one with records or, if that is closed, the next. One more file may follow, prepared or
// unfinished.
Result<void> LogReader::find_last_segment() {
  if (segments_.empty()) return {};
  for (const auto& [sequence, segment] : segments_) {
    if (segment.outline.chain_before) last_segment_ = segment.outline.footer ? sequence + 1 : sequence;
  }
  if (last_segment_ == 0) {  // nothing was ever written, or the very first record is damaged
    const auto& [sequence, first] = *segments_.begin();
    if (sequence != 1) return missing_segment(1);
    if (first.outline.header || !first.outline.is_blank || segments_.size() > 1) last_segment_ = 1;
  }
  if (segments_.rbegin()->first > last_segment_ + 1) return missing_segment(last_segment_ + 1);
  return {};
}

// Walks back to the segment that the newest base names, and finds where the records of each end.
Result<void> LogReader::find_first_segment() {
  std::optional<std::uint64_t> chain_after;
  for (std::uint64_t at = last_segment_; at >= first_segment_; --at) {
    const auto found = segments_.find(at);
    if (found == segments_.end()) return missing_segment(at);
    Segment& segment = found->second;
    const SegmentFile::Outline& outline = segment.outline;
    if (!outline.header) return missing_header(at);
    segment.header = *outline.header;
    KEEL_TRY(find_end(segment, chain_after));
    if (outline.chain_before) chain_after = outline.chain_before;
    if (begins_anywhere_ || (outline.footer && !outline.footer->has_base)) continue;
    KEEL_TRY(for_each_record(segment, [&](const RecordHead& head, std::uint64_t /*offset*/) {
      if (!head.base) return true;
      begins_anywhere_ = true;
      first_segment_ = head.base->first_segment;
      return first_segment_ != 0 && first_segment_ <= at;
    }));
  }
  return {};
}

// Without a footer, a closed segment ends with the record that the next one continues. A torn write may follow that.
Result<void> LogReader::find_end(Segment& segment, std::optional<std::uint64_t> chain_after) {
  if (const auto& footer = segment.outline.footer) {
    segment.end = footer->records_end;
    return {};
  }
  const std::uint64_t sequence = segment.header.sequence;
  KEEL_ASSIGN(auto file, SegmentFile::open(disk_, sequence));
  if (sequence == last_segment_) {
    KEEL_ASSIGN(const auto tail, file.find_tail(segment.header, vote_.segment == sequence ? vote_.offset : 0));
    segment.end = tail.end;
    is_torn_ = tail.is_torn;
    return {};
  }
  for (auto chain = segment.outline.chain_before; chain && chain != chain_after;) {
    KEEL_ASSIGN(const auto head, expect_head(file, segment.header, segment.end));
    segment.end += head.size();
    chain = head.checksum;
  }
  return {};
}

// `visit` returns false if the record cannot be right.
template <class Visit>
Result<void> LogReader::for_each_record(const Segment& segment, Visit visit) {
  KEEL_ASSIGN(auto file, SegmentFile::open(disk_, segment.header.sequence));
  for (std::uint64_t offset = segment_prefix; offset < segment.end;) {
    KEEL_ASSIGN(const auto head, expect_head(file, segment.header, offset));
    if (!visit(head, offset))
      return corrupt(segment_name(segment.header.sequence), offset, "this record does not continue the log");
    offset += head.size();
  }
  return {};
}

Result<void> LogReader::replay() {
  std::optional<std::uint64_t> chain;
  if (first_segment_ == 1) chain = 0;
  for (std::uint64_t at = first_segment_; at <= last_segment_; ++at) {
    const Segment& segment = segments_.at(at);
    const SegmentFile::Outline& outline = segment.outline;
    if (chain && outline.chain_before && chain != outline.chain_before)
      return corrupt(segment_name(at), segment_prefix, "records before this segment are missing");
    continues_run_ = false;
    KEEL_TRY(for_each_record(segment, [&](const RecordHead& head, std::uint64_t offset) {
      return std::exchange(chain, head.checksum).value_or(head.chain) == head.chain && apply(head, at, offset);
    }));
    if (outline.footer && chain && chain != outline.footer->chain_after)
      return corrupt(segment_name(at), segment.end, "the footer contradicts the records");
  }
  const Index first = base_.position.index.next();
  if (last_ < base_.position.index || (last_ >= first && (runs_.empty() || runs_.front().entries.first > first)))
    return corrupt(segment_name(first_segment_), segment_prefix, "its first entries are missing");
  return {};
}

// In this order: hard state, reset, truncation, entries, compaction.
bool LogReader::apply(const RecordHead& head, std::uint64_t segment, std::uint64_t offset) {
  if (head.hard_state) hard_state_ = *head.hard_state;
  if (std::exchange(begins_anywhere_, false) || head.resets) {
    runs_.clear();
    last_ = head.first.previous();
  }
  if (head.truncate_from && *head.truncate_from <= last_) {
    last_ = head.truncate_from->previous();
    while (!runs_.empty() && runs_.back().entries.first > last_)
      runs_.pop_back();
    if (!runs_.empty()) runs_.back().entries.last = last_;
    continues_run_ = false;
  }
  if (head.first != last_.next()) return false;
  if (!head.frames.empty()) {
    last_ = head.last();
    if (!std::exchange(continues_run_, true) || runs_.empty()) runs_.push_back({segment, offset, {head.first, last_}});
    runs_.back().entries.last = last_;
  }
  if (head.base) base_ = head.base->base;
  return true;
}

Result<void> LogReader::check_against_vote() {
  const std::uint64_t end = last_segment_ == 0 ? 0 : segments_.at(last_segment_).end;
  if (vote_.segment > last_segment_ || (vote_.segment == last_segment_ && vote_.offset > end)) {
    return corrupt(segment_name(std::max<std::uint64_t>(last_segment_, 1)), end,
                   fmt::format("the log ends here, but had reached {} byte {}: records are missing",
                               segment_name(vote_.segment), vote_.offset));
  }
  const HardState& voted = vote_.hard_state;
  if (is_newer(voted, hard_state_)) hard_state_ = voted;
  if (voted.term == hard_state_.term && voted.vote != nobody && voted.vote != hard_state_.vote)
    return corrupt(vote_file_name, 0, "this file has another vote than the log");
  return {};
}

Result<LogReader::Cursor*> LogReader::seek(Index index) {
  if (!cursor_ || index < cursor_->index() || index > cursor_->run.entries.last) {
    const Run& run = *std::ranges::lower_bound(runs_, index, {}, [](const Run& each) { return each.entries.last; });
    cursor_.reset();
    KEEL_ASSIGN(auto file, SegmentFile::open(disk_, run.segment));
    cursor_.emplace(Cursor{.file = std::move(file), .run = run, .next_record = run.offset});
  }
  Cursor& at = *cursor_;
  while (at.number == at.head.frames.size() || at.index() < index) {
    if (at.number < at.head.frames.size()) {
      at.frame += at.head.frames[at.number++].size;
      continue;
    }
    KEEL_ASSIGN(at.head, expect_head(at.file, segments_.at(at.run.segment).header, at.next_record));
    at.number = 0;
    at.frame = at.next_record + at.head.head_size;
    at.next_record += at.head.size();
  }
  return &at;
}

Result<std::vector<Entry>> LogReader::read(Index first, std::size_t max_bytes) {
  KEEL_ASSERT(first > base_.position.index && first <= last_, "only entries of the log are read");
  std::vector<Entry> entries;
  std::size_t bytes = 0;
  for (Index index = first; index <= last_; ++index) {
    KEEL_ASSIGN(const auto found, seek(index));
    Cursor& at = *found;
    bytes += at.head.frames[at.number].size;
    if (bytes > max_bytes && !entries.empty()) break;
    KEEL_ASSIGN(auto entry, at.file.entry_at(at.frame, at.head, at.number, owner()));
    if (is_configuration(entry.kind) && !convert_configuration(entry)) {
      return corrupt(segment_name(at.run.segment), at.frame,
                     fmt::format("configuration entry {} is invalid", index.value()));
    }
    entries.push_back(std::move(entry));
  }
  return entries;
}

}  // namespace keel::v01
