#include "keel/storage/write_ahead_log.hpp"

#include <algorithm>
#include <limits>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "stores/storage/disk/bad_sectors.hpp"
#include "stores/storage/fields.hpp"
#include "stores/storage/log_base.hpp"
#include "stores/storage/peer_files.hpp"
#include "stores/storage/wal/log_disk_space.hpp"
#include "stores/storage/wal/wal_correct.hpp"
#include "stores/storage/wal/wal_damaged.hpp"
#include "stores/storage/wal/wal_log.hpp"

namespace keel {
namespace {

constexpr std::uint64_t min_segment_bytes = 4u << 10;
constexpr std::uint64_t max_segment_bytes = 1u << 30;
constexpr std::uint64_t page = 4096;
constexpr std::size_t max_group_bytes = 1u << 20;
// After this time without a write, the vote file records the log's end.
constexpr Duration idle_time = std::chrono::milliseconds(200);
// Frames of this size or more are written in place, smaller ones are copied first.
constexpr std::size_t gathered_from = 4096;

std::uint64_t rounded_up(std::uint64_t size) { return (size + page - 1) / page * page; }

// Counts the sectors that the frames, written from `at` on, fill with zeros only, up to the offset `end`.
std::uint32_t count_zero_sectors(const std::vector<Entry>& entries, std::uint64_t at, std::uint64_t end) {
  std::uint32_t count = 0;
  bool only_zeros = at % sector_bytes == 0;  // for the current sector; a record's head never ends in a sector of zeros
  for (const Entry& entry : entries) {
    for (ByteView rest = entry.payload.frame(); !rest.empty();) {
      const std::size_t step = std::min<std::size_t>(rest.size(), sector_bytes - at % sector_bytes);
      only_zeros = only_zeros && is_zero(rest.first(step));
      rest = rest.subspan(step);
      at += step;
      if (at % sector_bytes == 0 && std::exchange(only_zeros, true) && at <= end) ++count;
    }
  }
  return at % sector_bytes != 0 && only_zeros && at <= end ? count + 1 : count;
}

Result<void> protect_segments(ParityDisk& disk, const RecoveredLog& log) {
  for (const Segment& segment : log.segments) {
    const bool is_open = &segment == &log.segments.back() && !segment.torn_tail;
    KEEL_TRY(disk.protect(segment, is_open));
  }
  return log.next ? disk.protect(*log.next, true) : Result<void>();
}

}  // namespace

// Wraps a callback so that it does nothing once the log is closed or destroyed.
template <class F>
auto WriteAheadLog::Log::guarded(F f) {
  return [self = weak_from_this(), f = std::move(f)](auto&&... result) mutable {
    const auto log = self.lock();
    if (log != nullptr && !log->closed_) f(*log, std::forward<decltype(result)>(result)...);
  };
}

void WriteAheadLog::Log::post(std::move_only_function<void()> task) {
  executor_.post(guarded([task = std::move(task)](Log&) mutable { task(); }));
}

Result<void> WriteAheadLog::Log::check_options() const {
  const auto bad = [](std::string_view name, std::uint64_t value, const std::string& allowed) {
    return fail(ErrorCode::invalid, fmt::format("{} is {}; allowed is {}", name, value, allowed));
  };
  if (options_.segment_bytes < min_segment_bytes || options_.segment_bytes > max_segment_bytes ||
      options_.segment_bytes % page != 0) {
    return bad("segment_bytes", options_.segment_bytes, "4096 to 1073741824, a multiple of 4096");
  }
  if (options_.first_segment_bytes < min_segment_bytes || options_.first_segment_bytes % page != 0)
    return bad("first_segment_bytes", options_.first_segment_bytes, "4096 and above, a multiple of 4096");
  if (options_.max_log_bytes / 3 < options_.segment_bytes) {
    return bad("max_log_bytes", options_.max_log_bytes,
               fmt::format("{} and above, which is three times segment_bytes", 3 * options_.segment_bytes));
  }
  return {};
}

Result<Recovered> WriteAheadLog::Log::open() {
  KEEL_TRY(check_options());
  KEEL_TRY(disk_.lock());
  return start_with(recover_log(disk_, identity_));
}

Result<Recovered> WriteAheadLog::Log::open_corrected() {
  KEEL_ASSIGN(const auto corrected, correct_flipped_bits(disk_));
  if (corrected == 0)
    return keel::fail(ErrorCode::corrupt, "the damage is not a single bit of a head or a configuration");
  return start_with(recover_log(disk_, identity_));
}

Result<Recovered> WriteAheadLog::Log::open_damaged() { return start_with(recover_damaged_log(disk_, identity_)); }

Result<Recovered> WriteAheadLog::Log::start_with(Result<RecoveredLog> found) {
  if (!found) return std::unexpected(std::move(found.error()));
  KEEL_TRY(parity_ == nullptr ? Result<void>() : protect_segments(*parity_, *found));

  state_ = std::move(found->state);
  segments_ = std::move(found->segments);
  vote_file_ = std::move(found->vote_file);
  vote_ = found->vote;
  vote_slot_ = found->vote_slot;
  notes_file_ = std::move(found->notes_file);
  notes_ = std::move(found->notes);
  damaged_ = std::move(found->damaged);
  set_aside_ = std::move(found->set_aside);
  last_sequence_ = found->last_sequence;
  first_ = state_.base().position.index.next();
  last_ = state_.last();
  if (!segments_.empty()) {
    last_sequence_ = segments_.back().sequence();
    first_needed_ = segments_.front().sequence();
  }
  std::uint64_t live = 0;
  for (const Segment& segment : segments_) {
    live += segment.header.size;
  }
  // All segments but the last count as full, even if a footer is damaged.
  sealed_bytes_ = segments_.empty() || segments_.back().sealed ? live : live - segments_.back().header.size;
  pool_ = std::make_shared<SegmentPool>(disk_, executor_, options_, identity_,
                                        guarded([](Log& log, const Result<void>& made) {
                                          if (!made) return log.fail_log(made.error());
                                          log.pump();
                                        }));
  pool_->allow_prints(may_use_prints());
  pool_->adopt(std::move(found->next), std::move(found->spares), std::move(found->orphan_files), live,
               segments_.empty() ? 0 : segments_.back().header.size);
  set_aside(found->replaced);
  // Nothing is created next to a damaged log before it is replaced: the node may decide not to start.
  if (damaged_.empty()) pool_->prepare(next_sequence(), pool_->next_size(), false);
  found->report.forget = forgotten_peers(disk_);
  return std::move(found->report);
}

// Closing an idle log records its end in the vote file. Does not wait for that write: the disk may hang.
void WriteAheadLog::Log::close() {
  if (closed_) return;
  if (pool_ != nullptr && !busy_ && queue_.empty() && !failure_ && !is_end_recorded()) record_end();
  abandon();
}

void WriteAheadLog::Log::abandon() {
  if (std::exchange(closed_, true)) return;
  executor_.cancel(idle_timer_);
  if (pool_ != nullptr) pool_->close();
}

void WriteAheadLog::Log::write(WriteBatch batch, Completion<void> done) {
  KEEL_ASSERT(pool_ != nullptr && !closed_, "only an open log is written to");
  KEEL_ASSERT(!batch.notes || batch.notes->size() <= max_notes_bytes, "notes have at most max_notes_bytes");
  if (failure_) {
    return post([done = std::move(done), error = *failure_]() mutable { done(std::unexpected(std::move(error))); });
  }
  WriteGroup& group = group_for(batch);
  note(batch, group.number);
  const std::size_t before = group.bytes;
  group.add(std::move(batch), std::move(done));
  queued_bytes_ += group.bytes - before;
  pump();
}

WriteGroup& WriteAheadLog::Log::group_for(const WriteBatch& batch) {
  std::size_t bytes = 0;
  for (const Entry& entry : batch.entries) {
    bytes += entry.payload.frame().size();
  }
  // A group of several batches must fit into a segment with space to spare.
  const std::size_t bound = std::min<std::size_t>(max_group_bytes, SegmentPool::usable(options_.segment_bytes) / 2);
  if (queue_.empty() || queue_.back().bytes + bytes > bound || queue_.back().batch.notes) {
    queue_.emplace_back(next_group_++);
  }
  return queue_.back();
}

// Updates what reads see from now on.
void WriteAheadLog::Log::note(const WriteBatch& batch, std::uint64_t group) {
  if (batch.reset_to) {
    tail_.clear();
    last_ = batch.reset_to->position.index;
    first_ = last_.next();
    ++rewrites_;
  }
  if (batch.truncate_from && *batch.truncate_from <= last_) {
    KEEL_ASSERT(*batch.truncate_from >= first_, "entries that a snapshot covers are never truncated");
    while (!tail_.empty() && tail_.back().entry.index >= *batch.truncate_from) {
      tail_.pop_back();
    }
    last_ = batch.truncate_from->previous();
    ++rewrites_;
  }
  for (const Entry& entry : batch.entries) {
    KEEL_ASSERT(entry.index == last_.next(), "appended entries directly follow the last one");
    tail_.push_back({entry, group});
    ++last_;
  }
  if (batch.compact_to) {
    const Index base = batch.compact_to->position.index;
    KEEL_ASSERT(base <= last_, "only existing entries are compacted");
    first_ = std::max(first_, base.next());
  }
}

// Starts the next write, if none is running.
void WriteAheadLog::Log::pump() {
  if (busy_ || failure_) return;
  if (replacement_) return write_replacement();
  if (queue_.empty()) return;
  const WriteGroup& group = queue_.front();
  if (!group.has_record()) {
    take_next();
    return resume();
  }
  const Segment* const segment = active();
  if (segment == nullptr || segment->sealed || segment->torn_tail) return rotate(group);
  // Release 0.6 cannot read the provisional log of a restored cluster, so no segment with a part of it may stay.
  const auto& before = state_.base().configuration;
  if (group.batch.reset_to && before && before->pending_start && segment->records_end != segment_prefix)
    return rotate(group);
  plan(group, segment);
  const std::uint64_t needed = size_with_record(*segment);
  // A segment that was enlarged for one record takes no other in its last page, which would keep it from being dropped.
  const bool is_enlarged = segment->header.size > options_.segment_bytes && segment->records_end != segment_prefix;
  if (needed + (is_enlarged ? page : 0) > segment->header.size) return rotate(group);
  if (segment->records_end != segment_prefix && segment->records_end + head_.size() > segment->capacity())
    return rotate(group);
  write_record();
}

// Sets head_ to the group's record in `segment`, or in a new segment if null.
void WriteAheadLog::Log::plan(const WriteGroup& group, const Segment* segment) {
  const WriteBatch& batch = group.batch;
  KEEL_ASSERT(damaged_.empty() || batch.reset_to, "a damaged log is replaced before anything else is written");
  const bool is_first = segment == nullptr || segment->records_end == segment_prefix;
  head_.clear();
  head_.hard_state = batch.hard_state;
  if (is_first && !head_.hard_state) head_.hard_state = state_.hard_state();  // older segments may be dropped
  head_.truncate_from = batch.truncate_from;
  const std::uint64_t sequence = segment == nullptr ? next_sequence() : segment->sequence();
  Index end = state_.last();
  if (batch.reset_to) {
    end = batch.reset_to->position.index;
    head_.base = StoredBase{*batch.reset_to, sequence};
    head_.resets = true;
  }
  if (batch.truncate_from) end = std::min(end, batch.truncate_from->previous());
  head_.first = end.next();
  plan_entries(batch.entries);
  const Index base = head_.resets ? batch.reset_to->position.index : state_.base().position.index;
  if (batch.compact_to && batch.compact_to->position.index > base) {
    const Index first = batch.compact_to->position.index.next();
    const bool is_new = batch.reset_to || first >= head_.first;
    head_.base = StoredBase{*batch.compact_to, is_new ? sequence : state_.point_before(first).segment};
  }
  measure(head_);
}

void WriteAheadLog::Log::plan_entries(const std::vector<Entry>& entries) {
  for (const Entry& entry : entries) {
    add_term(head_.terms, entry.index, entry.term);
    head_.frames.push_back({static_cast<std::uint32_t>(entry.payload.frame().size()), is_configuration(entry.kind)});
  }
}

std::uint64_t WriteAheadLog::Log::end_of_trailer(std::uint64_t records_end) const {
  return parity_ == nullptr ? records_end : trailer_offset(records_end) + trailer_bytes;
}

// The size that the segment must have for the record that `plan` has prepared.
std::uint64_t WriteAheadLog::Log::size_with_record(const Segment& segment) const {
  return end_of_trailer(segment.records_end + head_.size()) + segment.footer_bytes_with(head_);
}

// Switches to the next segment, once it is ready and the current one has its footer.
void WriteAheadLog::Log::rotate(const WriteGroup& group) {
  plan(group, nullptr);
  const std::uint64_t needed = size_with_record(Segment());
  const std::uint64_t size = std::max(pool_->next_size(), rounded_up(needed));
  if (!pool_->has_ready(size)) return pool_->prepare(next_sequence(), size, true);
  if (active() != nullptr && !active()->sealed) return seal();
  segments_.push_back(pool_->take());
  Segment& begun = segments_.back();
  last_sequence_ = begun.sequence();
  if (segments_.size() > 1) begun.chain_before = begun.chain_after = segments_[segments_.size() - 2].chain_after;
  pool_->prepare(next_sequence(), pool_->next_size(), false);
  pump();
}

// A write that begins inside a block makes the disk read that block, which may have gone bad in a recycled file. So the
// footer begins with zeros if nothing in its first block is needed. Otherwise that block was written or read lately.
void WriteAheadLog::Log::seal() {
  const Segment& segment = *active();
  std::vector<std::byte> bytes = encode(state_.footer_of(segment));
  std::uint64_t offset = segment.header.size - bytes.size();
  KEEL_ASSERT(offset >= segment.records_end, "each segment keeps space for its footer");
  const std::uint64_t block = offset / bad_sector_bytes * bad_sector_bytes;
  if (block >= end_of_trailer(segment.records_end) && segment.prints == nullptr && !segment.torn_tail)
    bytes.insert(bytes.begin(), std::exchange(offset, block) - block, std::byte());
  const Payload footer = Payload::copy_of(bytes);
  busy_ = true;
  disk_.write_sync(*active()->file, offset, {{footer.bytes(), footer}}, guarded([](Log& log, Result<void> written) {
    log.busy_ = false;
    if (!written) return log.fail_log(written.error());
    ++log.syncs_;
    log.active()->sealed = true;
    log.active()->prints.reset();
    log.sealed_bytes_ += log.active()->header.size;
    log.pump();
  }));
}

void WriteAheadLog::Log::take_next() {
  busy_ = true;
  in_flight_.emplace(std::move(queue_.front()));
  queue_.pop_front();
}

// Writes the record that `plan` has prepared.
void WriteAheadLog::Log::write_record() {
  take_next();
  Segment& segment = *active();
  const std::uint64_t offset = segment.records_end;
  head_.salt = segment.header.salt;
  head_.chain = segment.chain_after;
  head_.synced = static_cast<std::uint32_t>(offset);
  encode_head(segment);
  std::vector<DiskBuffer> buffers = buffers_of(in_flight_->batch.entries, segment);

  KEEL_ASSERT(state_.apply(head_, segment, offset), "a new record continues the log");
  for (const Entry& entry : in_flight_->batch.entries) {
    if (is_configuration(entry.kind)) state_.keep_configuration(entry);
  }
  if (head_.base) first_needed_ = head_.base->first_segment;
  segment.chain_after = head_.checksum;
  segment.records_end += head_.size();
  bytes_written_ += head_.size();
  pool_->count_record(head_.size());
  queued_bytes_ -= in_flight_->bytes;
  last_begin_ = executor_.now();
  disk_.write_sync(*segment.file, offset, std::move(buffers),
                   guarded([](Log& log, Result<void> written) { log.on_written(std::move(written)); }));
}

// Counts the sectors that will look as if never written, and sets head_bytes_. A sector on the border of two frames has
// a new checksum in it, so it cannot keep its print.
void WriteAheadLog::Log::encode_head(const Segment& segment) {
  const std::vector<Entry>& entries = in_flight_->batch.entries;
  const SectorPrints* const prints = segment.prints.get();
  const std::uint64_t zeros_end = prints == nullptr ? segment.header.size : rounded_up(segment.records_end);
  std::uint64_t at = segment.records_end + head_.head_size;
  head_.zero_sectors = count_zero_sectors(entries, at, zeros_end);
  head_bytes_.clear();
  encode(head_, head_bytes_);
  if (prints == nullptr) return;
  std::uint32_t unchanged = prints->count_unchanged(head_bytes_, segment.records_end, zeros_end);
  for (const Entry& entry : entries) {
    unchanged += prints->count_unchanged(entry.payload.frame(), at, zeros_end);
    at += entry.payload.frame().size();
  }
  if (unchanged == 0) return;
  head_.zero_sectors += unchanged;
  head_bytes_.clear();
  encode(head_, head_bytes_);
}

// The head, the frames, and padding. Small frames are copied into one block with the head.
std::vector<DiskBuffer> WriteAheadLog::Log::buffers_of(const std::vector<Entry>& entries, const Segment& segment) {
  const auto is_small = [](const Entry& entry) { return entry.payload.frame().size() < gathered_from; };
  const std::uint64_t end = segment.records_end + head_.head_size + head_.frames_size;
  const std::size_t padding = (segment.prints == nullptr ? aligned(end) : rounded_up(end)) - end;
  std::size_t size = head_bytes_.size() + padding;
  for (const Entry& entry : entries) {
    if (is_small(entry)) size += entry.payload.frame().size();
  }
  Payload slab = Payload::with_size(size);
  std::vector<DiskBuffer> buffers;
  std::byte* const begin = slab.mutable_bytes().data();
  std::byte* from = begin;
  std::byte* at = std::copy_n(head_bytes_.data(), head_bytes_.size(), begin);
  const auto end_piece = [&] {
    if (at != from) buffers.push_back({{from, at}, slab});
    from = at;
  };
  for (const Entry& entry : entries) {
    if (is_small(entry)) {
      const ByteView frame = entry.payload.frame();
      at = std::copy_n(frame.data(), frame.size(), at);
    } else {
      end_piece();
      buffers.push_back({entry.payload.frame(), entry.payload});
    }
  }
  at = std::fill_n(at, padding, std::byte{});
  end_piece();
  return buffers;
}

void WriteAheadLog::Log::on_written(Result<void> result) {
  if (failure_) return;  // a segment could not be created meanwhile, and all writes were already failed
  if (!result) return fail_log(result.error());
  ++syncs_;
  sync_times_.add(executor_.now() - last_begin_);
  resume();
}

// Continues with the group's vote and notes, once its record is durable.
void WriteAheadLog::Log::resume() {
  // The vote file is written only after the record is durable, because it also records that the log is durable up to
  // here.
  const WriteBatch& batch = in_flight_->batch;
  const HardState state = batch.hard_state.value_or(vote_.hard_state);
  // A reset also updates the vote file: if this record were damaged, no entry would show how far the log had reached.
  if (state != vote_.hard_state || (batch.reset_to && !is_end_recorded())) return write_vote(state, &Log::resume);
  if (in_flight_->batch.notes) return write_notes(0);
  finish();
}

void WriteAheadLog::Log::write_vote(const HardState& state, Step then) {
  vote_slot_ = 1 - vote_slot_;
  ++vote_.counter;
  vote_.hard_state = state;
  vote_.segment = active()->sequence();
  vote_.offset = active()->records_end;
  vote_.last = {state_.term_at(state_.last()), state_.last()};
  const Payload slot = Payload::copy_of(encode(vote_));
  disk_.write_sync(*vote_file_, vote_slot_ * vote_slot_distance, {{slot.bytes(), slot}},
                   guarded([then](Log& log, Result<void> written) {
                     if (log.failure_) return;
                     if (!written) return log.fail_log(written.error());
                     ++log.syncs_;
                     (log.*then)();
                   }));
}

// Writes one copy after the other, so that a torn write leaves the other copy intact.
void WriteAheadLog::Log::write_notes(std::size_t copy) {
  if (copy == 0) {
    ++notes_.counter;
    notes_.notes = *in_flight_->batch.notes;
  }
  const Payload bytes = Payload::copy_of(encode(notes_));
  disk_.write_sync(*notes_file_, copy * notes_copy_distance, {{bytes.bytes(), bytes}},
                   guarded([copy](Log& log, Result<void> written) {
                     if (log.failure_) return;
                     if (!written) return log.fail_log(written.error());
                     ++log.syncs_;
                     copy == 0 ? log.write_notes(1) : log.finish();
                   }));
}

void WriteAheadLog::Log::finish() {
  WriteGroup ended = std::move(*in_flight_);
  in_flight_.reset();
  while (!tail_.empty() && tail_.front().group <= ended.number) {
    tail_.pop_front();
  }
  drop_segments();
  if (ended.batch.reset_to && !damaged_.empty()) {
    pool_->discard(std::exchange(set_aside_, {}));
    set_aside(std::exchange(damaged_, {}));
  }
  if (ended.batch.compact_to) pool_->discard(std::exchange(set_aside_, {}));
  last_end_ = executor_.now();
  write_next();  // keeps the disk busy while the completions run
  for (auto& done : ended.dones) {
    if (closed_) return;
    done({});
  }
}

void WriteAheadLog::Log::write_next() {
  busy_ = false;
  pump();
  if (!busy_ && idle_timer_ == TimerId()) start_idle_timer();
}

bool WriteAheadLog::Log::is_end_recorded() const {
  if (segments_.empty() || segments_.back().sealed || segments_.back().records_end == segment_prefix) return true;
  return vote_.segment == segments_.back().sequence() && vote_.offset == segments_.back().records_end;
}

// One timer for a whole series of writes, not one per write.
void WriteAheadLog::Log::start_idle_timer() {
  if (failure_ || is_end_recorded()) return;
  idle_timer_ = executor_.at(last_end_ + idle_time, guarded([](Log& log) {
                               log.idle_timer_ = TimerId();
                               if (log.busy_ || log.failure_) return;  // `write_next` will start the timer again
                               if (log.executor_.now() < log.last_end_ + idle_time) return log.start_idle_timer();
                               if (!log.is_end_recorded()) log.record_end();
                             }));
}

void WriteAheadLog::Log::record_end() {
  busy_ = true;
  write_vote(vote_.hard_state, &Log::write_next);
}

// The base's format level is committed. A ParityDisk writes bytes of its own after the records.
bool WriteAheadLog::Log::may_use_prints() const {
  const auto& configuration = state_.base().configuration;
  return parity_ == nullptr && configuration != nullptr && configuration->format_level >= format_with_sector_prints;
}

void WriteAheadLog::Log::drop_segments() {
  while (segments_.size() > 1 && segments_.front().sequence() < first_needed_) {
    Segment gone = std::move(segments_.front());
    sealed_bytes_ -= gone.header.size;
    segments_.pop_front();
    pool_->allow_prints(may_use_prints());
    pool_->recycle(std::move(gone));
  }
}

// The log continues without the damaged segments. They are kept until the log is next compacted: if no other node has
// their entries, a recovery takes them from there. If a segment cannot be renamed, the next `open` tries again.
void WriteAheadLog::Log::set_aside(const std::vector<std::shared_ptr<File>>& segments) {
  for (const std::shared_ptr<File>& file : segments) {
    set_aside_.push_back(set_aside_name(file->name()));
    disk_.rename(*file, set_aside_.back(), [file](const Result<void>&) {});
  }
}

// A failure is final: all pending writes, and all later ones, fail with this error.
void WriteAheadLog::Log::fail_log(const Error& error) {
  if (failure_) return;
  failure_ = error;
  std::vector<Completion<void>> dones;
  if (in_flight_) std::ranges::move(in_flight_->dones, std::back_inserter(dones));
  in_flight_.reset();
  for (WriteGroup& group : queue_) {
    std::ranges::move(group.dones, std::back_inserter(dones));
  }
  queue_.clear();
  if (replacement_) dones.push_back(std::move(replacement_->done));
  replacement_.reset();
  pool_->close();
  for (auto& done : dones) {
    if (closed_) return;
    done(std::unexpected(*failure_));
  }
}

const Segment* WriteAheadLog::Log::segment(std::uint64_t sequence) const {
  if (segments_.empty() || sequence < segments_.front().sequence()) return nullptr;
  return &segments_[static_cast<std::size_t>(sequence - segments_.front().sequence())];
}

LogStats WriteAheadLog::Log::stats() const {
  LogStats stats;
  stats.first = first_;
  stats.last = last_;
  stats.bytes = sealed_bytes_;
  if (!segments_.empty() && !segments_.back().sealed) stats.bytes += segments_.back().records_end;
  stats.syncs = syncs_;
  stats.bytes_written = bytes_written_;
  stats.sync_times = sync_times_;
  // A failed log reports unlimited space, so that the node tries another write and learns of the failure.
  if (failure_) stats.free_bytes = std::numeric_limits<std::uint64_t>::max();
  if (failure_) stats.disk_limits = failure_->code == ErrorCode::overloaded;
  if (failure_ || pool_ == nullptr) return stats;
  // Only half of the space counts as free, because in the worst case each batch is slightly larger than half a segment.
  // A reserve for votes is subtracted too.
  std::uint64_t free_bytes = pool_->free_bytes();
  if (!segments_.empty() && !segments_.back().sealed && !segments_.back().torn_tail) {
    const Segment& active = segments_.back();
    const std::uint64_t taken = active.records_end + active.footer_bytes();
    free_bytes += active.capacity() > taken ? active.capacity() - taken : 0;
  }
  stats.left = free_bytes;
  stats.disk_limits = pool_->disk_limits();
  const std::uint64_t reserve = std::min<std::uint64_t>(options_.segment_bytes / 4, 1u << 20) + queued_bytes_;
  stats.free_bytes = free_bytes / 2 > reserve ? free_bytes / 2 - reserve : 0;
  return stats;
}

void WriteAheadLog::Log::refresh_free_space() {
  if (pool_ != nullptr) pool_->refresh();
}

void LogDiskSpace::refresh(WriteAheadLog& log) { log.log_->refresh_free_space(); }

WriteAheadLog::WriteAheadLog(Disk& disk, Executor& executor, WriteAheadLogOptions options, LogIdentity identity)
    : log_(std::make_shared<Log>(disk, executor, options, identity)) {}
WriteAheadLog::~WriteAheadLog() { log_->abandon(); }
Result<Recovered> WriteAheadLog::open() { return log_->open(); }
Result<Recovered> WriteAheadLog::open_corrected() { return log_->open_corrected(); }
Result<Recovered> WriteAheadLog::open_damaged() { return log_->open_damaged(); }
void WriteAheadLog::write(WriteBatch batch, Completion<void> done) { log_->write(std::move(batch), std::move(done)); }
void WriteAheadLog::read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) {
  log_->read(range, max_bytes, std::move(done));
}
void WriteAheadLog::replace(Entry entry, Completion<void> done) { log_->replace(std::move(entry), std::move(done)); }
LogStats WriteAheadLog::stats() const { return log_->stats(); }
void WriteAheadLog::close() { log_->close(); }

}  // namespace keel
