// The ranges of a host in RocksDB. All keys are in one column family, and no write goes to RocksDB's write-ahead log.
// RocksDB installs flushed memtables in their order, so a crash keeps a prefix of the writes.
#include "keel/rocksdb/rocksdb_ranges.hpp"

#include <rocksdb/convenience.h>
#include <rocksdb/metadata.h>
#include <rocksdb/sst_file_manager.h>
#include <rocksdb/write_batch.h>
#include <sys/stat.h>

#include <algorithm>
#include <atomic>
#include <charconv>
#include <chrono>
#include <list>
#include <optional>
#include <thread>
#include <utility>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "runtime/port/thread.hpp"
#include "stores/rocksdb/compaction_guard.hpp"
#include "stores/rocksdb/damaged_tables.hpp"
#include "stores/rocksdb/empty_spans.hpp"
#include "stores/rocksdb/iterator.hpp"
#include "stores/rocksdb/open.hpp"
#include "stores/rocksdb/opened_into.hpp"
#include "stores/rocksdb/perf_counters.hpp"
#include "stores/rocksdb/range_options.hpp"
#include "stores/rocksdb/span_bytes.hpp"
#include "stores/rocksdb/table_file.hpp"
#include "stores/rocksdb/table_reads.hpp"
#include "stores/rocksdb/table_scrubber.hpp"
#include "stores/storage/database/range_database.hpp"

namespace keel {
namespace {

// A compaction rewrites whole files, so erased spans wait until they are this fraction of the database.
constexpr std::uint64_t garbage_divisor = 20;
// Added to both limits of the SstFileManager. Compactions then wait for space, but no flush exceeds the limit, which
// would stop the database.
constexpr std::uint64_t limit_offset = std::uint64_t{1} << 50;
// A scan that steps over so many hidden keys to find its first leaves a note for the next.
constexpr std::uint64_t many_skipped_keys = 32;

// Exists while the tombstone of a span is written, and so learns of the puts that divide the span.
struct ErasedSpan {
  ErasedSpan(EmptySpans& all, const RangeDatabase::Change& change)
      : span{change.key, change.value}, search(all, span) {}

  const RangeDatabase::Span span;
  EmptySpans::Search search;
};

class RocksdbRanges final : public RangeDatabase {
 public:
  // `files` is null if the application has a manager of its own.
  RocksdbRanges(std::filesystem::path path, std::shared_ptr<rocksdb::Env> env, CompactionGuard guard,
                std::unique_ptr<rocksdb::DB> db, std::shared_ptr<rocksdb::SstFileManager> files, bool flushes_at_close,
                std::uint64_t reserve_bytes, std::shared_ptr<DamagedTables> damaged)
      : path_(std::move(path)),
        env_(std::move(env)),
        damaged_(std::move(damaged)),
        guard_(std::move(guard)),
        db_(std::move(db)),
        files_(std::move(files)),
        flushes_at_close_(flushes_at_close),
        reserve_bytes_(reserve_bytes) {}
  ~RocksdbRanges() override {
    if (flushes_at_close_) (void)RocksdbRanges::flush();  // after an error, the next start replays the log
  }
  RocksdbRanges(const RocksdbRanges&) = delete;
  RocksdbRanges& operator=(const RocksdbRanges&) = delete;

