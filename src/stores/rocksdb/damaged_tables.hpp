#pragma once

#include <rocksdb/db.h>
#include <rocksdb/listener.h>

#include <atomic>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "stores/rocksdb/table_parity.hpp"
#include "stores/storage/database/range_database.hpp"

namespace keel {

// The tables of a database with damage that their parity cannot restore. As a listener of that database, it gives each
// table its parity, and keeps a compaction that meets damage from stopping all writes. Any thread may call any function,
// but only one `watch`.
class DamagedTables final : public rocksdb::EventListener {
 public:
  using Span = RangeDatabase::Span;

  // Replaces `options.env`. The database must be closed before this object is destroyed.
  DamagedTables(rocksdb::Options& options, const std::filesystem::path& folder);

  [[nodiscard]] TableParity& parity() const { return *parity_; }
  // Returns whether `status` is about damage in a table, which parity has now restored.
  [[nodiscard]] bool restore(const rocksdb::Status& status);
  // Restores or remembers the table if `status` is about damage in one, and returns whether it is.
  bool note(const rocksdb::Status& status);
  // The numbers of the damaged tables that have no key in the span. An iterator would still read their first blocks.
  [[nodiscard]] std::set<std::uint64_t> outside(rocksdb::DB& db, const Span& span);

  // These three are as in RangeDatabase.
  [[nodiscard]] std::vector<RangeDatabase::Damage> watch(rocksdb::DB& db);
  [[nodiscard]] rocksdb::Status check(rocksdb::DB& db, std::uint64_t number, const Span& span);
  [[nodiscard]] rocksdb::Status discard(rocksdb::DB& db, std::uint64_t number, const std::vector<Span>& kept);

  void OnBackgroundError(rocksdb::BackgroundErrorReason reason, rocksdb::Status* error) override;
  void OnTableFileCreated(const rocksdb::TableFileCreationInfo& table) override;
  void OnTableFileDeleted(const rocksdb::TableFileDeletionInfo& table) override { parity_->forget(table.file_path); }

 private:
  struct Table {
    std::string message;
    std::string path = {};  // empty until `locate` has found the table
    Span bounds = {};
  };

  void locate(rocksdb::DB& db);
  [[nodiscard]] std::optional<Table> find(std::uint64_t number) const;
  void pace_compactions(rocksdb::DB& db);

  const std::shared_ptr<TableParity> parity_;
  const std::unique_ptr<rocksdb::Env> env_;
  mutable std::mutex mutex_;  // guards `tables_`; never held while the database is called
  std::map<std::uint64_t, Table> tables_;
  std::atomic<bool> has_any_ = false;
  std::atomic<bool> has_failed_compaction_ = false;
  int watches_to_pause_ = 0;  // compactions are off until this is 0
};

}  // namespace keel
