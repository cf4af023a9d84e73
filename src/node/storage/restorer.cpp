#include "node/storage/restorer.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "node/storage/repair.hpp"
#include "runtime/machine/catching.hpp"

namespace keel {

// The log of this node is about to be replaced, or it has just started. Nothing is applied until the state machine has
// been restored.
void Restorer::install(const SnapshotInfo& info) {
  installing_ = std::make_unique<SnapshotInfo>(info);
  reserve_ = {};
  applier.hold();
}

bool Restorer::install_instead_of(Index entry) {
  const SnapshotInfo* const snapshot = snapshot_set.at(reserve_);
  if (entry > reserve_ || snapshot == nullptr) return false;
  install(*snapshot);
  node.wake();
  return true;
}

// A reload is recorded only while the log is complete. With a compacted log, every start knows that the machine needs a
// snapshot.
bool Restorer::must_record_reload() const {
  return stack.may_be_on_disk && !stack.has_database && raft.log().base().index <= Index(1) &&
         raft.configurations().current()->format_level >= format_with_histories && !metadata.notes().stack.is_reloading;
}

// Once the new log is durable, it does not continue from older snapshots; until then, a crash would have brought the
// old log back, which needs them.
void Restorer::written(WriteId write) {
  if (!reset_ || *reset_ > write) return;
  reset_.reset();
  while (!snapshot_set.stored().empty() && snapshot_set.stored().front().base.position.index < raft.log().base().index)
    snapshot_set.drop(snapshot_set.stored().front().base.position.index);
}

// Runs at the end of a turn, when all reads that the old state could answer have been answered.
void Restorer::restore_if_due() {
  if (!installing_ || reset_ || is_recording_ || restoring_ || applier.is_applying() || state.is_broken()) return;
  if (must_record_reload()) {
    metadata.edit().stack.is_reloading = is_recording_ = true;
    return metadata.write([this] { is_recording_ = false; });
  }
  const auto attempt = std::make_shared<Attempt>(Attempt{*installing_});
  restoring_ = attempt;
  digester.abandon();
  const auto begun = catching([&] {
    machine.restore(source_for(attempt), attempt->info.base.position.index,
                    node.completion([this, attempt](const Result<void>& restored) { end_restore(attempt, restored); }));
  });
  if (!begun) end_restore(attempt, begun);
}

// The machine may go on reading after this node has stopped. It does its work, and may throw, in the completions of its
// reads.
std::unique_ptr<SnapshotSource> Restorer::source_for(const std::shared_ptr<Attempt>& attempt) {
  const auto offset = std::make_shared<std::uint64_t>();  // lives as long as the source
  auto pass_on = [this, weak = node.alive(), attempt, offset = std::weak_ptr(offset)](Result<Bytes> bytes,
                                                                                      Completion<Bytes>& done) {
    const auto self = weak.lock();
    const auto at = offset.lock();
    if (self == nullptr || at == nullptr) return;
    if (bytes) *at += bytes->size();
    ++pieces_read_;
    if (!bytes && bytes.error().code == ErrorCode::corrupt) attempt->is_damaged = true;
    const auto taken = catching([&] { done(std::move(bytes)); });
    if (!taken) end_restore(attempt, taken);
  };
  return std::make_unique<FunctionSource>(
      node.while_running([this, attempt, offset, pass_on](std::size_t max_bytes, Completion<Bytes> done) {
        store->read(
            attempt->info.base.position.index, *offset, max_bytes,
            once([pass_on, done = std::move(done)](Result<Bytes> bytes) mutable { pass_on(std::move(bytes), done); }));
      }));
}

void Restorer::end_restore(const std::shared_ptr<Attempt>& attempt, const Result<void>& result) {
  if (!node.runs() || restoring_ != attempt) return;
  restoring_ = nullptr;
  // A newer snapshot has replaced the log meanwhile, and is restored next.
  if (installing_ && installing_->base.position != attempt->info.base.position) return node.wake();
  installing_.reset();
  node.feed([&] {
    const Result<void> checked = result ? digests.check_restored(attempt->info.base.position.index) : result;
    checked ? succeeded(attempt->info) : restore_failed(*attempt, checked.error());
  });
}

void Restorer::succeeded(const SnapshotInfo& info) {
  state.restored(info.base);
  if (std::exchange(metadata.edit().stack.is_reloading, false)) metadata.write();
  node.record(SnapshotRestored{info.base.position.index, info.bytes});
}

// The state machine's state is undefined now, so only another snapshot can help. A snapshot that is not damaged is
// always kept: another release of the program, or a repaired disk, may be able to load it.
void Restorer::restore_failed(const Attempt& attempt, const Error& why) {
  const Index index = attempt.info.base.position.index;
  node.record(SnapshotFailed{why});
  if (attempt.is_damaged) {
    snapshot_set.drop(index);
  } else {
    snapshot_set.mark_unloadable(index);
  }
  for (auto each = snapshot_set.stored().rbegin(); each != snapshot_set.stored().rend(); ++each) {
    if (each->base.position.index < index && each->base.position.index >= raft.log().base().index)
      return install(*each);
  }
  if (snapshot_set.unloadable().empty() && !is_alone(raft)) return lose_state(why);
  const std::string advice = snapshot_set.unloadable().empty()
                                 ? std::string()
                                 : fmt::format(
                                       "; the snapshot at entry {} is not known to be damaged, and was kept: start a "
                                       "release that can load it, or check the disk",
                                       std::ranges::max(snapshot_set.unloadable()).value());
  state.stop_as_failed(index,
                       {why.code, "cannot restore the state machine from its snapshot: " + why.message + advice});
}

// The log is intact, so this node goes on voting and storing entries. Nothing is applied until a snapshot has come from
// the leader.
void Restorer::lose_state(const Error& why) {
  state.lose();
  applier.hold();
  repair.begin(why);
}

}  // namespace keel
