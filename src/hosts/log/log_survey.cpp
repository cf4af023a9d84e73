#include "hosts/log/log_survey.hpp"

#include <algorithm>
#include <array>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/bytes.hpp"
#include "hosts/log/shared_format.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/wal/log_check.hpp"
#include "stores/storage/wal/wal_votes_and_notes.hpp"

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
    KEEL_ASSIGN(const auto bytes, read_past_bad_sectors(disk_, file, 0, size));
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
  return found == nullptr ? std::vector<std::byte>()
                          : read_past_bad_sectors(disk_, *found->file, found->offset, found->bytes);
}

Result<void> LogSurvey::run() {
  const auto opened = log_.open(SealedSegments::read);
  if (!opened && opened.error().code != ErrorCode::corrupt) return std::unexpected(opened.error());
  if (!opened) problems_.push_back(with_file_name(opened.error().message));
  can_start_ = opened.has_value();
  if (opened && opened->last == Index()) return {};
  KEEL_TRY(check_files());
  KEEL_TRY(search_.run());
  if (opened) search_.drop_from(opened->last.next());
  end_ = opened ? opened->base.position.index : search_.base();
  KEEL_TRY(replay_heads());

  KEEL_ASSIGN(const auto votes, recover_votes(log_.disk(), log_.owner()));
  const Index reached = opened ? opened->last : std::max(log_.mark().reached, votes.newest.last.index);
  if (reached > end_) note_gap(reached);
  if (votes.file != nullptr && !votes.complete)
    problems_.push_back(fmt::format("{}{}: a slot is damaged", prefix_of_shared_log, vote_file_name));
  check_log_id();
  for (auto& [id, group] : groups_) {
    KEEL_TRY(assess(group));
  }
  return {};
}

// Opening the log does not report a missing file `vote` or a missing unused segment, because a start creates them
// again.
Result<void> LogSurvey::check_files() {
  KEEL_ASSIGN(const auto names, log_.disk().list());
  std::vector expected{std::string(vote_file_name)};
  if (log_.mark().last_segment != 0) expected.push_back(segment_name(log_.mark().last_segment));
  for (const std::string& name : expected) {
    const auto is_there = [&](const std::string& each) {
      return each == name || (segment_sequence(name) && segment_sequence(each) > segment_sequence(name));
    };
    if (std::ranges::none_of(names, is_there))
      problems_.push_back(fmt::format("{}{}: this file is missing", prefix_of_shared_log, name));
  }
  for (const RestoredRange& range : log_.disk().restored()) {
    problems_.push_back(fmt::format("{}{} at byte {}: {} bytes are damaged, and can be restored from parity",
                                    prefix_of_shared_log, range.file, range.offset, range.bytes));
  }
  if (!can_start_) return {};
  KEEL_ASSIGN(const auto checked, check_log(log_.disk(), log_.owner()));
  for (const LogDamage& damage : checked.damage)
    problems_.push_back(
        fmt::format("{}{} at byte {}: {}", prefix_of_shared_log, damage.file, damage.offset, damage.what));
  return {};
}

Result<void> LogSurvey::replay_heads() {
  for (const EntrySearch::Found& entry : search_.entries()) {
    if (entry.index <= end_ || !entry.is_head || !entry.is_intact) continue;
    KEEL_ASSIGN(const auto bytes, search_.read(entry.index));
    const auto head = decode_head(bytes);
    if (!head && head.error().code != ErrorCode::corrupt) return std::unexpected(head.error());
    if (head) take_head(*head);
  }
  return {};
}

void LogSurvey::take_head(const Head& head) {
  if (head.first > end_.next()) note_gap(head.first.previous());
  end_ = head.at.next();
  const auto has_restored_place = [this](const auto& placed) { return was_restored(placed.place.chunk); };
  for (const Change& change : head.changes) {
    SurveyedGroup& group = groups_[change.group];
    group.stored.apply(change, head.first, 0);
    group.was_restored = group.was_restored || was_restored(head.at) || was_restored(end_) ||
                         std::ranges::any_of(change.runs, has_restored_place) ||
                         std::ranges::any_of(change.pieces, has_restored_place);
  }
}

