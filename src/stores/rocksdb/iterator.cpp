#include "stores/rocksdb/iterator.hpp"

#include <rocksdb/comparator.h>
#include <rocksdb/snapshot.h>
#include <rocksdb/table_properties.h>
#include <rocksdb/version.h>

#include <algorithm>
#include <optional>
#include <set>

namespace keel {
namespace {

// In these versions, an iterator that cannot read the first block of its next file, or the block after a range tombstone,
// leaves out the rest of that level, and reports success.
constexpr bool iterators_forget_errors = (100 * ROCKSDB_MAJOR) + ROCKSDB_MINOR < 807;

// An iterator that ignores range tombstones reports every error, so the keys and values come from such a one. The usual
// iterator only confirms that a key was not erased. Where it does not, a lookup decides.
class TwoIterators final : public rocksdb::Iterator {
 public:
  TwoIterators(rocksdb::DB& db, const rocksdb::ReadOptions& options, rocksdb::ColumnFamilyHandle* family)
      : db_(db), family_(family), options_(options) {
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
    visible_.at->SeekToFirst();
    stored_.at->SeekToFirst();
    skip_erased();
  }
  void Seek(const rocksdb::Slice& key) override {
    visible_.at->Seek(key);
    stored_.at->Seek(key);
    skip_erased();
  }
  void Next() override {
    stored_.at->Next();
    skip_erased();
  }
  void SeekToLast() override { refuse_backward(); }
  void SeekForPrev(const rocksdb::Slice& /*key*/) override { refuse_backward(); }
  void Prev() override { refuse_backward(); }

 private:
  struct Side {
    std::set<std::uint64_t> tombstone_files;  // that `at` has opened
    std::unique_ptr<rocksdb::Iterator> at;
  };

  void open(Side& side, bool shows_erased) {
    rocksdb::ReadOptions options = options_;
    options.ignore_range_deletions = shows_erased;
    options.table_filter = [&side](const rocksdb::TableProperties& file) {
      if (file.num_range_deletions > 0) side.tombstone_files.insert(file.orig_file_number);
      return true;
    };
    side.at.reset(db_.NewIterator(options, family_));
  }

  // After a read that has failed for `visible_` alone, that iterator lacks the tombstones in the rest of the level.
  bool is_confirmed() {
    const rocksdb::Comparator& order = *family_->GetComparator();
    rocksdb::Iterator& visible = *visible_.at;
    while (visible.Valid() && order.Compare(visible.key(), key()) < 0)
      visible.Next();
    const bool knows_tombstones = std::ranges::includes(visible_.tombstone_files, stored_.tombstone_files);
    return knows_tombstones && visible.Valid() && visible.key() == key();
  }

  void skip_erased() {
    for (; Valid() && !is_confirmed(); stored_.at->Next()) {
      rocksdb::PinnableSlice value;
      const rocksdb::Status found = db_.Get(options_, family_, key(), &value);
      if (found.IsNotFound()) continue;
      status_ = found;
      return;
    }
  }

  void refuse_backward() { status_ = rocksdb::Status::NotSupported("this iterator moves only forward"); }

  rocksdb::DB& db_;
  rocksdb::ColumnFamilyHandle* const family_;
  rocksdb::ReadOptions options_;
  std::optional<rocksdb::ManagedSnapshot> moment_;
  Side visible_;
  Side stored_;
  rocksdb::Status status_;
};

}  // namespace

std::unique_ptr<rocksdb::Iterator> checked_iterator(rocksdb::DB& db, const rocksdb::ReadOptions& options,
                                                    rocksdb::ColumnFamilyHandle* family) {
  if (iterators_forget_errors) return std::make_unique<TwoIterators>(db, options, family);
  return std::unique_ptr<rocksdb::Iterator>(db.NewIterator(options, family));
}

}  // namespace keel
