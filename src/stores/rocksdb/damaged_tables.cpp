#include "stores/rocksdb/damaged_tables.hpp"

#include <rocksdb/convenience.h>
#include <rocksdb/metadata.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "stores/rocksdb/env_with_files.hpp"
#include "stores/rocksdb/open.hpp"
#include "stores/rocksdb/table_file.hpp"

namespace keel {
namespace {

constexpr int watches_between_attempts = 60;

// RocksDB names the table only in its message, as in "ranges/000012.sst".
std::optional<std::uint64_t> damaged_table_in(const rocksdb::Status& status) {
  if (!status.IsCorruption() || error_of(status, {}).code != ErrorCode::corrupt) return std::nullopt;
  const std::string message = status.ToString();
  const std::size_t end = message.rfind(".sst");
  if (end == std::string_view::npos) return std::nullopt;
  const std::string_view before = std::string_view(message).substr(0, end);
  const std::string_view digits = before.substr(before.find_last_not_of("0123456789") + 1);
  std::uint64_t number = 0;
  const bool is_number = std::from_chars(digits.data(), digits.data() + digits.size(), number).ec == std::errc();
  return is_number ? std::optional(number) : std::nullopt;
}

}  // namespace

DamagedTables::DamagedTables(rocksdb::Options& options, const std::filesystem::path& folder)
    : parity_(std::make_shared<TableParity>(options.env->GetFileSystem(), folder)),
      env_(std::make_unique<EnvWithFiles>(options.env, parity_)) {
  options.env = env_.get();
}

void DamagedTables::OnTableFileCreated(const rocksdb::TableFileCreationInfo& table) {
  if (table.status.ok() && table.file_size > 0) parity_->protect(table.file_path);
}

bool DamagedTables::restore(const rocksdb::Status& status) {
  const auto number = damaged_table_in(status);
  return number && !find(*number) && parity_->restore(parity_->path_of(*number));
}

// A second reader may report a table that was just restored. DamageRepair finds no loss there, and has it dropped from
// the list.
bool DamagedTables::note(const rocksdb::Status& status) {
  const auto number = damaged_table_in(status);
  if (!number || restore(status)) return number.has_value();
  const std::scoped_lock lock(mutex_);
  tables_.try_emplace(*number, Table{status.ToString()});
  has_any_ = true;
  return true;
}

// Such a compaction has changed nothing, and RocksDB tries it again.
void DamagedTables::OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) {
  if (reason != rocksdb::BackgroundErrorReason::kCompaction || !note(*error)) return;
  has_failed_compaction_ = true;
  *error = rocksdb::Status::OK();
}

// Also forgets the tables that the database no longer has.
void DamagedTables::locate(rocksdb::DB& db) {
  std::vector<rocksdb::LiveFileMetaData> files;
  db.GetLiveFilesMetaData(&files);
  const std::scoped_lock lock(mutex_);
  std::map<std::uint64_t, Table> live;
  for (const rocksdb::LiveFileMetaData& file : files) {
    const auto table = tables_.find(file.file_number);
    if (table == tables_.end()) continue;
    live[file.file_number] = {std::move(table->second.message),
                              file.directory + "/" + file.relative_filename,
                              {file.smallestkey, file.largestkey + '\0'}};
  }
  tables_ = std::move(live);
  has_any_ = !tables_.empty();
}

std::optional<DamagedTables::Table> DamagedTables::find(std::uint64_t number) const {
  const std::scoped_lock lock(mutex_);
  const auto table = tables_.find(number);
  return table == tables_.end() || table->second.path.empty() ? std::nullopt : std::optional(table->second);
}

std::set<std::uint64_t> DamagedTables::outside(rocksdb::DB& db, const Span& span) {
  std::set<std::uint64_t> numbers;
  if (!has_any_) return numbers;
  std::unique_lock lock(mutex_);
  if (std::ranges::any_of(tables_, [](const auto& each) { return each.second.path.empty(); })) {
    lock.unlock();
    locate(db);
    lock.lock();
  }
  for (const auto& [number, table] : tables_) {
    if (!table.path.empty() && !table.bounds.overlaps(span)) numbers.insert(number);
  }
  return numbers;
}

std::vector<RangeDatabase::Damage> DamagedTables::watch(rocksdb::DB& db) {
  if (has_any_) locate(db);
  pace_compactions(db);
  std::vector<RangeDatabase::Damage> found;
  const std::scoped_lock lock(mutex_);
  for (const auto& [number, table] : tables_) {
    if (!table.path.empty()) found.push_back({number, table.bounds, table.message});
  }
  return found;
}

// RocksDB would repeat the compaction every second, and slow down all writes while it lags. That may last, because the
// last copy of a range keeps its damaged table.
void DamagedTables::pace_compactions(rocksdb::DB& db) {
  const bool was_paused = watches_to_pause_ > 0;
  const bool has_failed = has_failed_compaction_.exchange(false);
  watches_to_pause_ = !has_any_ ? 0 : was_paused ? watches_to_pause_ - 1 : has_failed ? watches_between_attempts : 0;
  if (was_paused == (watches_to_pause_ > 0)) return;
  // The change holds even if the disk has no space to record it.
  db.SetOptions({{"disable_auto_compactions", was_paused ? "false" : "true"}}).PermitUncheckedError();
}

rocksdb::Status DamagedTables::check(rocksdb::DB& db, std::uint64_t number, const Span& span) {
  const std::optional<Table> table = find(number);
  if (!table || !table->bounds.overlaps(span)) return {};
  TableFile file(db.GetOptions(), table->path);
  const rocksdb::Status opened = file.open_as_database();
  return opened.ok() ? file.check(span) : opened;
}

// A table that cannot be opened has lost all its keys. RocksDB deletes it with all others inside its bounds, unless it is
// in level 0 or a compaction is trying to read it.
rocksdb::Status DamagedTables::discard(rocksdb::DB& db, std::uint64_t number, const std::vector<Span>& kept) {
  const std::optional<Table> table = find(number);
  if (!table) return {};
  TableFile file(db.GetOptions(), table->path);
  rocksdb::Status status = file.open_as_database();
  if (status.ok()) {
    status = file.blank_damaged_blocks(kept);
    if (status.ok()) parity_->protect(table->path);
    const std::scoped_lock lock(mutex_);
    if (status.ok()) tables_.erase(number);
    return status;
  }
  const auto overlaps = [&](const Span& span) { return table->bounds.overlaps(span); };
  if (!status.IsCorruption() || std::ranges::any_of(kept, overlaps)) return status;
  const rocksdb::Slice begin(table->bounds.begin);
  const rocksdb::Slice end(table->bounds.end);
  if (auto deleted = rocksdb::DeleteFilesInRange(&db, db.DefaultColumnFamily(), &begin, &end, false); !deleted.ok())
    return deleted;
  locate(db);
  return find(number) ? status : rocksdb::Status();
}

}  // namespace keel
