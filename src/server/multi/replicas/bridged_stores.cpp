#include "server/multi/replicas/bridged_stores.hpp"

#include <algorithm>

#include "runtime/port/function_source.hpp"

namespace keel::multi {

GroupStores::GroupStores(shared::SharedLog& shared, GroupId group, bool is_bridged)
    : log(shared, group), snapshots(shared, group), is_new(log.stats().last == Index()) {
  if (is_bridged) contents = std::make_unique<Contents>(Contents{log.open(), snapshots.open(), log.stats()});
}

void GroupStores::close() {
  log.close();
  snapshots.close();
}

std::unique_ptr<SnapshotSource> make_bridged_source(Bridge& bridge, std::weak_ptr<SnapshotSource> source) {
  const auto pending = std::make_shared<FunctionSource::Done>();
  return std::make_unique<FunctionSource>([&bridge, source, pending](std::size_t max_bytes, FunctionSource::Done done) {
    *pending = std::move(done);
    auto answer = [&bridge, weak = std::weak_ptr(pending)](Result<std::vector<std::byte>> piece) {
      bridge.to_host.send([weak, piece = std::move(piece)]() mutable {
        const auto waiting = weak.lock();
        if (waiting != nullptr && *waiting) std::exchange(*waiting, nullptr)(std::move(piece));
      });
    };
    bridge.to_loop.send([source, max_bytes, answer] {
      const auto live = source.lock();
      if (live == nullptr) return answer(fail(ErrorCode::stopping, "the replica has stopped"));
      try {
        live->read(max_bytes, answer);
      } catch (const std::exception& thrown) {
        answer(fail(ErrorCode::failed, std::string("the state machine's snapshot threw: ") + thrown.what()));
      } catch (...) {
        answer(fail(ErrorCode::failed, "the state machine's snapshot threw an unknown exception"));
      }
    });
  });
}

BridgedLog::BridgedLog(Bridge& bridge, SpaceLedger& ledger, std::shared_ptr<GroupStores> stores)
    : bridge_(bridge), ledger_(ledger), stores_(std::move(stores)), stats_(stores_->contents->stats) {}

// The host closes the stores of a replica that it removes. A write that was on its way must not follow the removal.
void BridgedLog::write(WriteBatch batch, Completion<void> done) {
  std::uint64_t bytes = 0;
  for (const Entry& entry : batch.entries)
    bytes += entry.payload.frame().size();
  SpaceLedger::Reservation reserved = ledger_.reserve_entries();
  reserved.set(bytes);
  if (batch.reset_to) stats_.last = batch.reset_to->position.index;
  if (batch.truncate_from) stats_.last = std::min(stats_.last, batch.truncate_from->previous());
  stats_.last += batch.entries.size();
  auto written = held_.hold<LogStats>(bridge_.to_loop, [this, done = std::move(done)](Result<LogStats> after) mutable {
    if (after) {
      after->last = stats_.last;
      stats_ = *after;
    }
    done(after ? Result<void>() : std::unexpected(std::move(after).error()));
  });
  bridge_.to_host.send([reserved = std::move(reserved), stores = stores_, batch = std::move(batch),
                        written = std::move(written)]() mutable {
    shared::GroupLog& log = stores->log;
    if (!log.is_open()) return;
    log.write(std::move(batch), [&log, written = std::move(written)](const Result<void>& result) mutable {
      written(result ? Result<LogStats>(log.stats()) : std::unexpected(result.error()));
    });
    reserved.set(0);
  });
}

void BridgedLog::read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) {
  bridge_.to_host.send(
      [stores = stores_, range, max_bytes, done = held_.hold(bridge_.to_loop, std::move(done))]() mutable {
        if (stores->log.is_open()) stores->log.read(range, max_bytes, std::move(done));
      });
}

void BridgedLog::replace(Entry entry, Completion<void> done) {
  bridge_.to_host.send(
      [stores = stores_, entry = std::move(entry), done = held_.hold(bridge_.to_loop, std::move(done))]() mutable {
        if (stores->log.is_open()) stores->log.replace(std::move(entry), std::move(done));
      });
}

LogStats BridgedLog::stats() const {
  LogStats stats = stats_;
  stats.room = stats.room_from_keel = stats.left = stats.free_bytes = ledger_.reported_bytes();
  return stats;
}

void BridgedLog::close() {
  held_.clear();
  bridge_.to_host.send([stores = stores_] { stores->log.close(); });
}

template <class Call>
void BridgedSnapshots::on_host(Call call) {
  bridge_.to_host.send([stores = stores_, call = std::move(call)]() mutable {
    if (stores->snapshots.is_open()) call(stores->snapshots);
  });
}

void BridgedSnapshots::save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) {
  source_ = std::move(source);
  auto saved =
      held_.hold<SnapshotInfo>(bridge_.to_loop, [this, done = std::move(done)](Result<SnapshotInfo> result) mutable {
        source_.reset();
        done(std::move(result));
      });
  on_host([base = std::move(base), source = make_bridged_source(bridge_, source_), saved = std::move(saved)](
              SnapshotStore& store) mutable { store.save(std::move(base), std::move(source), std::move(saved)); });
}

void BridgedSnapshots::read(Index index, std::uint64_t offset, std::size_t max_bytes,
                            Completion<std::vector<std::byte>> done) {
  on_host([=, done = held_.hold(bridge_.to_loop, std::move(done))](SnapshotStore& store) mutable {
    store.read(index, offset, max_bytes, std::move(done));
  });
}

void BridgedSnapshots::drop(Index index, Completion<void> done) {
  on_host([index, done = held_.hold(bridge_.to_loop, std::move(done))](SnapshotStore& store) mutable {
    store.drop(index, std::move(done));
  });
}

void BridgedSnapshots::close() {
  held_.clear();
  source_.reset();
  on_host([](SnapshotStore& store) { store.close(); });
}

}  // namespace keel::multi
