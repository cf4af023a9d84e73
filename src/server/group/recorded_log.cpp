#include "server/group/recorded_log.hpp"

#include <algorithm>
#include <chrono>
#include <system_error>
#include <utility>

#include "core/base/try.hpp"
#include "node/storage/repair.hpp"

namespace keel {
namespace {

constexpr Duration end_sync_interval = std::chrono::milliseconds(500);

// The program may change its working directory later.
std::filesystem::path whole_path(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored);
}

// A store within the data directory moves with it.
StorePlace place_seen_from(const std::filesystem::path& directory, const LogStore& store) {
  StorePlace place = StorePlace::of(store);
  if (place.path.empty()) return place;
  place.path = whole_path(place.path);
  const std::filesystem::path within = place.path.lexically_relative(directory);
  if (!within.empty() && *within.begin() != "..") place.path = within;
  return place;
}

}  // namespace

RecordedLog::RecordedLog(std::unique_ptr<LogStore> store, Platform& platform, Disk& disk,
                         const std::filesystem::path& directory)
    : store_(std::move(store)),
      platform_(platform),
      disk_(disk),
      directory_(whole_path(directory)),
      worker_(std::make_unique<net::Worker>(platform.executor(), platform.worker_kind())) {}

// Nothing is written here. The record stays as evidence until the node's first write, whose notes have the verdict.
Result<Recovered> RecordedLog::judge(Result<Recovered> opened) {
  if (!opened) return opened;
  const auto refuse = [this](const Error& why) {
    store_->close();
    return std::unexpected(why);
  };
  const auto found = read_store_record(disk_, platform_.origin_of(directory_ / store_end_file));
  if (!found) return refuse(found.error());
  if (const std::optional<StoreRecord>& record = found->record; record && is_new_store(*opened, *record)) {
    keeps_old_record_ = true;
  } else if (record) {
    const HardState stored = opened->hard_state;
    if (const auto judged = judge_store(*opened, *record); !judged) return refuse(judged.error());
    if (opened->hard_state != stored) lost_vote_ = opened->hard_state;
    record_.version = record->version;
    slot_ = found->slot;
  } else if (opened->last > Index(1) && platform_.has_file(directory_ / store_end_file)) {  // the record itself is lost
    opened->doubt = {std::max(opened->doubt.end, LogEnd::torn), opened->hard_state.term};
  }
  record_.hard_state = opened->hard_state;
  record_.end = end_of(*opened);
  record_.place = place_seen_from(directory_, *store_);
  record_.notes = opened->notes;
  return opened;
}

RecordedLog::Change RecordedLog::change_of(const WriteBatch& batch) {
  Change change{
      batch.hard_state, batch.notes, {}, batch.hard_state || batch.notes || batch.reset_to || batch.truncate_from};
  if (batch.reset_to) change.end = batch.reset_to->position;
  // Only damage truncates a log without appending to it, and then the notes say how far the log had reached.
  if (batch.truncate_from) change.end = LogPosition();
  if (!batch.entries.empty()) change.end = LogPosition{batch.entries.back().term, batch.entries.back().index};
  return change;
}

void RecordedLog::write(WriteBatch batch, Completion<void> done) {
  if (const auto vote = std::exchange(lost_vote_, {}); !batch.hard_state) batch.hard_state = vote;
  // A start with a mistyped path must not disown the real store, so that waits until a leader has accepted the new one.
  if (keeps_old_record_ && batch.notes && !waits_to_join(*batch.notes)) {
    keeps_old_record_ = false;
    check(disk_.replace_now(moved_log_file, {}));
  }
  if (!status_) return record({}, std::move(done));
  Change change = change_of(batch);
  if (record_.is_exact) take_back_mark(change);
  ++writes_in_store_;
  store_->write(std::move(batch), [this, alive = std::weak_ptr(is_open_), change = std::move(change),
                                   done = std::move(done)](const Result<void>& written) mutable {
    if (alive.expired()) return;
    --writes_in_store_;
    last_written_ = platform_.executor().now();
    check(written);
    record(std::move(change), std::move(done));
  });
}