  Result<std::optional<std::string>> get(std::string_view key) const override { return get_at(nullptr, key); }
  Cached get_cached(std::string_view key) const override { return get_cached_at(nullptr, key); }
  Result<void> scan(const Span& span, const Visit& visit) const override { return scan_with({}, span, visit); }
  std::unique_ptr<View> view() override { return std::make_unique<SnapshotView>(*this); }
  Result<void> write(const Changes& changes) override;
  Result<void> flush() override {
    rocksdb::FlushOptions now;
    now.allow_write_stall = true;
    return check(db_->Flush(now));
  }
  Result<std::vector<Span>> reclaim(const std::vector<Span>& erased, bool is_short_of_space) override;
  Result<void> compact_all() override;
  void watch_disk() override;
  bool has_space_to_flush() const override { return has_space_to_flush_; }
  Sizes sizes() const override { return {stored_bytes_, unflushed_bytes_, space_to_compact_}; }
  std::uint64_t bytes_in(const Span& span, Measure measure) const override {
    return bytes_of_span(*db_, span, measure);
  }
  Backlog backlog() const override;
  void interrupt() override { db_->DisableManualCompaction(); }
  Result<bool> compact_span(const Span& span) override {
    const rocksdb::Slice begin(span.begin);
    const rocksdb::Slice end(span.end);
    return compact(&begin, &end);
  }
  std::vector<std::string> take_restored() override { return damaged_->parity().take_restored(); }
  Scrubbed scrub(std::uint64_t bytes) override { return scrubber_.step(bytes); }
  std::vector<Damage> watch_damage() override { return damaged_->watch(*db_); }
  Result<void> check_file(std::uint64_t file, const Span& span) override {
    return check(damaged_->check(*db_, file, span));
  }
  Result<void> discard_damage(std::uint64_t file, const std::vector<Span>& kept) override {
    return check(damaged_->discard(*db_, file, kept));
  }

 private:
  class SnapshotView final : public View {
   public:
    explicit SnapshotView(RocksdbRanges& ranges) : ranges_(ranges) {
      options_.snapshot = ranges_.db_->GetSnapshot();
      options_.fill_cache = false;
    }
    ~SnapshotView() override { ranges_.db_->ReleaseSnapshot(options_.snapshot); }
    SnapshotView(const SnapshotView&) = delete;
    SnapshotView& operator=(const SnapshotView&) = delete;

    Result<void> scan(const Span& span, const Visit& visit) const override {
      return ranges_.scan_with(options_, span, visit);
    }
    Result<void> read(const Span& span, Order order, const Visit& visit) const override {
      rocksdb::ReadOptions cached;
      cached.snapshot = options_.snapshot;
      return order == Order::ascending ? ranges_.scan_with(cached, span, visit)
                                       : ranges_.scan_backward(cached, span, visit);
    }
    Result<std::optional<std::string>> get(std::string_view key) const override {
      return ranges_.get_at(options_.snapshot, key);
    }
    Cached get_cached(std::string_view key) const override { return ranges_.get_cached_at(options_.snapshot, key); }

   private:
    RocksdbRanges& ranges_;
    rocksdb::ReadOptions options_;
  };

  Result<void> check(const rocksdb::Status& status) const {
    if (status.ok()) return {};
    return damaged_->note(status) ? fail(ErrorCode::corrupt, status.ToString())
                                  : std::unexpected(error_of(status, path_));
  }
  Result<std::optional<std::string>> get_at(const rocksdb::Snapshot* moment, std::string_view key) const;
  Cached get_cached_at(const rocksdb::Snapshot* moment, std::string_view key) const;
  Result<void> scan_backward(rocksdb::ReadOptions options, const Span& span, const Visit& visit) const;
  Result<void> scan_with(rocksdb::ReadOptions options, const Span& span, const Visit& visit) const;
  [[nodiscard]] rocksdb::ReadOptions without_damage_outside(rocksdb::ReadOptions options, const Span& span) const;
  [[nodiscard]] std::unique_ptr<rocksdb::Iterator> iterate(const rocksdb::ReadOptions& options, const Span& span,
                                                           std::string_view from, Order order) const;
  [[nodiscard]] std::unique_ptr<rocksdb::Iterator> seek(const rocksdb::ReadOptions& options, const Span& span) const;
  Result<void> delete_files_in(const Span& span);
  // Returns whether it has come to the end.
  Result<bool> compact(const rocksdb::Slice* begin, const rocksdb::Slice* end);
  void measure_files();
  [[nodiscard]] bool wait_for_earlier_views() const;

