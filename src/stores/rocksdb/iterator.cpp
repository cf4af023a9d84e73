#include "stores/rocksdb/iterator.hpp"

#include <rocksdb/comparator.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

namespace keel {
namespace {

// In these versions, an iterator that cannot read the first block of its next file, or the block after a range tombstone,
// leaves out the rest of that level, and reports success.
constexpr bool iterators_forget_errors = (100 * ROCKSDB_MAJOR) + ROCKSDB_MINOR < 807;

// An iterator that ignores range tombstones reports every error, so the keys and values come from such a one. The usual
// iterator only confirms that a key was not erased. Where it does not, a lookup decides.
class TwoIterators final : public rocksdb::Iterator {
 public:
  TwoIterators(rocksdb::DB& db, const rocksdb::ReadOptions& options, rocksdb::ColumnFamilyHandle* family,
               FindErasedBound find_bound)
      : db_(db), family_(family), find_bound_(std::move(find_bound)), options_(options) {
    if (options_.snapshot == nullptr) options_.snapshot = moment_.emplace(&db).snapshot();
    // In this order, a tombstone that is flushed meanwhile is in a file of `stored_`, and so is not overlooked.
    open(visible_, false);
    open(stored_, true);
  }

  [[nodiscard]] bool Valid() const override { return status_.ok() && stored_.at->Valid(); }
  [[nodiscard]] rocksdb::Slice key() const override { return stored_.at->key(); }
  [[nodiscard]] rocksdb::Slice value() const override { return stored_.at->value(); }
  [[nodiscard]] rocksdb::Status status() const override { return status_.ok() ? stored_.at->status() : status_; }

  void SeekToFirst() override {
    seek(true, [](rocksdb::Iterator& at) { at.SeekToFirst(); });
  }
  void Seek(const rocksdb::Slice& key) override {
    seek(true, [&](rocksdb::Iterator& at) { at.Seek(key); });
  }
  void SeekToLast() override {
    seek(false, [](rocksdb::Iterator& at) { at.SeekToLast(); });
  }
  void SeekForPrev(const rocksdb::Slice& key) override {
    seek(false, [&](rocksdb::Iterator& at) { at.SeekForPrev(key); });
  }
  void Next() override { move(true); }
  void Prev() override { move(false); }

 private:
  struct Side {
    std::set<std::uint64_t> tombstone_files;  // that `at` has opened
    std::unique_ptr<rocksdb::Iterator> at;
  };

  void open(Side& side, bool shows_erased) {
    rocksdb::ReadOptions options = options_;
    options.ignore_range_deletions = shows_erased;
    options.table_filter = [&side, accepts = options_.table_filter](const rocksdb::TableProperties& file) {
      if (file.num_range_deletions > 0) side.tombstone_files.insert(file.orig_file_number);
      return !accepts || accepts(file);
    };
    side.at.reset(db_.NewIterator(options, family_));
  }

  void seek(bool is_forward, const auto& place) {
    is_forward_ = is_forward;
    place(*visible_.at);
    place(*stored_.at);
    skip_erased();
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
    while (visible.Valid() &&
           (is_forward_ ? order.Compare(visible.key(), key()) : order.Compare(key(), visible.key())) < 0)
      step(visible);
    const bool knows_tombstones = std::ranges::includes(visible_.tombstone_files, stored_.tombstone_files);
    return knows_tombstones && visible.Valid() && visible.key() == key();
  }

  void skip_erased() {
    while (Valid() && !is_confirmed()) {
      if (skip_span()) continue;
      rocksdb::PinnableSlice value;
      const rocksdb::Status found = db_.Get(options_, family_, key(), &value);
      if (!found.IsNotFound()) {
        status_ = found;
        return;
      }
      step(*stored_.at);
    }
  }

  bool skip_span() {
    const std::optional<std::string> bound = find_bound_ ? find_bound_(key(), is_forward_) : std::nullopt;
    if (!bound || key() == *bound) return false;
    is_forward_ ? stored_.at->Seek(*bound) : stored_.at->SeekForPrev(*bound);
    return true;
  }

  void refuse_turn() { status_ = rocksdb::Status::NotSupported("this iterator keeps the direction of its last seek"); }

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const family_;
  const FindErasedBound find_bound_;
  rocksdb::ReadOptions options_;
  std::optional<rocksdb::ManagedSnapshot> moment_;
  Side visible_;
  Side stored_;
  rocksdb::Status status_;
  bool is_forward_ = true;
};

}  // namespace

std::unique_ptr<rocksdb::Iterator> checked_iterator(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                                                    rocksdb::ColumnFamilyHandle* family, FindErasedBound find_bound) {
  if (iterators_forget_errors) return std::make_unique<TwoIterators>(db, options, family, std::move(find_bound));
  return std::unique_ptr<rocksdb::Iterator>(db.NewIterator(options, family));
}

}  // namespace keel