void RecordedLog::take_back_mark(const Change& cause) {
  record_.is_exact = false;
  to_sync_ = unmarked_ = ++record_.version;
  if (platform_.executor().now() >= last_written_ + longest_pause) {
    pause_before_mark_ = shortest_pause;
  } else if (!cause.needs_sync) {
    pause_before_mark_ = std::min(2 * pause_before_mark_, longest_pause);
  }
  if (!is_syncing_ && !cause.needs_sync) sync_record();
}

void RecordedLog::sync_on_time() {
  if (writes_in_store_ == 0 && platform_.executor().now() >= last_written_ + pause_before_mark_) {
    ++record_.version;
    record_.is_exact = true;
  }
  to_sync_ = record_.version;
  advance();
}

void RecordedLog::record(Change change, Completion<void> done) {
  ++record_.version;
  if (change.hard_state) record_.hard_state = *change.hard_state;
  if (change.notes) record_.notes = std::move(*change.notes);
  if (change.end) record_.end = *change.end;
  // The file shows that the replica has had data, and a first start that ends before its first entry can be repeated.
  if (status_ && file_ == nullptr && !keeps_old_record_ && (slot_ || record_.end != LogPosition())) {
    check(open_files());
    change.needs_sync = true;
  }
  const std::uint64_t version = file_ == nullptr ? 0 : record_.version;
  if (change.needs_sync) to_sync_ = version;
  waiting_.push_back({version, change.needs_sync ? version : unmarked_, std::move(done)});
  advance();
}

// Blocks, once for each start. The end comes first, because that of an earlier record may have a higher version.
Result<void> RecordedLog::open_files() {
  KEEL_ASSIGN(write_end_, platform_.open_cached(directory_ / store_end_file));
  origin_ = platform_.origin_of(directory_ / store_end_file).value_or("");
  if (!slot_) {
    KEEL_TRY(write_end_(encode_store_end(record_, origin_)));
    std::vector<std::byte> contents = encode(record_);
    contents.resize(2 * record_slot_bytes);
    KEEL_TRY(disk_.replace_now(moved_log_file, contents));
    synced_ = record_.version;
  }
  KEEL_ASSIGN(file_, disk_.open(moved_log_file));
  return {};
}

// Starts what is due, and reports the writes that are recorded. A completion may close or destroy this object.
void RecordedLog::advance() {
  if (status_ && file_ != nullptr) {
    if (caching_ == nullptr && cached_ < record_.version) cache_end();
    if (!is_syncing_ && synced_ < to_sync_) sync_record();
    if (!record_.is_exact && !sync_timer_.is_set()) sync_timer_.after(end_sync_interval, [this] { sync_on_time(); });
  }
  for (const std::weak_ptr alive = is_open_; !alive.expired() && !waiting_.empty();) {
    if (status_ && (waiting_.front().cached > cached_ || waiting_.front().synced > synced_)) return;
    Completion<void> done = std::move(waiting_.front().done);
    waiting_.pop_front();
    done(status_);
  }
}

void RecordedLog::cache_end() {
  caching_ = worker_->compute(
      {}, [&write = write_end_, bytes = encode_store_end(record_, origin_)] { return write(bytes); },
      [this, version = record_.version](const Result<void>& written) {
        caching_.reset();
        cached_ = version;
        check(written);
        advance();
      });
}

void RecordedLog::sync_record() {
  is_syncing_ = true;
  const std::size_t slot = slot_.emplace(1 - slot_.value_or(0));
  const Payload bytes = Payload::copy_of(encode(record_));
  disk_.write_sync(*file_, slot * record_slot_bytes, {{bytes.bytes(), bytes}},
                   [this, alive = std::weak_ptr(is_open_), version = record_.version](const Result<void>& written) {
                     if (alive.expired()) return;
                     is_syncing_ = false;
                     synced_ = version;
                     check(written);
                     advance();
                   });
}

void RecordedLog::check(const Result<void>& result) {
  if (status_) status_ = result;
}

// Does not wait for the last record, because the disk may hang. Two writes at once could tear both slots.
void RecordedLog::close() {
  if (std::exchange(is_open_, nullptr) == nullptr) return;
  sync_timer_.cancel();
  caching_.reset();
  worker_.reset();
  write_end_ = nullptr;
  if (status_ && file_ != nullptr && !is_syncing_) {
    ++record_.version;
    record_.is_exact = true;
    sync_record();
  }
  store_->close();
}

}  // namespace keel
