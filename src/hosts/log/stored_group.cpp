#include "hosts/log/stored_group.hpp"

#include <algorithm>

#include "core/base/try.hpp"
#include "stores/storage/log_base.hpp"

namespace keel::shared {
namespace {

// The disk space of a chunk: its frame, its field in a record's head, and its place in both copies of the batch's
// head.
std::uint64_t cost_of(const Place& place) { return place.bytes + 160; }

Index index_of_snapshot(const SnapshotInfo& info) { return info.base.position.index; }

constexpr Index after_all_entries = unknown_end.index.next();

}  // namespace

void StoredGroup::apply(const Change& change, Index batch, std::size_t size) {
  if (change.erases) *this = StoredGroup();
  if (change.notes) {
    notes_ = *change.notes;
    has_doubt_ = false;
  }
  if (change.is_summary) {
    summarized_at_ = batch;
    summary_bytes_ = 2 * size;
    has_doubt_ = change.has_doubt;
    snapshots_.clear();
  }
  if (change.label) label_ = *change.label;
  if (change.hard_state) hard_state_ = *change.hard_state;
  change_log(change);
  change_snapshots(change);
}

void StoredGroup::apply(const Append& append) {
  last_ = append.run.entries.last;
  add_term(terms_, append.run.entries.first, append.term);
  runs_.append(append.run);
  log_bytes_ += cost_of(append.run.place);
}

void StoredGroup::change_log(const Change& change) {
  if (change.reset_to) {
    base_ = *change.reset_to;
    last_ = base_.position.index;
    terms_.clear();
    configurations_.clear();
    unplace({Index(1), change.is_summary ? last_ : after_all_entries});
  }
  if (change.truncate_from) truncate_from(*change.truncate_from);
  if (change.appended_until) last_ = *change.appended_until;
  for (const TermRun& run : change.terms)
    add_term(terms_, run.first, run.term);
  configurations_.insert(configurations_.end(), change.configurations.begin(), change.configurations.end());
  for (const PlacedRun& run : change.runs) {
    unplace(run.entries);
    place(run);
  }
  if (change.compact_to) compact_to(*change.compact_to);
}

void StoredGroup::truncate_from(Index first) {
  last_ = std::min(last_, first.previous());
  std::erase_if(terms_, [&](const TermRun& run) { return run.first >= first; });
  std::erase_if(configurations_, [&](const ConfigurationFrame& each) { return each.index >= first; });
  unplace({first, after_all_entries});
}

void StoredGroup::compact_to(const LogBase& base) {
  const Index end = base.position.index;
  if (end <= base_.position.index) return;
  base_ = base;
  const auto later = std::ranges::find_if(terms_, [&](const TermRun& run) { return run.first > end.next(); });
  if (later != terms_.begin()) {
    terms_.erase(terms_.begin(), later - 1);
    terms_.front().first = end.next();
  }
  if (last_ <= end) terms_.clear();
  std::erase_if(configurations_, [&](const ConfigurationFrame& each) { return each.index <= end; });
  unplace({Index(1), end});
}

void StoredGroup::place(const PlacedRun& run) {
  runs_.insert(run);
  log_bytes_ += cost_of(run.place);
}

void StoredGroup::unplace(IndexRange range) {
  for (const PlacedRun& run : runs_.extract(range)) {
    log_bytes_ -= cost_of(run.place);
    if (run.entries.first < range.first) place({{run.entries.first, range.first.previous()}, run.place});
    if (run.entries.last > range.last) place({{range.last.next(), run.entries.last}, run.place});
  }
}

void StoredGroup::change_snapshots(const Change& change) {
  if (const auto dropped = change.dropped_snapshot) {
    std::erase_if(snapshots_, [&](const SnapshotInfo& each) { return index_of_snapshot(each) == *dropped; });
    drop_pieces(*dropped);
  }
  for (const PlacedPiece& piece : change.pieces) {
    const auto [at, is_new] = pieces_.try_emplace({piece.snapshot, piece.offset}, piece);
    if (!is_new) snapshot_bytes_ -= cost_of(std::exchange(at->second, piece).place);
    snapshot_bytes_ += cost_of(piece.place);
  }
  for (const SnapshotInfo& info : change.saved_snapshots)
    snapshots_.insert(std::ranges::upper_bound(snapshots_, index_of_snapshot(info), {}, index_of_snapshot), info);
}

void StoredGroup::drop_pieces(Index snapshot) {
  for (auto each = pieces_.lower_bound({snapshot, 0}); each != pieces_.end() && each->second.snapshot == snapshot;) {
    snapshot_bytes_ -= cost_of(each->second.place);
    each = pieces_.erase(each);
  }
}

void StoredGroup::drop_unfinished() {
  for (auto each = pieces_.begin(); each != pieces_.end();) {
    const Index snapshot = each->second.snapshot;
    if (snapshot_at(snapshot) == nullptr) drop_pieces(snapshot);
    each = pieces_.lower_bound({snapshot.next(), 0});
  }
}

Change StoredGroup::summary(GroupId group) const {
  return {.group = group,
          .is_summary = true,
          .has_doubt = has_doubt_,
          .label = label_,
          .hard_state = hard_state_,
          .reset_to = base_,
          .appended_until = last_,
          .terms = terms_,
          .configurations = configurations_,
          .notes = notes_,
          .saved_snapshots = snapshots_};
}

Result<Recovered> StoredGroup::recovered() const {
  Recovered found;
  found.hard_state = hard_state_;
  found.base = base_;
  found.terms = terms_;
  found.last = last_;
  found.acknowledged = terms_.empty() ? base_.position : LogPosition{terms_.back().term, last_};
  found.notes = notes_;
  if (has_doubt_ && last_ != Index()) found.doubt = {LogEnd::torn, hard_state_.term};
  for (const ConfigurationFrame& each : configurations_) {
    KEEL_ASSIGN(auto entries, decode_frames(each.frame));
    found.configurations.insert(found.configurations.end(), entries.begin(), entries.end());
  }
  return found;
}

Term StoredGroup::term_at(Index entry) const {
  const auto after = std::ranges::upper_bound(terms_, entry, {}, &TermRun::first);
  return after == terms_.begin() || entry > last_ ? Term() : std::prev(after)->term;
}

const SnapshotInfo* StoredGroup::snapshot_at(Index index) const {
  const auto found = std::ranges::find(snapshots_, index, index_of_snapshot);
  return found == snapshots_.end() ? nullptr : &*found;
}

const PlacedPiece* StoredGroup::piece_with(Index snapshot, std::uint64_t offset) const {
  const auto after = pieces_.upper_bound({snapshot, offset});
  if (after == pieces_.begin()) return nullptr;
  const PlacedPiece& piece = std::prev(after)->second;
  return piece.snapshot == snapshot && offset - piece.offset < piece.place.bytes ? &piece : nullptr;
}

}  // namespace keel::shared
