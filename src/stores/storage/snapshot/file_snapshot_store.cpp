#include "keel/storage/file_snapshot_store.hpp"

#include <algorithm>

#include "core/base/assert.hpp"
#include "core/base/try.hpp"
#include "stores/storage/snapshot/snapshot_errors.hpp"
#include "stores/storage/snapshot/snapshot_files.hpp"

namespace keel {

class FileSnapshotStore::Store : public std::enable_shared_from_this<Store> {
 public:
  Store(Disk& disk, Executor& executor, LogIdentity identity, FileSnapshotOptions options)
      : disk_(disk),
        executor_(executor),
        identity_(identity),
        options_(options),
        reader_(std::make_shared<SnapshotReader>(disk, executor)) {}

  Result<FoundSnapshots> open() {
    KEEL_TRY(disk_.lock());
    KEEL_ASSIGN(auto found, find_snapshots(disk_, identity_));
    snapshots_ = std::move(found.snapshots);
    damaged_files_ = std::move(found.damaged_files);
    last_number_ = found.last_number;
    remove_files(disk_, std::move(found.unfinished), [] {});
    FoundSnapshots result{{}, std::move(found.damaged)};
    for (const auto& [index, snapshot] : snapshots_) {
      result.snapshots.push_back(snapshot->head.info);
    }
    return result;
  }

  void save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) {
    KEEL_ASSERT(writer_ == nullptr, "one snapshot is saved at a time");
    const Index index = base.position.index;
    if (snapshots_.contains(index)) {
      source.reset();
      return done(snapshot_exists(index));
    }
    StoredSnapshot snapshot{.number = ++last_number_};
    snapshot.head.identity = identity_;
    snapshot.head.info.base = std::move(base);
    snapshot.head.part_bytes = options_.part_bytes;
    auto saved = [self = weak_from_this(), done = std::move(done)](Result<StoredSnapshot> result) mutable {
      const auto store = self.lock();
      if (store == nullptr) return;
      store->writer_.reset();
      if (result || result.error().code == ErrorCode::overloaded)
        remove_files(store->disk_, std::exchange(store->damaged_files_, {}), [] {});
      if (!result) return done(std::unexpected(std::move(result.error())));
      SnapshotInfo info = result->head.info;
      store->snapshots_.emplace(info.base.position.index, std::make_shared<StoredSnapshot>(std::move(*result)));
      done(std::move(info));
    };
    FileSnapshotOptions options = options_;
    options.reserve_bytes = std::min(options.reserve_bytes, reserve_limit_);
    writer_ = std::make_shared<SnapshotWriter>(disk_, executor_, options, std::move(snapshot), std::move(source),
                                               std::move(saved));
    writer_->start();
  }

  void read(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<std::vector<std::byte>> done) {
    KEEL_ASSERT(max_bytes > 0, "a read asks for at least one byte");
    const auto found = snapshots_.find(index);
    if (found == snapshots_.end()) return done(no_snapshot(index));
    reader_->read(found->second, offset, max_bytes, std::move(done));
  }

  // Removes the head first: without it, the parts are no snapshot.
  void drop(Index index, Completion<void> done) {
    const auto found = snapshots_.find(index);
    if (found == snapshots_.end()) return done(no_snapshot(index));
    const std::shared_ptr<StoredSnapshot> snapshot = std::move(found->second);
    snapshots_.erase(found);
    snapshot->dropped = true;
    reader_->forget(*snapshot);
    auto removed = [self = weak_from_this(), snapshot, done = std::move(done)](Result<void> result) mutable {
      const auto store = self.lock();
      if (store == nullptr) return;
      if (!result && result.error().code != ErrorCode::not_found) {
        snapshot->dropped = false;
        store->snapshots_.emplace(snapshot->head.info.base.position.index, snapshot);
        return done(std::move(result));
      }
      remove_files(store->disk_, snapshot->part_names(), [self, done = std::move(done)]() mutable {
        if (const auto alive = self.lock()) done({});
      });
    };
    disk_.remove(snapshot_name(snapshot->number), std::move(removed));
  }

  void limit_reserve(std::uint64_t bytes) { reserve_limit_ = bytes; }

 private:
  Disk& disk_;
  Executor& executor_;
  const LogIdentity identity_;
  const FileSnapshotOptions options_;
  std::map<Index, std::shared_ptr<StoredSnapshot>> snapshots_;
  std::vector<std::string> damaged_files_;  // removed when a save has replaced them, or needs their space
  std::uint64_t reserve_limit_ = ~std::uint64_t{0};
  std::uint64_t last_number_ = 0;
  std::shared_ptr<SnapshotWriter> writer_;  // while a snapshot is saved
  std::shared_ptr<SnapshotReader> reader_;
};

FileSnapshotStore::FileSnapshotStore(Disk& disk, Executor& executor, LogIdentity identity, FileSnapshotOptions options)
    : store_(std::make_shared<Store>(disk, executor, identity, options)) {
  KEEL_ASSERT(options.part_bytes > 0 && options.part_bytes <= max_part_bytes, "a part has 1 byte to 1 GiB");
}

FileSnapshotStore::~FileSnapshotStore() = default;

FileSnapshotStore::Store& FileSnapshotStore::store() const {
  KEEL_ASSERT(store_ != nullptr, "a closed store is not used");
  return *store_;
}

Result<FoundSnapshots> FileSnapshotStore::open() { return store().open(); }
void FileSnapshotStore::save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) {
  store().save(std::move(base), std::move(source), std::move(done));
}
void FileSnapshotStore::read(Index index, std::uint64_t offset, std::size_t max_bytes,
                             Completion<std::vector<std::byte>> done) {
  store().read(index, offset, max_bytes, std::move(done));
}
void FileSnapshotStore::drop(Index index, Completion<void> done) { store().drop(index, std::move(done)); }
void FileSnapshotStore::close() { store_.reset(); }
void FileSnapshotStore::limit_reserve(std::uint64_t bytes) { store().limit_reserve(bytes); }

}  // namespace keel
