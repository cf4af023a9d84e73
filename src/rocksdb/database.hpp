#pragma once

#include "rocksdb/tables.hpp"
#include "storage/database/database.hpp"

namespace keel {

// The log, Raft's state and the application's state in one RocksDB database. Raft has the column family `keel`, with the keys
//
//   'e' and the index, highest byte first      an entry's frame
//   's' and the name                           a value of Raft's state
class RocksdbDatabase final : public StateDatabase {
 public:
  explicit RocksdbDatabase(const RocksdbOptions& options) : options_(options) {}
  ~RocksdbDatabase() override;

  [[nodiscard]] const std::shared_ptr<OpenRocksdb>& open_database() const { return open_; }

  [[nodiscard]] const std::filesystem::path& path() const override { return options_.directory; }
  Result<bool> open() override;
  [[nodiscard]] Result<void> status() const override;
  void fail(Error error) override;

  void begin(Face face) override { face_ = face; }
  bool commit() override;
  [[nodiscard]] Space space() const override { return disk_space(options_.directory / "CURRENT"); }

  void append(Index index, ByteView frame) override;
  std::uint64_t remove(IndexRange range) override;
  void scan(IndexRange range, const Take& take) override;
  void save(std::string_view name, ByteView value) override;
  std::vector<std::byte> load(std::string_view name) override;

  [[nodiscard]] Reply run(const Command& command) override;
  void erase(std::string_view name) override;
  [[nodiscard]] std::vector<std::string> names(std::string_view prefix) override;
  [[nodiscard]] std::unique_ptr<Dump> dump() override;
  [[nodiscard]] std::unique_ptr<Load> load_snapshot() override;

  // Deletes everything that the application has, after what the current transaction did before.
  void clear_families();

 private:
  Result<void> check_existing() const;
  [[nodiscard]] rocksdb::Options options() const;
  Result<void> connect();
  void check(const rocksdb::Status& status);

  const RocksdbOptions& options_;
  std::shared_ptr<OpenRocksdb> open_;
  std::optional<RocksdbTables> tables_;
  rocksdb::WriteBatchWithIndex pending_{rocksdb::BytewiseComparator(), 0, true};
  Face face_ = Face::log;
  std::optional<Error> error_;
};

}  // namespace keel