  const std::filesystem::path path_;
  const std::shared_ptr<rocksdb::Env> env_;
  const std::shared_ptr<DamagedTables> damaged_;
  const CompactionGuard guard_;
  const std::unique_ptr<rocksdb::DB> db_;
  const std::shared_ptr<rocksdb::SstFileManager> files_;
  const bool flushes_at_close_;
  const std::uint64_t reserve_bytes_;
  TableScrubber scrubber_{*db_, *damaged_};
  mutable EmptySpans empty_spans_;
  std::atomic<bool> has_space_to_flush_ = true;
  std::atomic<std::uint64_t> stored_bytes_ = 0;
  std::atomic<std::uint64_t>& unflushed_bytes_ = guard_.unflushed_bytes();
  std::atomic<std::uint64_t> space_to_compact_ = 0;
  std::atomic<bool> has_changed_ = true;  // since the last `compact_all`
};

Result<std::optional<std::string>> RocksdbRanges::get_at(const rocksdb::Snapshot* moment, std::string_view key) const {
  const WithoutCounters uncounted;
  rocksdb::ReadOptions options;
  options.snapshot = moment;
  std::string value;
  rocksdb::Status found = db_->Get(options, key, &value);
  if (damaged_->note(found)) found = db_->Get(options, key, &value);  // the table may be restored
  if (found.IsNotFound()) return std::nullopt;
  KEEL_TRY(check(found));
  return value;
}

// If the key's file is not open, RocksDB reports success and an empty value. So such a value proves nothing.
RangeDatabase::Cached RocksdbRanges::get_cached_at(const rocksdb::Snapshot* moment, std::string_view key) const {
  const WithoutCounters uncounted;
  rocksdb::ReadOptions options;
  options.snapshot = moment;
  options.read_tier = rocksdb::kBlockCacheTier;
  std::string value;
  const rocksdb::Status found = db_->Get(options, key, &value);
  if (found.IsNotFound()) return Cached(std::in_place);
  return found.ok() && !value.empty() ? Cached(std::in_place, std::move(value)) : Cached();
}

Result<void> RocksdbRanges::scan_backward(rocksdb::ReadOptions options, const Span& span, const Visit& visit) const {
  const WithoutCounters uncounted;
  const rocksdb::Slice begin(span.begin);
  const rocksdb::Slice end(span.end);
  options.iterate_lower_bound = &begin;
  options.iterate_upper_bound = &end;
  const auto seek_last = [&] {
    auto last = iterate(options, span, span.end, Order::descending);
    last->SeekForPrev(end);  // the upper bound leaves out that key itself
    return last;
  };
  auto at = seek_last();
  if (damaged_->note(at->status())) at = seek_last();  // the table may be restored, or outside the span
  while (at->Valid() && visit(at->key().ToStringView(), at->value().ToStringView()))
    at->Prev();
  return check(at->status());
}

Result<void> RocksdbRanges::scan_with(rocksdb::ReadOptions options, const Span& span, const Visit& visit) const {
  const WithoutCounters uncounted;
  const rocksdb::Slice end(span.end);
  options.iterate_upper_bound = &end;
  auto at = seek(options, span);
  if (damaged_->note(at->status())) at = seek(options, span);  // the table may be restored, or outside the span
  while (at->Valid() && visit(at->key().ToStringView(), at->value().ToStringView()))
    at->Next();
  return check(at->status());
}

rocksdb::ReadOptions RocksdbRanges::without_damage_outside(rocksdb::ReadOptions options, const Span& span) const {
  if (auto outside = damaged_->outside(*db_, span); !outside.empty()) {
    options.table_filter = [outside = std::move(outside)](const rocksdb::TableProperties& table) {
      return !outside.contains(table.orig_file_number);
    };
  }
  return options;
}

// For a scan that starts at the key `from`. A descending one reads ahead, and so can meet an empty span below `span`.
std::unique_ptr<rocksdb::Iterator> RocksdbRanges::iterate(const rocksdb::ReadOptions& options, const Span& span,
                                                          std::string_view from, Order order) const {
  const std::uint64_t sequence =
      options.snapshot == nullptr ? db_->GetLatestSequenceNumber() : options.snapshot->GetSequenceNumber();
  const auto next_empty = [this, sequence](std::string_view key, bool is_forward) {
    return empty_spans_.find_next(key, is_forward, sequence);
  };
  SkipHints hints{nullptr, table_accesses};
  const std::optional<Span> first = next_empty(from, order == Order::ascending);
  if (first && (order == Order::descending || first->begin < span.end)) hints.next_empty = next_empty;
  return checked_iterator(*db_, without_damage_outside(options, span), db_->DefaultColumnFamily(), std::move(hints));
}

std::unique_ptr<rocksdb::Iterator> RocksdbRanges::seek(const rocksdb::ReadOptions& options, const Span& span) const {
  EmptySpans::Search search(empty_spans_, span);
  const std::uint64_t latest = db_->GetLatestSequenceNumber();
  const std::uint64_t sequence = options.snapshot == nullptr ? latest : options.snapshot->GetSequenceNumber();
  const auto begin = [&] { return std::min(search.begin_for(sequence), span.end); };
  auto at = iterate(options, span, begin(), Order::ascending);
  const std::uint64_t skipped = seek_and_count(*at, begin());  // the iterator may see a put that has come meanwhile
  if (skipped >= many_skipped_keys && sequence == latest && at->status().ok())
    search.found_empty(at->Valid() ? at->key().ToStringView() : span.end, db_->GetLatestSequenceNumber());
  return at;
}

Result<void> RocksdbRanges::write(const Changes& changes) {
  std::size_t bytes = 16;
  for (const Change& change : changes)
    bytes += change.key.size() + change.value.size() + 8;
  rocksdb::WriteBatch batch(bytes);
  for (const auto& [kind, key, value] : changes) {
    if (kind == Change::Kind::erase_span && key.starts_with(hot_keys))
      return fail(ErrorCode::corrupt, fmt::format("{}: an erased span begins among the hot keys", path_.string()));
    KEEL_TRY(check(kind == Change::Kind::put     ? batch.Put(key, value)
                   : kind == Change::Kind::erase ? batch.Delete(key)
                                                 : batch.DeleteRange(key, value)));
  }
  const WithoutCounters uncounted;
  rocksdb::WriteOptions unlogged;
  unlogged.disableWAL = true;
  std::list<ErasedSpan> erased;
  for (const Change& change : changes) {
    if (change.kind == Change::Kind::erase_span) erased.emplace_back(empty_spans_, change);
  }
  const EmptySpans::Write announced(empty_spans_, changes);
  KEEL_TRY(check(db_->Write(unlogged, &batch)));
  for (ErasedSpan& each : erased)
    each.search.erased(db_->GetLatestSequenceNumber());
  unflushed_bytes_ += bytes;  // too much after a flush, until the next `watch_disk`
  const auto is_hot = [](const Change& change) { return change.key.starts_with(hot_keys); };
  if (!has_changed_ && !std::ranges::all_of(changes, is_hot)) has_changed_ = true;
  return {};
}

RangeDatabase::Backlog RocksdbRanges::backlog() const {
  using Properties = rocksdb::DB::Properties;
  const auto number = [this](const std::string& name) {
    std::string text;
    std::uint64_t value = 0;
    if (db_->GetProperty(name, &text)) std::from_chars(text.data(), text.data() + text.size(), value);
    return value;
  };
  return {number(Properties::kNumFilesAtLevelPrefix + "0"), number(Properties::kEstimatePendingCompactionBytes),
          number(Properties::kActualDelayedWriteRate) != 0 || number(Properties::kIsWriteStopped) != 0};
}

// Deleting files needs no space. It may delete the span's tombstone too, which is therefore written again.
Result<void> RocksdbRanges::delete_files_in(const Span& span) {
  const std::uint64_t before = bytes_in(span, Measure::files);
  if (before == 0) return {};
  const rocksdb::Slice begin(span.begin);
  const rocksdb::Slice end(span.end);
  KEEL_TRY(check(rocksdb::DeleteFilesInRange(db_.get(), db_->DefaultColumnFamily(), &begin, &end, false)));
  if (bytes_in(span, Measure::files) == before) return {};
  return write({{Change::Kind::erase_span, span.begin, span.end}});
}

Result<bool> RocksdbRanges::compact(const rocksdb::Slice* begin, const rocksdb::Slice* end) {
  rocksdb::CompactRangeOptions options;
  options.exclusive_manual_compaction = false;
  options.allow_write_stall = true;  // otherwise it waits for other compactions, and `interrupt` does not end that
  if (begin != nullptr) options.bottommost_level_compaction = rocksdb::BottommostLevelCompaction::kForceOptimized;
  const rocksdb::Status compacted = db_->CompactRange(options, begin, end);
  if (compacted.IsCompactionTooLarge() || compacted.IsNoSpace() || compacted.IsIncomplete()) return false;
  KEEL_TRY(check(compacted));
  return true;
}

// RocksDB compacts by itself only as further writes arrive, and a full host refuses those.
Result<void> RocksdbRanges::compact_all() {
  if (!has_changed_.exchange(false)) return {};
  KEEL_ASSIGN(const bool is_complete, compact(nullptr, nullptr));
  if (!is_complete) has_changed_ = true;
  return {};
}

// Returns whether all views of earlier states have ended. Those of queries soon do, but under load there is always one.
bool RocksdbRanges::wait_for_earlier_views() const {
  const std::uint64_t latest = db_->GetLatestSequenceNumber();
  for (int looks = 0; looks < 20; ++looks) {
    std::uint64_t oldest = 0;
    if (!db_->GetIntProperty(rocksdb::DB::Properties::kOldestSnapshotSequence, &oldest)) return false;
    if (oldest == 0 || oldest >= latest) return true;
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  }
  return false;
}

// RocksDB deletes files even if a snapshot needs them. A view that begins later sees the spans as erased.
Result<std::vector<RangeDatabase::Span>> RocksdbRanges::reclaim(const std::vector<Span>& erased,
                                                                bool is_short_of_space) {
  const bool may_delete_files = wait_for_earlier_views();
  std::uint64_t garbage = 0;
  for (const Span& span : erased) {
    if (may_delete_files) KEEL_TRY(delete_files_in(span));
    garbage += bytes_in(span, Measure::files);
  }
  std::uint64_t all = 0;
  db_->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &all);
  const bool is_worth_compacting = is_short_of_space || garbage >= all / garbage_divisor;
  std::vector<Span> reclaimed;
  for (const Span& span : erased) {
    const rocksdb::Slice begin(span.begin);
    const rocksdb::Slice end(span.end);
    if (is_worth_compacting && bytes_in(span, Measure::files) >= negligible_bytes) KEEL_TRY(compact(&begin, &end));
    if (bytes_in(span, Measure::files) < negligible_bytes) reclaimed.push_back(span);
  }
  return reclaimed;
}

// One compaction takes all of level 0, and with it the next level. Any other stays near `max_compaction_bytes`.
void RocksdbRanges::measure_files() {
  std::uint64_t stored = 0;
  db_->GetIntProperty(rocksdb::DB::Properties::kLiveSstFilesSize, &stored);
  if (stored_bytes_.exchange(stored) == stored) return;
  rocksdb::ColumnFamilyMetaData files;
  db_->GetColumnFamilyMetaData(&files);
  space_to_compact_ = std::min(stored, files.levels.front().size + (db_->GetOptions().max_compaction_bytes / 3 * 4));
}

// If the free space cannot be read, the last figure stays. A disk that is really broken fails the next flush.
void RocksdbRanges::watch_disk() {
  measure_files();
  std::uint64_t unflushed = 0;
  db_->GetIntProperty(rocksdb::DB::Properties::kCurSizeAllMemTables, &unflushed);
  unflushed_bytes_ = unflushed;
  std::error_code failed;
  const auto disk = std::filesystem::space(path_, failed);
  if (failed) return;
  const std::uint64_t after_flush = disk.available - std::min<std::uint64_t>(disk.available, unflushed);
  if (files_ != nullptr) files_->SetMaxAllowedSpaceUsage(limit_offset + files_->GetTotalSize() + after_flush);
  has_space_to_flush_ = after_flush >= 2 * reserve_bytes_;  // a compaction may be taking one reserve
}

// RocksDB opens the first 16 tables at once, and fails if one has a damaged index or footer. With the lowest limit of
// open files, it opens only two.
rocksdb::Status open_beside_damage(rocksdb::Options options, const std::string& path, DamagedTables& damaged,
                                   std::unique_ptr<rocksdb::DB>& db) {
  rocksdb::Status opened = rocksdb::DB::Open(options, path, OpenedInto(db));
  for (int table = 0; table < 16 && damaged.restore(opened); ++table)
    opened = rocksdb::DB::Open(options, path, OpenedInto(db));
  if (!opened.IsCorruption() || !opened.ToString().contains(".sst")) return opened;
  const int wanted = std::exchange(options.max_open_files, 20);
  if (!rocksdb::DB::Open(options, path, OpenedInto(db)).ok()) return opened;
  return db->SetDBOptions({{"max_open_files", std::to_string(wanted)}});
}

Result<std::shared_ptr<RangeDatabase>> open_ranges(const RangeDatabaseRequest& request,
                                                   const std::function<void(rocksdb::Options&)>& configure) {
  const std::filesystem::path& path = request.directory;
  std::error_code failed;
  if (!std::filesystem::exists(path / "CURRENT", failed)) {
    if (failed) return fail(ErrorCode::io, fmt::format("{}: {}", path.string(), failed.message()));
    if (!request.may_create) return fail(ErrorCode::not_found, fmt::format("{} has no database", path.string()));
    KEEL_TRY(check_unused(path));
  }
  const auto tune = [&](rocksdb::Options& options) {
    set_range_defaults(options, request);
    if (configure) configure(options);
  };
  KEEL_ASSIGN(auto safe, safe_options({.directory = path, .column_families = {}, .execute = {}, .configure = tune}));
  rocksdb::Options& options = safe.options;
  if (!is_bytewise(*options.comparator))
    return fail(ErrorCode::invalid, "ranges are ordered by the bytes of their keys: leave RocksDB's comparator alone");
  require_for_ranges(safe);
  prepare_for_damage(options);
  const auto damaged = std::make_shared<DamagedTables>(options, path);
  options.listeners.push_back(damaged);

  // RocksDB's own last flush waits for compactions, and so forever on a full disk.
  const bool flushes_at_close = !std::exchange(options.avoid_flush_during_shutdown, true);

  const BlockedSignals blocked;  // for the threads that RocksDB starts
  std::shared_ptr<rocksdb::SstFileManager> files;
  if (options.sst_file_manager == nullptr) {
    files.reset(rocksdb::NewSstFileManager(options.env));
    files->SetCompactionBufferSize(limit_offset + request.reserve_bytes);
    options.sst_file_manager = files;
  }
  CompactionGuard guard(options, request.reserve_bytes);
  ::mkdir(path.c_str(), 0700);  // RocksDB would make it readable by everybody, and reports any error
  std::unique_ptr<rocksdb::DB> db;
  const rocksdb::Status opened = open_beside_damage(options, path.string(), *damaged, db);
  if (!opened.ok()) return std::unexpected(error_of_opening(opened, path));
  warn_of_ignored(*db, safe.ignored);
  auto ranges = std::make_shared<RocksdbRanges>(path, safe.env, std::move(guard), std::move(db), std::move(files),
                                                flushes_at_close, request.reserve_bytes, damaged);
  ranges->watch_disk();
  return ranges;
}

}  // namespace

OpenRangeDatabase rocksdb_ranges(std::function<void(rocksdb::Options&)> configure) {
  return [configure = std::move(configure)](const RangeDatabaseRequest& request) {
    return open_ranges(request, configure);
  };
}

}  // namespace keel
