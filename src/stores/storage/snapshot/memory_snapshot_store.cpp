#include "keel/storage/memory_snapshot_store.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/assert.hpp"
#include "core/wire/checksum.hpp"
#include "stores/storage/snapshot/snapshot_errors.hpp"
#include "stores/storage/snapshot/source_piece.hpp"

namespace keel {
namespace {

std::string damage_of(Index index) { return fmt::format("the snapshot at {} is damaged", index.value()); }

Result<std::vector<std::byte>> piece_of(const SnapshotImage& image, Index index, std::uint64_t offset,
                                        std::size_t max_bytes) {
  const auto found = image.snapshots.find(index);
  if (found == image.snapshots.end()) return no_snapshot(index);
  if (found->second.damaged) return fail(ErrorCode::corrupt, damage_of(index));
  const ByteView state = found->second.state;
  const ByteView rest = state.subspan(static_cast<std::size_t>(std::min<std::uint64_t>(offset, state.size())));
  const ByteView piece = rest.first(std::min(rest.size(), max_bytes));
  return std::vector(piece.begin(), piece.end());
}

}  // namespace

MemorySnapshotStore::MemorySnapshotStore(Executor& executor, std::shared_ptr<SnapshotImage> durable)
    : executor_(executor), durable_(std::move(durable)), self_(std::make_shared<MemorySnapshotStore*>(this)) {}

MemorySnapshotStore::~MemorySnapshotStore() { close(); }

Result<FoundSnapshots> MemorySnapshotStore::open() {
  FoundSnapshots found;
  for (const auto& [index, snapshot] : durable_->snapshots) {
    if (snapshot.damaged) {
      found.damaged.push_back(damage_of(index));
    } else {
      found.snapshots.push_back(snapshot.info);
    }
  }
  return found;
}

// Runs `act` after the latency and passes its result to `done`, or the failure that was set.
template <class T, class Act>
void MemorySnapshotStore::later(Completion<T> done, Act act) {
  auto task = [self = std::weak_ptr(self_), done = std::move(done), act = std::move(act)]() mutable {
    const auto alive = self.lock();
    if (alive == nullptr) return;
    MemorySnapshotStore& store = **alive;
    done(store.failure_ ? Result<T>(std::unexpected(*store.failure_)) : act(store));
  };
  if (latency_ > Duration(0)) {
    executor_.at(executor_.now() + latency_, std::move(task));
  } else {
    executor_.post(std::move(task));
  }
}

void MemorySnapshotStore::save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) {
  KEEL_ASSERT(self_ != nullptr && save_ == nullptr, "an open store saves one snapshot at a time");
  save_ = std::make_unique<Save>();
  save_->snapshot.info.base = std::move(base);
  save_->source = std::move(source);
  save_->done = std::move(done);
  const Index index = save_->snapshot.info.base.position.index;
  if (const auto found = durable_->snapshots.find(index);
      found != durable_->snapshots.end() && !found->second.damaged) {
    return end_save(snapshot_exists(index));
  }
  read_source();
}

void MemorySnapshotStore::read_source() {
  read_piece(executor_, *save_->source, source_piece_bytes,
             [self = std::weak_ptr(self_)](Result<std::vector<std::byte>> piece) {
               const auto alive = self.lock();
               if (alive == nullptr) return;
               MemorySnapshotStore& store = **alive;
               if (!piece) return store.end_save(std::unexpected(std::move(piece.error())));
               if (!piece->empty()) {
                 std::ranges::copy(*piece, std::back_inserter(store.save_->snapshot.state));
                 return store.read_source();
               }
               store.save_->source.reset();
               store.later(Completion<void>([&store](Result<void> result) { store.end_save(std::move(result)); }),
                           [](auto&) { return Result<void>(); });
             });
}

// Runs the completion last, because it may close or destroy the store.
void MemorySnapshotStore::end_save(Result<void> result) {
  const std::unique_ptr<Save> save = std::move(save_);
  save->source.reset();
  if (!result) return save->done(std::unexpected(std::move(result.error())));
  SnapshotImage::Snapshot& snapshot = save->snapshot;
  snapshot.info.bytes = snapshot.state.size();
  snapshot.info.checksum = wire::checksum_of(snapshot.state);
  const SnapshotInfo info = snapshot.info;
  durable_->snapshots.insert_or_assign(info.base.position.index, std::move(snapshot));
  save->done(info);
}

void MemorySnapshotStore::read(Index index, std::uint64_t offset, std::size_t max_bytes,
                               Completion<std::vector<std::byte>> done) {
  KEEL_ASSERT(self_ != nullptr && max_bytes > 0, "an open store is asked for at least one byte");
  later(std::move(done), [index, offset, max_bytes](MemorySnapshotStore& store) {
    return piece_of(*store.durable_, index, offset, max_bytes);
  });
}

void MemorySnapshotStore::drop(Index index, Completion<void> done) {
  later(std::move(done), [index](MemorySnapshotStore& store) -> Result<void> {
    return store.durable_->snapshots.erase(index) > 0 ? Result<void>() : no_snapshot(index);
  });
}

void MemorySnapshotStore::close() {
  self_.reset();
  save_.reset();
}

}  // namespace keel
