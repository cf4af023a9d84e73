#include "hosts/log/group_stores.hpp"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "core/raft/only_entries.hpp"
#include "core/wire/checksum.hpp"
#include "stores/storage/log_base.hpp"
#include "stores/storage/snapshot/snapshot_errors.hpp"
#include "stores/storage/snapshot/source_piece.hpp"

namespace keel::shared {
namespace {

// One read covers several runs if their chunks are at most this many entries apart. Other groups' chunks between
// them are read and discarded.
constexpr std::uint64_t widest_gap = 16;
constexpr std::size_t read_at_once = 1u << 20;
constexpr std::size_t cached_at_once = 64;  // chunks in one task

}  // namespace

void GroupLog::write(WriteBatch batch, Completion<void> done) {
  if (has_only_entries(batch)) return append(batch.entries, std::move(done));
  write_change(std::move(batch), std::move(done));
}

void GroupLog::append(std::span<const Entry> entries, Completion<void>&& done) {
  if (auto run = pack_run(entries, group_.last(), log_.chunk_bytes())) {
    log_.append(id_, group_, std::move(*run));
    return log_.end_appends(std::move(done), is_open_);
  }
  WriteBatch batch;
  batch.entries.assign(entries.begin(), entries.end());
  write_change(std::move(batch), std::move(done));
}

std::uint64_t GroupLog::append_packed(PackedRun&& run) {
  KEEL_ASSERT(run.entries.first == group_.last().next(), "appended entries directly follow the last one");
  log_.append(id_, group_, std::move(run));
  return group_.log_bytes();
}

void GroupLog::write_change(WriteBatch batch, Completion<void> done) {
  Change change{.group = id_,
                .hard_state = batch.hard_state,
                .reset_to = std::move(batch.reset_to),
                .truncate_from = batch.truncate_from,
                .compact_to = std::move(batch.compact_to),
                .notes = std::move(batch.notes)};
  Index last = change.reset_to ? change.reset_to->position.index : group_.entries().last;
  if (change.truncate_from) last = std::min(last, change.truncate_from->previous());
  if (change.reset_to || change.truncate_from) ++rewrites_;
  for (const Entry& entry : batch.entries) {
    KEEL_ASSERT(entry.index == ++last, "appended entries directly follow the last one");
    add_term(change.terms, entry.index, entry.term);
    const ByteView frame = entry.payload.frame();
    if (is_configuration(entry.kind)) change.configurations.push_back({entry.index, {frame.begin(), frame.end()}});
  }
  change.appended_until = batch.entries.empty() ? std::nullopt : std::optional(last);
  log_.carry(batch.entries, change);
  log_.change(change, std::move(done), is_open_);
}

struct GroupLog::Reading {
  IndexRange wanted;
  std::size_t max_bytes;
  Completion<std::vector<Entry>> done;
  std::uint64_t rewrites;
  std::vector<Entry> entries = {};
  std::size_t bytes = 0;
  bool is_full = false;
  bool is_careful = false;  // one chunk at a time, because a read of several has found damage
  Index chunk = {};         // the first chunk of the read in progress

  [[nodiscard]] Index next() const { return wanted.first + entries.size(); }
};

void GroupLog::read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) {
  // No peer can replace entry 1, but the heads of the shared log have a copy of that entry.
  if (range.first == Index(1)) {
    done = [this, done = std::move(done)](Result<std::vector<Entry>> found) mutable {
      const bool is_damaged = !found && found.error().code == ErrorCode::corrupt;
      done(is_damaged && !group_.first_frame().empty() ? decode_frames(group_.first_frame()) : std::move(found));
    };
  }
  read_more(std::make_unique<Reading>(Reading{range, max_bytes, std::move(done), rewrites_}));
}

void GroupLog::read_more(std::unique_ptr<Reading> reading) {
  const Index next = reading->next();
  if (auto held = check_in_log(next, group_.entries()); !held) return answer_later(std::move(reading), held.error());
  const PlacedRun* run = group_.run_with(next);
  if (run == nullptr || run->place.chunk == Index())
    return answer_later(std::move(reading), {ErrorCode::corrupt, fmt::format("entry {} is damaged", next.value())});

  const Place first = run->place;
  IndexRange chunks{first.chunk, first.chunk};
  std::size_t bytes = first.bytes;
  const bool is_alone = reading->is_careful || first.bytes <= SmallChunkCache::max_chunk_bytes;
  while (!is_alone && reading->bytes + bytes < std::min(reading->max_bytes, read_at_once) &&
         run->entries.last < reading->wanted.last) {
    run = group_.run_with(run->entries.last.next());
    if (run == nullptr || run->place.chunk <= chunks.last || run->place.chunk > chunks.last + widest_gap) break;
    chunks.last = run->place.chunk;
    bytes += run->place.bytes;
  }
  reading->chunk = first.chunk;
  auto take = [this, is_open = is_open_,
               reading = std::move(reading)](const Result<std::vector<Entry>>& found) mutable {
    if (*is_open) took(std::move(reading), found);
  };
  if (chunks.first == chunks.last) return log_.read(first, std::move(take));
  log_.read(chunks, std::min(2 * bytes, read_at_once), std::move(take));
}

