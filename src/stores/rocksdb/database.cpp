#include "stores/rocksdb/database.hpp"

#include <rocksdb/convenience.h>

#include <utility>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"
#include "keel/rocksdb/rocksdb_store.hpp"
#include "runtime/machine/default_release.hpp"
#include "runtime/machine/timer_table.hpp"
#include "stores/rocksdb/iterator.hpp"
#include "stores/rocksdb/keys.hpp"
#include "stores/rocksdb/snapshot.hpp"

namespace keel {
namespace {

// A restore flushes the memtables at this size, whatever write_buffer_size allows.
constexpr std::uint64_t restore_memtable_bytes = 16u << 20;
constexpr std::uint64_t memtable_bytes_per_key = 48;
// More entries than this are removed as a range. Many ranges would slow reads; many single keys need memory.
constexpr std::uint64_t max_single_removals = 20'000;

ByteView bytes(const rocksdb::Slice& slice) { return std::as_bytes(std::span(slice.data(), slice.size())); }

}  // namespace

// Flushes the memtables, because RocksDB reports damage in its tables, while damage in its write-ahead log looks like
// an interrupted write. If the flush fails, the write-ahead log still has everything.
RocksdbDatabase::~RocksdbDatabase() {
  if (open_ != nullptr && !has_failed()) open_->flush().PermitUncheckedError();
}

Result<bool> RocksdbDatabase::open() {
  KEEL_ASSIGN(open_, open_rocksdb(options_));
  tables_.emplace(*open_, pending_);
  space_.emplace(*open_);
  KEEL_ASSIGN(const auto has_log, open_->has_keys({open_->raft, {}}));
  return !has_log;
}

void RocksdbDatabase::check(const rocksdb::Status& status) {
  if (!status.ok()) fail(error_of(status, options_.directory));
}

// A commit of the log also syncs the machine's earlier writes, which are in the same write-ahead log.
bool RocksdbDatabase::commit() { return write_pending(face_ == Face::log); }

bool RocksdbDatabase::write_pending(bool sync) {
  rocksdb::WriteBatch& batch = *pending_.GetWriteBatch();
  if (has_failed() || batch.Count() == 0) return false;
  rocksdb::WriteOptions options;
  options.sync = sync;
  check(open_->db->Write(options, &batch));
  if (open_->is_restoring) restored_bytes_ += batch.GetDataSize() + batch.Count() * memtable_bytes_per_key;
  if (restored_bytes_ >= restore_memtable_bytes && !has_failed()) {
    restored_bytes_ = 0;
    check(open_->flush());
  }
  if (!has_failed()) check(space_->written(batch.GetDataSize()));
  pending_.Clear();
  return sync;
}

void RocksdbDatabase::append(Index index, ByteView frame) {
  if (!has_failed()) check(pending_.Put(open_->raft, entry_key(index), as_text(frame)));
}

std::uint64_t RocksdbDatabase::remove(IndexRange range) {
  const std::uint64_t removed = frame_bytes_in(range);
  space_->count_removed_entries(removed);
  if (range.last >= range.first + max_single_removals && !has_failed()) {
    // Reads do not see the range deletion before the commit. The log asks only for entries that it has.
    check(pending_.GetWriteBatch()->DeleteRange(open_->raft, entry_key(range.first), entry_key(range.last.next())));
    return removed;
  }
  for (Index at = range.first; at <= range.last && !has_failed(); ++at)
    check(pending_.Delete(open_->raft, entry_key(at)));
  return removed;
}

void RocksdbDatabase::scan(IndexRange range, const Take& take) {
  if (has_failed()) return;
  rocksdb::ReadOptions options;
  options.fill_cache = false;
  const std::unique_ptr<rocksdb::Iterator> at(
      pending_.NewIteratorWithBase(open_->raft, checked_iterator(*open_->db, options, open_->raft).release()));
  for (at->Seek(entry_key(range.first)); at->Valid() && at->key().starts_with("e"); at->Next()) {
    const Index index = index_of_key(at->key().ToStringView());
    if (index > range.last || !take(index, bytes(at->value()))) break;
  }
  check(at->status());
}

void RocksdbDatabase::save(std::string_view name, ByteView value) {
  if (!has_failed()) check(pending_.Put(open_->raft, value_key(name), as_text(value)));
}

std::vector<std::byte> RocksdbDatabase::load(std::string_view name) {
  if (has_failed()) return {};
  std::string value;
  const auto found = pending_.GetFromBatchAndDB(open_->db.get(), {}, open_->raft, value_key(name), &value);
  if (!found.IsNotFound()) check(found);
  const ByteView view = bytes(value);
  return {view.begin(), view.end()};
}

void RocksdbDatabase::erase(std::string_view name) {
  if (!has_failed()) check(pending_.Delete(open_->raft, value_key(name)));
}

std::vector<std::string> RocksdbDatabase::names(std::string_view prefix) {
  std::vector<std::string> names;
  if (has_failed()) return names;
  const std::string first = value_key(prefix);
  const std::unique_ptr<rocksdb::Iterator> at(
      pending_.NewIteratorWithBase(open_->raft, checked_iterator(*open_->db, {}, open_->raft).release()));
  // In another order than that of the bytes, keys with one prefix need not be neighbours.
  for (open_->is_bytewise ? at->Seek(first) : at->SeekToFirst(); at->Valid(); at->Next()) {
    if (at->key().starts_with(first)) {
      names.emplace_back(at->key().ToStringView().substr(1));
    } else if (open_->is_bytewise) {
      break;
    }
  }
  check(at->status());
  return names;
}

Replies RocksdbDatabase::run_batch(std::span<const Command> commands, const CommitThrough& /*unused*/) {
  Replies replies;
  replies.reserve(commands.size());
  for (const Command& command : commands)
    replies.push_back(run(command));
  return replies;
}

Reply RocksdbDatabase::run(const Command& command) {
  Command claimed = command;
  if (has_failed() || !claimed.claim()) return {};
  const std::size_t before = pending_.GetDataSize();
  pending_.SetSavePoint();
  tables_->begin(command.format_level);
  Result<Reply> reply = call([&] { return options_.execute(*tables_, claimed); });
  if (auto failure = tables_->end()) {
    if (failure->is_local) fail(failure->error);
    reply = std::unexpected(std::move(failure->error));
  }
  if (has_failed()) return {};
  if (!reply) undo_timers_from(command);
  // A rollback is skipped if the command wrote nothing, because it costs as much as all commands of this round.
  const bool undo = !reply && pending_.GetDataSize() != before;
  check(undo ? pending_.RollbackToSavePoint() : pending_.PopSavePoint());
  return reply ? std::move(*reply) : std::move(reply.error().message);
}

// Deleting files frees their space for the new state at once. That ignores snapshots, and is not undone by a crash: so
// nobody may be reading, and what the transaction did before is synced first.
void RocksdbDatabase::begin_restore() {
  open_->is_restoring = true;
  write_pending(true);
  std::uint64_t readers = 1;
  open_->db->GetIntProperty(rocksdb::DB::Properties::kNumSnapshots, &readers);
  for (rocksdb::ColumnFamilyHandle* const family : open_->handles) {
    if (family != open_->raft && !has_failed()) clear(family, readers == 0);
  }
  write_pending(false);
}

void RocksdbDatabase::reset_state() {
  begin_restore();
  end_restore();
}

void RocksdbDatabase::clear(rocksdb::ColumnFamilyHandle* family, bool may_delete_files) {
  if (may_delete_files) check(rocksdb::DeleteFilesInRange(open_->db.get(), family, nullptr, nullptr));
  rocksdb::ReadOptions with_erased;  // such an iterator reports every error, and can move backward
  with_erased.ignore_range_deletions = true;
  const std::unique_ptr<rocksdb::Iterator> at(open_->db->NewIterator(with_erased, family));
  at->SeekToFirst();
  if (at->Valid()) {
    const std::string first = at->key().ToString();
    at->SeekToLast();
    if (at->Valid()) check(pending_.GetWriteBatch()->DeleteRange(family, first, at->key()));
    if (at->Valid()) check(pending_.Delete(family, at->key()));
  }
  check(at->status());
}

std::unique_ptr<Dump> RocksdbDatabase::dump(std::uint32_t format_level) {
  return std::make_unique<RocksdbDump>(open_, format_level);
}
std::unique_ptr<Load> RocksdbDatabase::load_snapshot() { return std::make_unique<RocksdbLoad>(*this, *tables_); }
std::unique_ptr<Digester> RocksdbDatabase::digester() { return std::make_unique<RocksdbDigester>(open_); }

RocksdbStore::RocksdbStore(RocksdbOptions options) : DatabaseStore(options.versions), options_(std::move(options)) {
  declare_code(*this, code_of(options_.execute));
}
RocksdbStore::~RocksdbStore() { forget_code(*this); }

std::unique_ptr<StateDatabase> RocksdbStore::make_database() const {
  return std::make_unique<RocksdbDatabase>(options_);
}

std::unique_ptr<RocksdbReader> RocksdbStore::reader() {
  const auto open = std::static_pointer_cast<RocksdbDatabase>(database());
  if (open == nullptr || open->open_database() == nullptr) return nullptr;
  return std::make_unique<RocksdbView>(open->open_database());
}

}  // namespace keel
