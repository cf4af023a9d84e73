#include "stores/rocksdb/iterator.hpp"

#include <rocksdb/comparator.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string>
#include <utility>

namespace keel {
namespace {

// In these versions, an iterator that cannot read the first block of its next file, or the block after a range tombstone,
// leaves out the rest of that level, and reports success.
constexpr bool iterators_forget_errors = (100 * ROCKSDB_MAJOR) + ROCKSDB_MINOR < 807;

// An iterator that ignores range tombstones reports every error, so the keys and values come from such a one. The usual
// iterator only confirms that a key was not erased. Where it does not, a lookup decides.
//
// The usual iterator moves only when it must confirm a key, because it steps over each erased key of a memtable.
class TwoIterators final : public rocksdb::Iterator {
 public:
  TwoIterators(rocksdb::DB& db, const rocksdb::ReadOptions& options, rocksdb::ColumnFamilyHandle* family,
               SkipHints hints)
      : db_(db), family_(family), hints_(std::move(hints)), options_(options) {
    if (options_.snapshot == nullptr) options_.snapshot = moment_.emplace(&db).snapshot();
    // In this order, a tombstone that is flushed meanwhile is in a file of `stored_`, and so is not overlooked.
    open(visible_, false);
    open(stored_, true);
  }

  [[nodiscard]] bool Valid() const override { return status_.ok() && !is_at_end_ && stored_.at->Valid(); }
  [[nodiscard]] rocksdb::Slice key() const override { return stored_.at->key(); }
  [[nodiscard]] rocksdb::Slice value() const override { return stored_.at->value(); }
  [[nodiscard]] rocksdb::Status status() const override { return status_.ok() ? stored_.at->status() : status_; }

  void SeekToFirst() override { seek(true, std::nullopt); }
  void Seek(const rocksdb::Slice& key) override { seek(true, key.ToString()); }
  void SeekToLast() override { seek(false, std::nullopt); }
  void SeekForPrev(const rocksdb::Slice& key) override { seek(false, key.ToString()); }
  void Next() override { move(true); }
  void Prev() override { move(false); }

 private:
  struct Side {
    std::set<std::uint64_t> tombstone_files;  // that `at` has opened
    std::unique_ptr<rocksdb::Iterator> at;
  };

  // A seek fails after `max_skipped` tombstones and hidden values, unless that is 0.
  void open(Side& side, bool shows_erased, std::uint64_t max_skipped = 0) {
    side = {};
    rocksdb::ReadOptions options = options_;
    options.ignore_range_deletions = shows_erased;
    options.max_skippable_internal_keys = max_skipped;
    options.table_filter = [&side, accepts = options_.table_filter](const rocksdb::TableProperties& file) {
      if (file.num_range_deletions > 0) side.tombstone_files.insert(file.orig_file_number);
      return !accepts || accepts(file);
    };
    side.at.reset(db_.NewIterator(options, family_));
  }

  void seek(bool is_forward, std::optional<std::string> target) {
    is_forward_ = is_forward;
    begin_at(std::move(target));
    skip_erased();
  }
  void begin_at(std::optional<std::string> target) {
    target_ = std::move(target);
    is_visible_placed_ = is_at_end_ = false;
    place(*stored_.at);
    find_next_empty();
  }
  // `stored_` forgets the files that it has passed, because `visible_` will not open them.
  void jump_to(std::string target) {
    if (is_visible_placed_) open(visible_, false);
    open(stored_, true);
    begin_at(std::move(target));
  }
  void place(rocksdb::Iterator& at) const {
    if (!target_) return is_forward_ ? at.SeekToFirst() : at.SeekToLast();
    is_forward_ ? at.Seek(*target_) : at.SeekForPrev(*target_);
  }
  void move(bool is_forward) {
    if (is_forward != is_forward_) return refuse_turn();
    step(*stored_.at);
    skip_erased();
  }
  void step(rocksdb::Iterator& at) const { is_forward_ ? at.Next() : at.Prev(); }

  // After a read that has failed for `visible_` alone, that iterator lacks the tombstones in the rest of the level.
  bool is_confirmed() {
    const rocksdb::Comparator& order = *family_->GetComparator();
    rocksdb::Iterator& visible = *visible_.at;
    if (!std::exchange(is_visible_placed_, true)) place(visible);
    while (visible.Valid() &&
           (is_forward_ ? order.Compare(visible.key(), key()) : order.Compare(key(), visible.key())) < 0)
      step(visible);
    const bool knows_tombstones = std::ranges::includes(visible_.tombstone_files, stored_.tombstone_files);
    return knows_tombstones && visible.Valid() && visible.key() == key();
  }

