#include "rocksdb/database.hpp"

#include <sys/stat.h>

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "rocksdb/snapshot.hpp"

namespace keel {
namespace {

const std::string raft_family = "keel";

std::string entry_key(Index index) {
  std::string key = "e";
  for (int shift = 56; shift >= 0; shift -= 8)
    key += static_cast<char>(index.value() >> shift);
  return key;
}
Index index_of(std::string_view key) {
  std::uint64_t index = 0;
  for (const char byte : key.substr(1))
    index = index << 8 | static_cast<unsigned char>(byte);
  return Index(index);
}

std::string_view text(ByteView bytes) { return {reinterpret_cast<const char*>(bytes.data()), bytes.size()}; }
ByteView bytes(const rocksdb::Slice& slice) { return std::as_bytes(std::span(slice.data(), slice.size())); }

// What RocksDB creates before CURRENT, which names the database's first manifest.
bool may_precede_database(const std::string& name) {
  return name == "LOCK" || name == "IDENTITY" || name.starts_with("LOG") || name == "MANIFEST-000001" ||
         name.ends_with(".dbtmp");
}

Result<bool> is_empty(rocksdb::DB& db, rocksdb::ColumnFamilyHandle* family, const std::filesystem::path& path) {
  const std::unique_ptr<rocksdb::Iterator> at(db.NewIterator({}, family));
  at->SeekToFirst();
  if (!at->status().ok()) return std::unexpected(error_of(at->status(), path));
  return !at->Valid();
}

std::unexpected<Error> not_ours(const std::filesystem::path& path) {
  return fail(ErrorCode::invalid, path.string() + " is a database without a log of Keel: use another directory");
}

}  // namespace

// Damage in RocksDB's write-ahead log looks like an interrupted write; in its tables it is reported. If this fails, that log
// still has everything.
RocksdbDatabase::~RocksdbDatabase() {
  if (open_ != nullptr && !error_) open_->db->Flush({}, open_->handles).PermitUncheckedError();
}

Result<bool> RocksdbDatabase::open() {
  for (const std::string& name : options_.column_families) {
    if (name == raft_family || name == rocksdb::kDefaultColumnFamilyName || name.empty())
      return keel::fail(ErrorCode::invalid, fmt::format("'{}' cannot be a column family of the application", name));
  }
  if (auto checked = check_existing(); !checked) return std::unexpected(std::move(checked).error());
  ::mkdir(options_.directory.c_str(), 0700);  // RocksDB would let everybody read it; it reports errors
  if (auto connected = connect(); !connected) return std::unexpected(std::move(connected).error());
  tables_.emplace(open_, pending_);
  return is_empty(*open_->db, open_->raft, options_.directory);
}

// Refuses the data of others, and a database that lost the file from which it is found: RocksDB would begin a new one there.
Result<void> RocksdbDatabase::check_existing() const {
  const std::string path = options_.directory.string();
  std::error_code none;
  if (!std::filesystem::exists(options_.directory / "CURRENT", none)) {
    for (const auto& each : std::filesystem::directory_iterator(options_.directory, none)) {
      if (may_precede_database(each.path().filename().string())) continue;
      return keel::fail(ErrorCode::invalid,
                        fmt::format("{} has files, but not the file CURRENT of a RocksDB database: use another "
                                    "directory or, if there was one, treat this node's data as lost "
                                    "(docs/operating.md)",
                                    path));
    }
    return {};
  }
  std::vector<std::string> found;
  const auto listed = rocksdb::DB::ListColumnFamilies(options(), path, &found);
  if (!listed.ok()) return std::unexpected(error_of(listed, options_.directory));
  const bool is_ours = std::ranges::find(found, raft_family) != found.end();
  for (const std::string& name : found) {
    if (name == raft_family || name == rocksdb::kDefaultColumnFamilyName) continue;
    if (!is_ours) return not_ours(options_.directory);
    if (std::ranges::find(options_.column_families, name) != options_.column_families.end()) continue;
    return keel::fail(
        ErrorCode::invalid,
        fmt::format("{} has the column family '{}': add it to RocksdbOptions::column_families", path, name));
  }
  if (is_ours) return {};

  rocksdb::DB* db = nullptr;
  const auto opened = rocksdb::DB::OpenForReadOnly(options(), path, &db);
  const std::unique_ptr<rocksdb::DB> owned(db);
  if (!opened.ok()) return std::unexpected(error_of(opened, options_.directory));
  const auto empty = is_empty(*db, db->DefaultColumnFamily(), options_.directory);
  if (!empty) return std::unexpected(empty.error());
  return *empty ? Result<void>() : not_ours(options_.directory);  // or interrupted while it was created
}

rocksdb::Options RocksdbDatabase::options() const {
  rocksdb::Options options;
  options.info_log_level = rocksdb::WARN_LEVEL;
  options.keep_log_file_num = 5;
  options.stats_dump_period_sec = 0;
  options.stats_persist_period_sec = 0;
  if (options_.configure) options_.configure(options);
  options.create_if_missing = true;
  options.create_missing_column_families = true;
  // A crash leaves a prefix of what was written. What is found is copied to other files, and synced there.
  options.wal_recovery_mode = rocksdb::WALRecoveryMode::kPointInTimeRecovery;
  options.avoid_flush_during_recovery = false;
  options.manual_wal_flush = false;
  options.recycle_log_file_num = 0;
  options.max_bgerror_resume_count = 0;  // a failed sync is final (H50)
  return options;
}

Result<void> RocksdbDatabase::connect() {
  const rocksdb::Options all = options();
  // Raft's comes first: a crash while they are created leaves no others without it.
  std::vector<rocksdb::ColumnFamilyDescriptor> wanted{{rocksdb::kDefaultColumnFamilyName, all}, {raft_family, all}};
  for (const std::string& name : options_.column_families)
    wanted.emplace_back(name, all);
  auto open = std::make_shared<OpenRocksdb>();
  open->path = options_.directory;
  rocksdb::DB* db = nullptr;
  const auto opened = rocksdb::DB::Open(all, options_.directory.string(), wanted, &open->handles, &db);
  if (!opened.ok()) {
    Error error = error_of(opened, options_.directory);
    if (error.message.contains("/LOCK")) {
      error = {ErrorCode::locked, fmt::format("{}: the database is still open, in this or another program: close it",
                                              options_.directory.string())};
    }
    return std::unexpected(std::move(error));
  }
  open->db.reset(db);
  open->raft = open->handles[1];
  for (std::size_t i = 0; i < options_.column_families.size(); ++i)
    open->families.emplace(options_.column_families[i], open->handles[i + 2]);
  open_ = std::move(open);
  return {};
}

Result<void> RocksdbDatabase::status() const {
  return error_ ? Result<void>(std::unexpected(*error_)) : Result<void>();
}

void RocksdbDatabase::fail(Error error) {
  if (!error_) error_ = std::move(error);
}

void RocksdbDatabase::check(const rocksdb::Status& status) {
  if (!status.ok()) fail(error_of(status, options_.directory));
}

// What the other face wrote before is synced too: it is earlier in the same write-ahead log.
bool RocksdbDatabase::commit() {
  if (error_ || pending_.GetWriteBatch()->Count() == 0) return false;
  rocksdb::WriteOptions options;
  options.sync = face_ == Face::log;
  check(open_->db->Write(options, pending_.GetWriteBatch()));
  pending_.Clear();
  return options.sync;
}

void RocksdbDatabase::append(Index index, ByteView frame) {
  if (!error_) check(pending_.Put(open_->raft, entry_key(index), text(frame)));
}

std::uint64_t RocksdbDatabase::remove(IndexRange range) {
  std::uint64_t removed = 0;
  scan(range, [&removed](Index, ByteView frame) {
    removed += frame.size();
    return true;
  });
  for (Index at = range.first; at <= range.last && !error_; ++at)
    check(pending_.Delete(open_->raft, entry_key(at)));
  return removed;
}

void RocksdbDatabase::scan(IndexRange range, const Take& take) {
  if (error_) return;
  const std::string end = entry_key(range.last);
  const std::unique_ptr<rocksdb::Iterator> at(
      pending_.NewIteratorWithBase(open_->raft, open_->db->NewIterator({}, open_->raft)));
  for (at->Seek(entry_key(range.first)); at->Valid() && at->key().ToStringView() <= end; at->Next()) {
    if (!take(index_of(at->key().ToStringView()), bytes(at->value()))) break;
  }
  check(at->status());
}

void RocksdbDatabase::save(std::string_view name, ByteView value) {
  if (!error_) check(pending_.Put(open_->raft, "s" + std::string(name), text(value)));
}

std::vector<std::byte> RocksdbDatabase::load(std::string_view name) {
  if (error_) return {};
  std::string value;
  const auto found = pending_.GetFromBatchAndDB(open_->db.get(), {}, open_->raft, "s" + std::string(name), &value);
  if (!found.IsNotFound()) check(found);
  const ByteView view = bytes(value);
  return {view.begin(), view.end()};
}

void RocksdbDatabase::erase(std::string_view name) {
  if (!error_) check(pending_.Delete(open_->raft, "s" + std::string(name)));
}

std::vector<std::string> RocksdbDatabase::names(std::string_view prefix) {
  std::vector<std::string> names;
  if (error_) return names;
  const std::string first = "s" + std::string(prefix);
  const std::unique_ptr<rocksdb::Iterator> at(
      pending_.NewIteratorWithBase(open_->raft, open_->db->NewIterator({}, open_->raft)));
  for (at->Seek(first); at->Valid() && at->key().starts_with(first); at->Next())
    names.emplace_back(at->key().ToStringView().substr(1));
  check(at->status());
  return names;
}

Reply RocksdbDatabase::run(const Command& command) {
  const std::size_t before = pending_.GetDataSize();
  pending_.SetSavePoint();
  Result<Reply> reply = call([&] { return options_.execute(*tables_, command); });
  if (auto used = tables_->take_status(); !used) {
    if (used.error().code != ErrorCode::invalid) fail(used.error());  // other replicas may not have this error
    reply = std::unexpected(std::move(used).error());
  }
  // To undo costs as much as all commands of this round.
  const bool undo = !reply && pending_.GetDataSize() != before;
  check(undo ? pending_.RollbackToSavePoint() : pending_.PopSavePoint());
  return reply ? std::move(*reply) : std::move(reply.error().message);
}

void RocksdbDatabase::clear_families() {
  commit();
  rocksdb::WriteBatch batch;
  for (const auto& [name, family] : open_->families) {
    const std::unique_ptr<rocksdb::Iterator> at(open_->db->NewIterator({}, family));
    at->SeekToLast();
    check(at->status());
    if (!at->Valid()) continue;
    check(batch.DeleteRange(family, "", at->key()));
    check(batch.Delete(family, at->key()));
  }
  if (!error_) check(open_->db->Write({}, &batch));
}

std::unique_ptr<Dump> RocksdbDatabase::dump() { return std::make_unique<RocksdbDump>(open_); }
std::unique_ptr<Load> RocksdbDatabase::load_snapshot() { return std::make_unique<RocksdbLoad>(*this, *tables_); }

}  // namespace keel