// The places are looked up again, because the group may have written or the cleaner copied entries during the read.
void GroupLog::took(std::unique_ptr<Reading> reading, const Result<std::vector<Entry>>& chunks) {
  if (std::exchange(reading->rewrites, rewrites_) != rewrites_) {
    reading->entries.clear();
    reading->bytes = 0;
  }
  Result<void> taken;
  if (!chunks) {
    const ErrorCode code = chunks.error().code;
    const PlacedRun* const run = group_.run_with(reading->next());
    if (code == ErrorCode::corrupt && reading->is_careful && run != nullptr) {
      return run->place.chunk == reading->chunk ? rescue(std::move(reading), *run) : read_more(std::move(reading));
    }
    const bool tries_again =
        code == ErrorCode::compacted || (code == ErrorCode::corrupt && !std::exchange(reading->is_careful, true));
    if (!tries_again) taken = std::unexpected(chunks.error());
  } else {
    for (auto each = chunks->begin(); each != chunks->end() && taken && !reading->is_full; ++each)
      taken = take_run(*reading, each->index, each->payload.bytes());
  }
  if (taken) taken = take_cached(*reading);
  if (taken && !reading->is_full) return read_more(std::move(reading));
  if (reading->entries.empty()) return reading->done(std::unexpected(std::move(taken).error()));
  reading->done(std::move(reading->entries));
}

// Copies the intact entries out of a damaged chunk. One flipped bit must cost only one entry, because the peers may
// have lost other entries of this chunk.
void GroupLog::rescue(std::unique_ptr<Reading> reading, const PlacedRun& run) {
  log_.read_damaged(run.place.chunk, [this, run, is_open = is_open_,
                                      reading = std::move(reading)](const Result<std::vector<Entry>>& found) mutable {
    if (!*is_open) return;
    if (!found && found.error().code != ErrorCode::compacted) return answer_later(std::move(reading), found.error());
    if (found) log_.rewrite_run(id_, run.entries.first, run.place.chunk, found->front().payload.bytes());
    took(std::move(reading), std::vector<Entry>());
  });
}

// No two runs may share a chunk, so the rest of a run that could not be rescued counts as lost too.
void GroupLog::replace(Entry entry, Completion<void> done) {
  const Index index = entry.index;
  read({index, index}, 1,
       [this, entry = std::move(entry), done = std::move(done)](const Result<std::vector<Entry>>& old) mutable {
         if (!old && old.error().code != ErrorCode::corrupt) return done(std::unexpected(old.error()));
         if (group_.term_at(entry.index) != entry.term)
           return done(fail(ErrorCode::not_found, "the log does not have the entry that is to be replaced"));
         Change change{.group = id_};
         const PlacedRun* const run = group_.run_with(entry.index);
         if (!old && run != nullptr && run->place.chunk != Index()) change.runs.push_back({run->entries, {}});
         if (!old) log_.carry(std::span(&entry, 1), change);
         log_.change(change, std::move(done), is_open_);
       });
}

// Takes entries directly from cached chunks, because a task for each small chunk would cost more than its entries.
Result<void> GroupLog::take_cached(Reading& reading) {
  for (std::size_t count = 0; count < cached_at_once && !reading.is_full; ++count) {
    const PlacedRun* const run = group_.run_with(reading.next());
    const ByteView frames = run == nullptr ? ByteView() : log_.cache().find(run->place.chunk);
    if (frames.empty()) break;
    KEEL_TRY(take_run(reading, run->place.chunk, frames));
  }
  return {};
}

