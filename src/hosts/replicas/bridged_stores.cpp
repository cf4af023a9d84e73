#include "hosts/replicas/bridged_stores.hpp"

#include <algorithm>

#include "core/raft/only_entries.hpp"
#include "runtime/port/function_source.hpp"

namespace keel::multi {

GroupStores::GroupStores(shared::SharedLog& shared, GroupId group, bool is_bridged)
    : whole_log(shared), log(shared, group), snapshots(shared, group), is_new(log.stats().last == Index()) {
  if (is_bridged)
    contents = std::make_unique<Contents>(Contents{log.open(), snapshots.open(), log.stats(), shared.chunk_bytes()});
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

// The bundle with the appends of a loop's groups. It returns to the loop when all of them are durable.
class BridgedLog::Appends {
 public:
  Appends(Bridge& bridge, SpaceLedger& ledger) : bridge_(bridge), reserved_(ledger.reserve_entries()) {}

  void add(const std::shared_ptr<GroupStores>& stores, shared::PackedRun&& run, Completion<void>&& done) {
    // The first append waits for the last, and the space of all counts twice during `unpack`.
    constexpr std::size_t enough_bytes = 128u << 10;
    reserved_.set(reserved_.bytes() + run.frames.size());
    items_.push_back({stores, std::move(run), std::move(done)});
    if (reserved_.bytes() >= enough_bytes) bridge_.to_host.close_bundles();
  }

  void unpack() {
    for (const Item& item : items_)
      item.stores->log.prefetch();
    shared::SharedLog* log = nullptr;
    for (Item& item : items_) {
      if (!item.stores->log.is_open()) continue;
      item.log_bytes = item.stores->log.append_packed(std::move(item.run));
      log = &item.stores->whole_log;
    }
    if (log == nullptr) return;
    log->end_appends([log, &to_loop = bridge_.to_loop, items = std::move(items_)](const Result<void>& result) mutable {
      to_loop.send(
          [items = std::move(items), result, stats = log->stats()]() mutable { complete(items, result, stats); });
    });
  }

 private:
  struct Item {
    std::shared_ptr<GroupStores> stores;
    shared::PackedRun run;
    Completion<void> done;
    std::optional<std::uint64_t> log_bytes = {};  // of the group, after this append; empty if it was not written
  };

  static void complete(std::vector<Item>& items, const Result<void>& result, const LogStats& stats) {
    const auto common = std::make_shared<const LogStats>(stats);
    run_for_each(items, [&](Item& item) {
      BridgedLog* const log = item.stores->bridged;
      if (log == nullptr || !item.log_bytes) return;
      log->bytes_ = *item.log_bytes;
      log->common_ = common;
      item.done(result);
    });
  }

  Bridge& bridge_;
  SpaceLedger::Reservation reserved_;
  std::vector<Item> items_;
};

BridgedLog::BridgedLog(Bridge& bridge, SpaceLedger& ledger, std::shared_ptr<GroupStores> stores)
    : bridge_(bridge),
      ledger_(ledger),
      stores_(std::move(stores)),
      chunk_bytes_(stores_->contents->chunk_bytes),
      first_(stores_->contents->stats.first),
      last_(stores_->contents->stats.last),
      bytes_(stores_->contents->stats.bytes),
      common_(std::make_shared<const LogStats>(stores_->contents->stats)) {
  stores_->bridged = this;
}

void BridgedLog::write(WriteBatch batch, Completion<void> done) {
  if (has_only_entries(batch)) return append(batch.entries, held_.hold(std::move(done)));
  write_as_task(std::move(batch), std::move(done));
}

void BridgedLog::append(std::span<const Entry> entries, Completion<void>&& done) {
  if (auto run = shared::pack_run(entries, last_, chunk_bytes_)) {
    last_ = run->entries.last;
    return bridge_.to_host.bundle<Appends>(bridge_, ledger_).add(stores_, std::move(*run), std::move(done));
  }
  WriteBatch batch;
  batch.entries.assign(entries.begin(), entries.end());
  write_as_task(std::move(batch), std::move(done));
}

// The host closes the stores of a replica that it removes. A write that was on its way must not follow the removal.
void BridgedLog::write_as_task(WriteBatch batch, Completion<void> done) {
  std::uint64_t bytes = 0;
  for (const Entry& entry : batch.entries)
    bytes += entry.payload.frame().size();
  SpaceLedger::Reservation reserved = ledger_.reserve_entries();
  reserved.set(bytes);
  if (batch.reset_to) last_ = batch.reset_to->position.index;
  if (batch.truncate_from) last_ = std::min(last_, batch.truncate_from->previous());
  last_ += batch.entries.size();
  auto written = held_.hold<LogStats>(bridge_.to_loop, [this, done = std::move(done)](Result<LogStats> after) mutable {
    if (after) {
      first_ = after->first;
      bytes_ = after->bytes;
      common_ = std::make_shared<const LogStats>(*after);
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
  LogStats stats = *common_;
  stats.first = first_;
  stats.last = last_;
  stats.bytes = bytes_;
  stats.left = stats.free_bytes = ledger_.reported_bytes();
  return stats;
}

void BridgedLog::close() {
  stores_->bridged = nullptr;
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
