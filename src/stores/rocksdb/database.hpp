#pragma once

#include "stores/rocksdb/space.hpp"
#include "stores/rocksdb/tables.hpp"
#include "stores/storage/database/database.hpp"

namespace keel {

// The log, Raft's state and the application's state in one RocksDB database.
class RocksdbDatabase final : public StateDatabase {
 public:
  explicit RocksdbDatabase(const RocksdbOptions& options) : options_(options) {}
  ~RocksdbDatabase() override;

  [[nodiscard]] const std::shared_ptr<OpenRocksdb>& open_database() const { return open_; }

  [[nodiscard]] const std::filesystem::path& path() const override { return options_.directory; }
  [[nodiscard]] DatabaseKind kind() const override { return DatabaseKind::rocksdb; }
  Result<bool> open() override;
  Result<void> set_aside(std::string_view prefix) override;

  void begin(Face face) override { face_ = face; }
  bool commit() override;
  [[nodiscard]] Space space() const override { return space_->space(); }

  void append(Index index, ByteView frame) override;
  std::uint64_t remove(IndexRange range) override;
  void scan(IndexRange range, const Take& take) override;
  void save(std::string_view name, ByteView value) override;
  std::vector<std::byte> load(std::string_view name) override;

  [[nodiscard]] Replies run_batch(std::span<const Command> commands, const CommitThrough& /*unused*/) override;
  void erase(std::string_view name) override;
  [[nodiscard]] std::vector<std::string> names(std::string_view prefix) override;
  [[nodiscard]] std::unique_ptr<Dump> dump(std::uint32_t format_level) override;
  [[nodiscard]] std::unique_ptr<Load> load_snapshot() override;
  void reset_state() override;
  [[nodiscard]] std::unique_ptr<Digester> digester() override;

  // Deletes everything that the application has, after what the current transaction did before. Until `end_restore`,
  // readers find nothing, and the memtables are kept small.
  void begin_restore();
  void end_restore() { open_->is_restoring = false; }

 private:
  [[nodiscard]] Reply run(const Command& command);
  bool write_pending(bool sync);
  void clear(rocksdb::ColumnFamilyHandle* family, bool may_delete_files);
  void check(const rocksdb::Status& status);

  const RocksdbOptions& options_;
  std::shared_ptr<OpenRocksdb> open_;
  rocksdb::WriteBatchWithIndex pending_{rocksdb::BytewiseComparator(), 0, true};
  std::optional<RocksdbTables> tables_;
  std::optional<RocksdbSpace> space_;
  Face face_ = Face::log;
  std::uint64_t restored_bytes_ = 0;  // the bytes that a restore has put into the memtables since its last flush
};

}  // namespace keel