Result<void> GroupLog::take_run(Reading& reading, Index chunk, ByteView frames) const {
  const PlacedRun* run = group_.run_with(reading.next());
  if (run == nullptr || run->place.chunk != chunk) return {};
  KEEL_ASSIGN(auto entries, decode_frames(frames));
  for (Entry& entry : entries) {
    if (entry.index != reading.next() || entry.index > run->entries.last) continue;
    reading.bytes += entry.payload.size();
    reading.is_full = reading.bytes > reading.max_bytes && !reading.entries.empty();
    if (!reading.is_full) reading.entries.push_back(std::move(entry));
    reading.is_full = reading.is_full || reading.next() > std::min(reading.wanted.last, group_.entries().last);
    if (reading.is_full) return {};
  }
  if (reading.next() > run->entries.last) return {};
  return fail(ErrorCode::corrupt, fmt::format("entry {} is not in its place", reading.next().value()));
}

// Completes the read in a later task: with the entries found so far, or with `why` if there are none.
void GroupLog::answer_later(std::unique_ptr<Reading> reading, Error why) {
  log_.executor().post([is_open = is_open_, reading = std::move(reading), why = std::move(why)]() mutable {
    if (!*is_open) return;
    if (reading->entries.empty()) return reading->done(std::unexpected(std::move(why)));
    reading->done(std::move(reading->entries));
  });
}

LogStats GroupLog::stats() const {
  LogStats stats = log_.stats();
  stats.first = group_.entries().first;
  stats.last = group_.entries().last;
  stats.bytes = group_.log_bytes();
  return stats;
}

namespace {

constexpr std::uint64_t unknown_size = std::numeric_limits<std::uint64_t>::max();

std::unexpected<Error> no_space_for_snapshot() {
  return fail(ErrorCode::overloaded, "the disk has no space for a snapshot");
}

}  // namespace

struct GroupSnapshots::Save {
  SnapshotInfo info;
  std::unique_ptr<SnapshotSource> source;
  Completion<SnapshotInfo> done;
  std::vector<std::byte> piece = {};  // the piece that is being filled
  wire::RunningChecksum checksum = {};
  std::uint64_t max_bytes = 0;
};

GroupSnapshots::GroupSnapshots(SharedLog& log, GroupId group) : log_(log), id_(group), group_(log.groups().at(group)) {}

GroupSnapshots::~GroupSnapshots() { close(); }

void GroupSnapshots::close() {
  if (!*is_open_) return;
  *is_open_ = false;
  reserved_.set(0);
  save_.reset();
  rest_.reset();
}

void GroupSnapshots::save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) {
  KEEL_ASSERT(*is_open_ && save_ == nullptr, "an open store saves one snapshot at a time");
  const Index index = base.position.index;
  if (group_.snapshot_at(index) != nullptr) {
    source.reset();
    return done(snapshot_exists(index));
  }
  rest_.reset();
  save_ = std::make_unique<Save>(Save{{.base = std::move(base)}, std::move(source), std::move(done)});
  const std::uint64_t last = group_.snapshots().empty() ? 0 : group_.snapshots().back().bytes;
  const std::uint64_t expected = std::exchange(measured_, std::nullopt).value_or(last);
  // A snapshot may make its group larger for good, as the first snapshot of a child group does. Such growth must not
  // use the reserves.
  save_->max_bytes = is_temporary_ ? unknown_size : group_.live_bytes() + log_.ledger().room_to_grow();
  is_measuring_ = expected > std::min(log_.ledger().room_for(SpaceUse::snapshot), save_->max_bytes);
  reserved_.set(is_measuring_ ? 0 : expected);
  read_source();
}

void GroupSnapshots::read_source() {
  read_piece(log_.executor(), *save_->source, log_.chunk_bytes() - save_->piece.size(),
             [this, is_open = is_open_](const Result<std::vector<std::byte>>& bytes) {
               if (*is_open) took(bytes);
             });
}

void GroupSnapshots::took(const Result<std::vector<std::byte>>& bytes) {
  if (!bytes) return end_save(std::unexpected(bytes.error()));
  save_->piece.insert(save_->piece.end(), bytes->begin(), bytes->end());
  const bool is_last = bytes->empty();
  if (!is_last && save_->piece.size() < log_.chunk_bytes()) return read_source();
  if (is_last && save_->info.bytes == 0) is_measuring_ = false;  // the only piece is still here
  is_measuring_ ? measure_piece(is_last) : write_piece(is_last);
}

void GroupSnapshots::measure_piece(bool is_last) {
  save_->info.bytes += std::exchange(save_->piece, {}).size();
  if (!is_last && save_->info.bytes <= log_.ledger().room_for(SpaceUse::snapshot)) return read_source();
  measured_ = is_last ? save_->info.bytes + (save_->info.bytes / 16 * margin_) : unknown_size;
  end_save(no_space_for_snapshot());
}

