#include "hosts/log/shared_log.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "hosts/log/log_cleaner.hpp"
#include "keel/raft/options.hpp"
#include "keel/wire/frame.hpp"
#include "stores/storage/wal/damaged_entry.hpp"
#include "stores/storage/wal/log_disk_space.hpp"
#include "stores/storage/wal/parity_disk.hpp"

namespace keel::shared {
namespace {

constexpr Term only_term{1};
constexpr std::uint64_t largest_batch = 1u << 20;

}  // namespace

SharedLog::SharedLog(Disk& disk, Executor& executor, const WriteAheadLogOptions& options, LogIdentity owner,
                     std::function<void(const Error&)> failed)
    : executor_(executor),
      segment_bytes_(options.segment_bytes),
      owner_(owner),
      failed_(std::move(failed)),
      disk_(std::make_unique<ParityDisk>(disk)),
      log_(*disk_, executor, options, owner),
      stretches_(segment_bytes_ / 2),
      facts_{.segment = segment_bytes_, .max_entry = RaftOptions{.seed = 0}.max_entry_bytes} {}

SharedLog::~SharedLog() = default;

template <class F>
auto SharedLog::guarded(F f) {
  return [weak = weak_from_this(), f = std::move(f)]<class... Arguments>(Arguments&&... arguments) mutable {
    const auto self = weak.lock();
    if (self != nullptr && self->is_open_) f(std::forward<Arguments>(arguments)...);
  };
}

// The last segment is checked against its parity first, because damage there could pass for a torn write. The replay
// finds damage in the other segments.
void SharedLog::open(Completion<void> done, ByteView spare_trailer) {
  if (auto checked = disk_->restore(SealedSegments::trust, spare_trailer); !checked) return done(std::move(checked));
  auto found = log_.open();
  if (!found && found.error().code == ErrorCode::corrupt) {
    if (auto corrected = log_.open_corrected()) found = std::move(corrected);
  }
  if (!found) return done(std::unexpected(std::move(found).error()));
  is_open_ = true;
  if (found->doubt.end == LogEnd::lost || found->acknowledged.index > found->last) {
    return done(fail(ErrorCode::corrupt, "the end of the log of the groups is lost"));
  }
  const IndexRange entries{found->base.position.index.next(), found->last};
  const auto restore = [this] { return disk_->restore(SealedSegments::read); };
  replay(log_, entries, segment_bytes_ / 2, small_, restore,
         guarded([this, found = std::move(*found), done = std::move(done)](Result<Replayed> replayed) mutable {
           if (!replayed) return done(std::unexpected(std::move(replayed).error()));
           start(found, std::move(*replayed), std::move(done));
         }));
}

// A single write both completes the last batch and records any doubt about the log's end, because any write destroys
// the evidence for that doubt.
void SharedLog::start(const Recovered& found, Replayed replayed, Completion<void> done) {
  groups_ = std::move(replayed.groups);
  stretches_ = std::move(replayed.stretches);
  next_ = replayed.end.next();
  small_.forget_from(next_);
  WriteBatch first;
  if (found.last == Index()) {
    first.hard_state = HardState{only_term};
    first.reset_to = base_at(std::exchange(next_, next_.next()));
  }
  if (found.last > replayed.end) first.truncate_from = next_;
  if (!replayed.lone_head.empty())
    first.entries.push_back(framed(replayed.end, head_kind, Payload::copy_of(replayed.lone_head.bytes())));
  if (found.doubt) {
    const Head head{.first = next_, .at = next_, .casts_doubt = true};
    for (int copy = 0; copy < 2; ++copy)
      first.entries.push_back(framed(std::exchange(next_, next_.next()), head_kind, encode(head, {})));
  }
  for (auto& [id, group] : groups_) {
    if (found.doubt) group.cast_doubt();
    live_bytes_ += group.live_bytes();
    cleaning_.find_large_chunks(id, group);
  }
  // A torn write ends its segment early. Trailers and large chunks leave gaps too, but copies would have those again.
  const std::uint64_t usual = stretches_.bytes() + (stretches_.bytes() / 8) + cleaning_.large_bytes() + segment_bytes_;
  stretches_.add_gaps(above(log_.stats().bytes, usual));
  update_floors();
  update_ledger();
  if (first.empty()) return done({});
  log_.write(std::move(first), guarded(std::move(done)));
}

std::vector<std::string> SharedLog::take_restored() {
  std::vector<std::string> lines;
  for (const auto& [file, offset, bytes] : disk_->take_restored())
    lines.push_back(fmt::format("{} at byte {}: {} damaged bytes were restored from parity", file, offset, bytes));
  return lines;
}

LogMark SharedLog::mark(std::uint64_t log_id, Incarnation directory) const {
  const ByteView trailer = disk_->last_trailer();
  return {log_id, durable_until_, disk_->last_segment(), directory, {trailer.begin(), trailer.end()}};
}

void SharedLog::close() {
  if (!std::exchange(is_open_, false)) return;
  small_.close();
  log_.close();
  cleaner_.reset();
}

// The write-ahead log requires members in each base, so the base gets a placeholder configuration.
LogBase SharedLog::base_at(Index index) const {
  const auto genesis = std::make_shared<const Genesis>(make_genesis("groups", {{.id = owner_.node}}));
  return {{only_term, index}, {}, genesis, {genesis, &genesis->configuration}};
}

Entry SharedLog::framed(Index index, EntryKind kind, Payload bytes) const {
  Entry entry{index, only_term, kind, std::move(bytes)};
  wire::frame(entry, owner_.cluster, owner_.group);
  return entry;
}

void SharedLog::begin_group(GroupId group, std::vector<std::byte> label, Completion<void> done) {
  change({.group = group, .erases = true, .is_summary = true, .label = std::move(label)}, std::move(done));
}

void SharedLog::relabel(GroupId group, std::vector<std::byte> label, Completion<void> done) {
  change({.group = group, .label = std::move(label)}, std::move(done));
}

SharedLog::Batch& SharedLog::open_batch() {
  if (!waiting_.empty() && waiting_.back().head.at == Index()) return waiting_.back();
  Batch& batch = waiting_.emplace_back(Batch{.head = {.first = next_, .at = {}}});
  batch.chunks.reserve(last_chunks_ + 2);
  batch.waiters.reserve(last_waiters_);
  batch.changes.reserve(last_changes_);
  return batch;
}

void SharedLog::seal() {
  waiting_.back().head.at = next_;
  next_ += 2;
}

Place SharedLog::carry(Payload bytes) {
  Batch& batch = open_batch();
  const Place place{next_, static_cast<std::uint32_t>(bytes.size())};
  Entry& chunk = batch.chunks.emplace_back(next_, only_term, chunk_kind, std::move(bytes));
  wire::frame(chunk, owner_.cluster, owner_.group);
  const std::size_t size = chunk.payload.frame().size();
  ++next_;
  batch.bytes += size;
  waiting_bytes_ += size;
  return place;
}

void SharedLog::carry(std::span<const Entry> entries, Change& change) {
  while (!entries.empty()) {
    std::size_t count = 0;
    std::size_t size = 0;
    for (; count < entries.size() && (count == 0 || size + entries[count].payload.frame().size() <= chunk_bytes());
         ++count)
      size += entries[count].payload.frame().size();
    change.runs.push_back(
        {{entries.front().index, entries[count - 1].index}, carry(join_frames(entries.first(count), size))});
    entries = entries.subspan(count);
  }
}

void SharedLog::rewrite_run(GroupId group, Index first, Index chunk, ByteView bytes) {
  const StoredGroup& stored = groups_.at(group);
  const PlacedRun* const run = stored.run_with(std::max(first, stored.entries().first));
  if (run == nullptr || run->place.chunk != chunk) return;
  std::vector<Entry> entries = intact_frames(bytes);
  std::erase_if(entries,
                [&](const Entry& each) { return each.index < run->entries.first || each.index > run->entries.last; });
  Change again{.group = group};
  if (run->entries.first + entries.size() <= run->entries.last) again.runs.push_back({run->entries, {}});
  for (std::span<const Entry> left(entries); !left.empty();) {
    std::size_t count = 1;
    while (count < left.size() && left[count].index == left[count - 1].index.next())
      ++count;
    carry(left.first(count), again);
    left = left.subspan(count);
  }
  change(again, {});
}

void SharedLog::change(const Change& change, Completion<void> done, std::shared_ptr<const bool> is_wanted) {
  KEEL_ASSERT(change.is_summary || groups_.contains(change.group), "a group begins with its label");
  StoredGroup& group = groups_[change.group];
  Batch& batch = open_batch();
  const std::size_t before = batch.changes.size();
  encode(change, batch.changes);
  const std::uint64_t was_live = group.live_bytes();
  group.apply(change, batch.head.first, batch.changes.size() - before);
  live_bytes_ = live_bytes_ - was_live + group.live_bytes();
  cleaning_.note_freed(was_live - std::min(was_live, group.live_bytes()));
  cleaning_.follow_large_chunks(change, group);
  if (!change.runs.empty() || !change.pieces.empty()) update_ledger();
  batch.has_promise = batch.has_promise || change.hard_state || change.notes || change.label;
  seal_if_full(batch);
  end_change(std::move(done), std::move(is_wanted));
}

void SharedLog::append(GroupId id, StoredGroup& group, PackedRun&& run) {
  const Append append{id, run.term, {run.entries, carry(std::move(run.frames))}};
  Batch& batch = waiting_.back();
  encode(append, batch.changes);
  const std::uint64_t before = group.log_bytes();
  group.apply(append);
  live_bytes_ += group.log_bytes() - before;
  if (is_large_chunk(append.run.place.bytes, segment_bytes_)) cleaning_.find_large_chunks(id, group);
  seal_if_full(batch);
}

void SharedLog::end_appends(Completion<void>&& done, std::shared_ptr<const bool> is_wanted) {
  update_ledger();
  end_change(std::move(done), std::move(is_wanted));
}

void SharedLog::seal_if_full(const Batch& batch) {
  // Small batches of the cleaner leave less of each segment empty.
  const std::uint64_t enough = std::min(largest_batch, segment_bytes_ / (cleaner_ == nullptr ? 8 : 32));
  if (batch.bytes + 2 * batch.changes.size() >= enough) seal();
}

void SharedLog::end_change(Completion<void>&& done, std::shared_ptr<const bool>&& is_wanted) {
  if (done) waiting_.back().waiters.emplace_back(std::move(done), std::move(is_wanted));
  write_soon();
}

void SharedLog::when_durable(Completion<void> done) {
  open_batch().waiters.push_back({std::move(done), nullptr});
  write_soon();
}

// The write is posted, so that all groups that are ready now can add their changes first.
void SharedLog::write_soon() {
  if (is_writing_ || waiting_.empty() || std::exchange(is_posted_, true)) return;
  executor_.post(guarded([this] {
    is_posted_ = false;
    failure_ ? fail_all(*failure_) : write_next();
  }));
}

void SharedLog::write_next() {
  if (waiting_.front().head.at == Index()) seal();
  Batch batch = std::move(waiting_.front());
  waiting_.pop_front();
  waiting_bytes_ -= batch.bytes;
  is_writing_ = true;
  writing_ = std::move(batch.waiters);
  last_waiters_ = writing_.size();
  last_chunks_ = batch.chunks.size();
  last_changes_ = batch.changes.size();

  const Index at = batch.head.at;
  writing_until_ = at;
  WriteBatch first;
  WriteBatch second;
  first.entries = std::move(batch.chunks);
  const Entry& head = first.entries.emplace_back(framed(at, head_kind, encode(batch.head, batch.changes)));
  stretches_.add_batch(at.next(), batch.bytes + 2 * head.payload.frame().size());
  (batch.has_promise ? second : first)
      .entries.push_back(framed(at.next(), head_kind, encode(batch.head, batch.changes)));
  // `second` waits for `first`, because a busy write-ahead log would put both into one record. From now on, reads find
  // the batch's chunks in `log_`.
  log_.write(std::move(first), guarded([this, second = std::move(second)](const Result<void>& result) mutable {
               if (!result || second.empty()) return written(result);
               log_.write(std::move(second), guarded([this](const Result<void>& confirmed) { written(confirmed); }));
             }));
  left_in_log_.reset();
}

void SharedLog::complete(std::vector<Waiter> waiters, const Result<void>& result) const {
  for (const Waiter& waiter : waiters)
    __builtin_prefetch(waiter.is_wanted.get());
  for (Waiter& waiter : waiters) {
    if (is_open_ && (waiter.is_wanted == nullptr || *waiter.is_wanted)) waiter.done(result);
  }
}

void SharedLog::written(const Result<void>& result) {
  is_writing_ = false;
  if (!result) return fail_all(result.error());
  durable_until_ = writing_until_;
  complete(std::exchange(writing_, {}), result);
  if (!is_open_) return;
  write_soon();
  update_space();
}

// The batches stay, so that reads still find their chunks.
void SharedLog::fail_all(const Error& why) {
  const bool is_first = !failure_;
  if (is_first) failure_ = why;
  std::vector<Waiter> waiters = std::exchange(writing_, {});
  for (Batch& batch : waiting_)
    std::ranges::move(std::exchange(batch.waiters, {}), std::back_inserter(waiters));
  complete(std::move(waiters), std::unexpected(why));
  if (is_first && is_open_ && failed_) failed_(why);
}

// Completes a read that begins with this chunk. Damage may have hit the last copy of an entry, so parity is tried
// first.
void SharedLog::restore_if_damaged(Index chunk, Result<std::vector<Entry>> found, Completion<std::vector<Entry>> done) {
  auto file = !found && found.error().code == ErrorCode::corrupt ? DamagedEntry::file_of(log_, chunk) : nullptr;
  if (file == nullptr) return done(std::move(found));
  disk_->restore_for_reads(std::move(file), guarded([this, chunk, done = std::move(done)]() mutable {
                             log_.read({chunk, chunk}, 1, guarded(std::move(done)));
                           }));
}

void SharedLog::read(IndexRange chunks, std::size_t max_bytes, Completion<std::vector<Entry>> done) {
  if (is_in_log(chunks.first)) {
    ++reads_waiting_;
    return log_.read(chunks, max_bytes,
                     guarded([this, chunks, done = std::move(done)](Result<std::vector<Entry>> found) mutable {
                       --reads_waiting_;
                       restore_if_damaged(chunks.first, std::move(found), std::move(done));
                     }));
  }
  const auto batch =
      std::ranges::upper_bound(waiting_, chunks.first, {}, [](const Batch& each) { return each.head.first; });
  Entry chunk = std::prev(batch)->chunks.at(chunks.first - std::prev(batch)->head.first);
  executor_.post(guarded([chunk = std::move(chunk), done = std::move(done)]() mutable { done(std::vector{chunk}); }));
}

void SharedLog::read(const Place& place, Completion<std::vector<Entry>> done) {
  if (place.bytes > SmallChunkCache::max_chunk_bytes || !is_in_log(place.chunk))
    return read({place.chunk, place.chunk}, place.bytes, std::move(done));
  small_.read(place.chunk, guarded([this, place, done = std::move(done)](Result<std::vector<Entry>> found) mutable {
                restore_if_damaged(place.chunk, std::move(found), std::move(done));
              }));
}

void SharedLog::read_damaged(Index chunk, Completion<std::vector<Entry>> done) {
  DamagedEntry::read(log_, chunk, guarded(std::move(done)));
}

LogStats SharedLog::stats() const {
  LogStats stats = log_.stats();
  stats.left = stats.free_bytes = ledger_.to_reported(above(left_in(stats), waiting_bytes_));
  return stats;
}

// Only the log's `free_bytes`, which is half of its space, leaves out the write in progress. A log that has failed
// claims to have space, so that a write comes and gets the error.
std::uint64_t SharedLog::left_in(const LogStats& log) const {
  const bool has_failed = log.free_bytes == ~std::uint64_t{0};
  return has_failed ? log.free_bytes : std::min(log.left, (2 * log.free_bytes) + (segment_bytes_ / 2));
}

void SharedLog::update_floors() {
  facts_.live = live_bytes_;
  facts_.large_chunks = cleaning_.large_bytes();
  facts_.largest_chunk = cleaning_.largest_chunk();
  facts_.unapplied = above(live_bytes_, live_at_needs_);
  ledger_.set_floors(facts_);
}

// This runs for each change. So the write-ahead log is asked once per batch, and the floors ignore small growth.
void SharedLog::update_ledger() {
  if (!left_in_log_) left_in_log_ = left_in(log_.stats());
  if (live_bytes_ < facts_.live || live_bytes_ > facts_.live + (segment_bytes_ / 64)) update_floors();
  ledger_.set_free_bytes(bytes_left());
}

SpaceLedger& SharedLog::ledger() {
  left_in_log_.reset();
  update_ledger();
  return ledger_;
}

void SharedLog::set_needs_of_ranges(std::uint64_t unflushed, std::uint64_t for_moves) {
  // A flush has turned the missing bytes into files. They count until the next call, when the log has seen those.
  if (unflushed < last_unflushed_) look_at_disk();
  facts_.unflushed = std::max(unflushed, std::exchange(last_unflushed_, unflushed));
  facts_.for_moves = for_moves;
  live_at_needs_ = live_bytes_;
  update_floors();
}

void SharedLog::look_at_disk() { LogDiskSpace::refresh(log_); }

void SharedLog::update_space() {
  const SpaceLedger& space = ledger();
  const std::optional<Index> until = stretches_.oldest_end();
  if (cleaner_ != nullptr || failure_ || !until) return;
  // A flush may take its space while the cleaner copies, or may have taken it since the last look at the disk. It cannot
  // take the two segments that the log has allocated.
  const std::uint64_t left = bytes_left() - std::min(facts_.unflushed, above(bytes_left(), 2 * segment_bytes_));
  if (!cleaning_.wants_cleaning(left, space.pressure(), {stretches_.bytes(), live_bytes_, *until, next_})) return;
  cleaner_ = std::make_shared<LogCleaner>(
      *this, *until, [this, until = *until](const Result<void>& result) { cleaned(until, result); });
  cleaning_.allows_copying(left, cleaner_->plan()) ? cleaner_->start() : cleaner_.reset();
}

void SharedLog::cleaned(Index until, const Result<void>& result) {
  cleaner_.reset();
  if (!result) return fail_all(result.error());
  stretches_.drop_oldest();
  WriteBatch compaction;
  compaction.compact_to = base_at(until);
  log_.write(std::move(compaction),
             guarded([this](const Result<void>& done) { done ? update_space() : fail_all(done.error()); }));
}

}  // namespace keel::shared
