// A snapshot of the application's column families: keys and values, ordered by family and key.
// docs/internals/formats-storage.md describes the bytes.
#pragma once

#include <rocksdb/snapshot.h>

#include <functional>

#include "stores/rocksdb/open.hpp"
#include "stores/rocksdb/tables.hpp"
#include "stores/storage/database/database.hpp"

namespace keel {

// Visits the application's state as it was at the construction, ordered by family and key, in steps of about a
// millisecond. Between steps it holds no iterator, which would keep memtables in memory and old files on the disk.
class RocksdbWalk {
 public:
  using Visit = std::function<void(std::string_view family, std::string_view key, std::string_view value)>;

  explicit RocksdbWalk(std::shared_ptr<OpenRocksdb> open);
  RocksdbWalk(const RocksdbWalk&) = delete;
  RocksdbWalk& operator=(const RocksdbWalk&) = delete;

  // False if nothing is left, and after an error.
  bool step(const Visit& visit);
  [[nodiscard]] const Result<void>& status() const { return status_; }

 private:
  void next_family();
  [[nodiscard]] std::optional<std::string> next_unlisted();
  void check(const rocksdb::Status& status);

  std::shared_ptr<OpenRocksdb> open_;
  rocksdb::ManagedSnapshot moment_{open_->db.get()};
  rocksdb::ReadOptions options_;
  std::string name_;
  std::optional<RocksdbFamily> family_;  // the family called `name_`; empty at the end
  std::optional<std::string> next_key_;  // as stored; empty at the start of a family
  Result<void> status_;
};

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