void LogSurvey::note_gap(Index last) {
  problems_.push_back(fmt::format(
      "{}*: the changes in entries {} to {} of this log are lost, with any group that had all its changes there",
      prefix_of_shared_log, end_.next().value(), last.value()));
  last_gap_ = last;
  can_start_ = false;
}

void LogSurvey::check_log_id() {
  const auto own = groups_.extract(catalogue_group);
  const std::uint64_t id = own ? ByteReader(own.mapped().stored.label()).take<std::uint64_t>() : 0;
  // Release 0.3 wrote no mark. The label has more than the id only from format level 3 on, which that release cannot
  // open.
  if (own && own.mapped().stored.label().size() > sizeof id && log_.mark().reached == Index()) {
    problems_.push_back(
        fmt::format("{}: this file is missing or damaged, so a loss of the log's end may go unnoticed", mark_file));
  }
  if (id == 0 || log_.mark().log_id == 0 || id == log_.mark().log_id) return;
  problems_.push_back(fmt::format("{}*: these files are from another directory of this host", prefix_of_shared_log));
  can_start_ = false;
}

Result<void> LogSurvey::assess(SurveyedGroup& group) {
  const StoredGroup& stored = group.stored;
  group.may_lack_changes = stored.summarized_at() <= last_gap_;
  for (const SnapshotInfo& snapshot : stored.snapshots()) {
    const bool is_whole = is_intact(stored, snapshot);
    if (is_whole) group.snapshot = snapshot;
    group.has_damage = group.has_damage || !is_whole;
  }
  // The log of a machine on disk is compacted without a snapshot.
  group.base = group.snapshot ? group.snapshot->base : *stored.summary(GroupId()).reset_to;
  group.readable_until = group.start().index;
  // A crash may come between a snapshot from the leader and the reset of a log that contradicts it.
  KEEL_ASSIGN(const auto joint, read_entries(stored, group.start().index));
  if (!joint.empty() && joint.front().term != group.start().term) return {};
  for (Term term = group.start().term; group.readable_until < stored.entries().last;) {
    const PlacedRun* const run = stored.run_with(group.readable_until.next());
    if (run != nullptr && is_intact(run->place) && last_gap_ == Index()) {
      group.readable_until = run->entries.last;
      continue;
    }
    KEEL_ASSIGN(const auto entries, read_entries(stored, group.readable_until.next()));
    if (entries.empty() || entries.front().term < std::exchange(term, entries.back().term)) break;
    group.readable_until = entries.back().index;
  }
  group.has_damage = group.has_damage || group.readable_until < stored.entries().last ||
                     !std::ranges::all_of(stored.runs(), [this](const PlacedRun& run) { return is_intact(run.place); });
  return {};
}

Result<std::vector<Entry>> LogSurvey::read_entries(const StoredGroup& group, Index first) {
  if (first == Index(1) && !group.first_frame().empty()) return intact_frames(group.first_frame());
  const PlacedRun* const run = group.run_with(first);
  if (run == nullptr) return {};
  KEEL_ASSIGN(const auto bytes, search_.read(run->place.chunk));
  std::vector<Entry> entries;
  for (Entry& entry : intact_frames(bytes)) {
    if (entry.index == first + entries.size() && entry.index <= run->entries.last) entries.push_back(std::move(entry));
  }
  return entries;
}

bool LogSurvey::is_intact(const Place& place) const {
  const EntrySearch::Found* const found = search_.find(place.chunk);
  return found != nullptr && found->is_intact && found->bytes == place.bytes;
}

bool LogSurvey::is_intact(const StoredGroup& group, const SnapshotInfo& snapshot) const {
  for (std::uint64_t offset = 0; offset < snapshot.bytes;) {
    const PlacedPiece* const piece = group.piece_with(snapshot.base.position.index, offset);
    if (piece == nullptr || piece->offset != offset || !is_intact(piece->place)) return false;
    offset += piece->place.bytes;
  }
  return true;
}

bool LogSurvey::was_restored(Index entry) const {
  const EntrySearch::Found* const found = search_.find(entry);
  return found != nullptr && found->was_restored;
}

}  // namespace keel::shared
