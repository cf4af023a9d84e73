#pragma once

#include "stores/rocksdb/tables.hpp"
#include "stores/rocksdb/walk.hpp"
#include "stores/storage/database/database.hpp"

// A snapshot of the application's column families: keys and values, ordered by family and key.
// docs/internals/formats-storage.md
// describes the bytes.
namespace keel {

class RocksdbDatabase;

class RocksdbDump final : public Dump {
 public:
  RocksdbDump(std::shared_ptr<OpenRocksdb> open, std::uint32_t format_level);

 private:
  bool write_more() override;
  [[nodiscard]] Result<void> status() const override { return walk_.status(); }

  RocksdbWalk walk_;
  std::string family_;  // of the last record
};

class RocksdbLoad final : public Load {
 public:
  RocksdbLoad(RocksdbDatabase& db, RocksdbTables& tables) : db_(db), tables_(tables) {}
  Result<void> begin() override;
  Result<void> end() override;

 private:
  Result<void> run(ByteView record) override;

  RocksdbDatabase& db_;
  RocksdbTables& tables_;
  std::string family_;
  std::uint32_t format_level_ = 1;
};

// A hash of what a snapshot has, in the same order. A family without keys does not count.
class RocksdbDigester final : public Digester {
 public:
  explicit RocksdbDigester(std::shared_ptr<OpenRocksdb> open) : walk_(std::move(open)) {}
  [[nodiscard]] Result<std::optional<StateDigest>> step() override;

 private:
  RocksdbWalk walk_;
  StateDigest digest_;
};

}  // namespace keel