  void skip_erased() {
    constexpr std::uint64_t first_attempt = 4;
    constexpr std::uint64_t backoff = 32;
    std::uint64_t lookups = 0;
    std::uint64_t next_attempt = first_attempt;
    while (Valid()) {
      if (skip_empty_span()) continue;
      if (!is_above_empty_span() && is_confirmed()) return;
      rocksdb::PinnableSlice value;
      const rocksdb::Status found = db_.Get(options_, family_, key(), &value);
      if (!found.IsNotFound()) {
        status_ = found;
        return;
      }
      if (++lookups == next_attempt) {
        next_attempt *= backoff;
        if (skip_to_next_visible()) continue;
      }
      step(*stored_.at);
    }
  }

  void find_next_empty() {
    above_empty_.reset();
    next_empty_ = hints_.next_empty && Valid() ? hints_.next_empty(key().ToStringView(), is_forward_) : std::nullopt;
  }

  // Going backward, the usual iterator reads one key ahead, even beyond its bound. To confirm the lowest key above a span,
  // it would cross that span, unless a tombstone lies between them.
  bool is_above_empty_span() {
    constexpr std::uint64_t max_skipped = 64;
    if (is_forward_ || !next_empty_) return false;
    if (!above_empty_) {
      Side ahead;
      open(ahead, true, max_skipped);
      ahead.at->Seek(next_empty_->end);
      above_empty_ = ahead.at->Valid() ? ahead.at->key().ToString() : "";
    }
    return key() == *above_empty_;
  }

  bool skip_empty_span() {
    if (!next_empty_) return false;
    const std::string_view at = key().ToStringView();
    if (is_forward_ ? at >= next_empty_->end : at < next_empty_->begin) find_next_empty();
    if (!next_empty_ || at < next_empty_->begin || at >= next_empty_->end) return false;
    if (!is_forward_ && at == next_empty_->begin) return step(*stored_.at), true;
    jump_to(is_forward_ ? next_empty_->end : next_empty_->begin);
    return true;
  }

  // A usual iterator that has needed no file cannot have met an error, so its key can be trusted. The first attempt fills
  // the cache for the second. This needs no record of what was erased, and so also works after a restart.
  bool skip_to_next_visible() {
    rocksdb::ReadOptions options = options_;
    options.fill_cache = true;
    for (int attempt = 0; attempt < 2 && hints_.table_accesses != nullptr; ++attempt) {
      const std::uint64_t before = hints_.table_accesses();
      const std::unique_ptr<rocksdb::Iterator> next(db_.NewIterator(options, family_));
      is_forward_ ? next->Seek(key()) : next->SeekForPrev(key());
      if (hints_.table_accesses() != before) continue;
      if (!next->status().ok() || (next->Valid() && next->key() == key())) return false;
      is_at_end_ = !next->Valid();
      if (!is_at_end_) jump_to(next->key().ToString());
      return true;
    }
    return false;
  }

  void refuse_turn() { status_ = rocksdb::Status::NotSupported("this iterator keeps the direction of its last seek"); }

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const family_;
  const SkipHints hints_;
  rocksdb::ReadOptions options_;
  std::optional<rocksdb::ManagedSnapshot> moment_;
  Side visible_;
  Side stored_;
  rocksdb::Status status_;
  bool is_forward_ = true;
  std::optional<std::string> target_;  // of the last seek; empty for the first or last key
  bool is_visible_placed_ = false;     // since then
  bool is_at_end_ = false;             // all further keys of `stored_` are erased
  std::optional<RangeDatabase::Span> next_empty_;
  std::optional<std::string> above_empty_;  // the lowest stored key from the end of that span on, once it was sought
};

}  // namespace

std::unique_ptr<rocksdb::Iterator> checked_iterator(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                                                    rocksdb::ColumnFamilyHandle* family, SkipHints hints) {
  // In every version, the usual iterator would step over each key of an erased span in a memtable.
  if (iterators_forget_errors || hints.next_empty)
    return std::make_unique<TwoIterators>(db, options, family, std::move(hints));
  return std::unique_ptr<rocksdb::Iterator>(db.NewIterator(options, family));
}

}  // namespace keel