// The first change of a save drops any pieces that a crash during an earlier save has left at this index.
void GroupSnapshots::write_piece(bool is_last) {
  auto& [info, source, done, piece, checksum, max_bytes] = *save_;
  const std::uint64_t rest = above(reserved_.bytes(), piece.size());
  reserved_.set(0);  // the reservation counts only against other saves
  const bool frees_much = is_last && info.bytes == 0 && piece.size() < group_.live_bytes() / 8;
  const std::uint64_t room = log_.ledger().room_for(frees_much ? SpaceUse::vote : SpaceUse::snapshot);
  reserved_.set(rest);
  if (room < piece.size() || info.bytes + piece.size() > max_bytes) {
    measured_ = unknown_size;
    if (info.bytes > 0) margin_ = std::min<std::uint64_t>(2 * margin_, 256);
    return end_save(no_space_for_snapshot());
  }

  const Index index = info.base.position.index;
  Change change{.group = id_};
  if (info.bytes == 0) change.dropped_snapshot = index;
  if (!piece.empty()) change.pieces.push_back({index, info.bytes, log_.carry(Payload::copy_of(piece))});
  checksum.add(piece);
  info.bytes += piece.size();
  info.checksum = checksum.value();
  piece.clear();
  if (is_last) change.saved_snapshots.push_back(info);
  log_.change(
      change, [this, is_last](const Result<void>& written) { is_last || !written ? end_save(written) : read_source(); },
      is_open_);
}

void GroupSnapshots::end_save(const Result<void>& result) {
  const std::unique_ptr<Save> save = std::move(save_);
  save->source.reset();
  reserved_.set(0);
  if (result) margin_ = 1;
  if (result) return save->done(save->info);
  if (!is_measuring_ && save->info.bytes > 0)
    log_.change({.group = id_, .dropped_snapshot = save->info.base.position.index}, {});
  save->done(std::unexpected(result.error()));
}

void GroupSnapshots::read(Index index, std::uint64_t offset, std::size_t max_bytes,
                          Completion<std::vector<std::byte>> done) {
  const auto answer = [&](Result<std::vector<std::byte>> result) {
    log_.executor().post([is_open = is_open_, done = std::move(done), result = std::move(result)]() mutable {
      if (*is_open) done(std::move(result));
    });
  };
  const SnapshotInfo* info = group_.snapshot_at(index);
  if (info == nullptr) return answer(no_snapshot(index));
  if (offset >= info->bytes) return answer({});
  const PlacedPiece* piece = group_.piece_with(index, offset);
  if (piece == nullptr || piece->place.chunk == Index())
    return answer(
        fail(ErrorCode::corrupt, fmt::format("the snapshot at {} is damaged at byte {}", index.value(), offset)));

  if (rest_ && rest_->snapshot == index && rest_->offset == piece->offset)
    return answer(take_from(*rest_, offset, max_bytes));

  log_.read(piece->place, [=, this, is_open = is_open_, begin = piece->offset,
                           done = std::move(done)](const Result<std::vector<Entry>>& chunk) mutable {
    if (!*is_open) return;
    if (!chunk && chunk.error().code == ErrorCode::compacted) return read(index, offset, max_bytes, std::move(done));
    if (!chunk) return done(std::unexpected(chunk.error()));
    done(take_from({index, begin, chunk->front().payload}, offset, max_bytes));
  });
}

Result<std::vector<std::byte>> GroupSnapshots::take_from(Rest rest, std::uint64_t offset, std::size_t max_bytes) {
  const ByteView piece = rest.piece.bytes();
  const std::uint64_t skipped = offset - rest.offset;
  if (skipped >= piece.size()) return fail(ErrorCode::corrupt, "a piece of a snapshot is too short");
  const ByteView wanted = piece.subspan(skipped, std::min(max_bytes, piece.size() - skipped));
  std::vector bytes(wanted.begin(), wanted.end());
  const bool is_needed = skipped + wanted.size() < piece.size() && group_.snapshot_at(rest.snapshot) != nullptr;
  rest_ = is_needed ? std::optional(std::move(rest)) : std::nullopt;
  return bytes;
}

void GroupSnapshots::drop(Index index, Completion<void> done) {
  if (group_.snapshot_at(index) == nullptr) return done(no_snapshot(index));
  rest_.reset();
  log_.change({.group = id_, .dropped_snapshot = index}, std::move(done), is_open_);
}

}  // namespace keel::shared
