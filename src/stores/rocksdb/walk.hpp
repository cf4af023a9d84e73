#pragma once

#include <functional>

#include "stores/rocksdb/open.hpp"

namespace keel {

// Visits the application's state as it was at the construction, ordered by family and key, in steps of about a
// millisecond. Between steps it holds no iterator, which would keep memtables in memory and old files on the disk.
class RocksdbWalk {
 public:
  using Visit = std::function<void(std::string_view family, std::string_view key, std::string_view value)>;

  explicit RocksdbWalk(std::shared_ptr<OpenRocksdb> open);
  ~RocksdbWalk();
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
  rocksdb::ReadOptions options_;
  std::string name_;
  std::optional<RocksdbFamily> family_;  // the family called `name_`; empty at the end
  std::optional<std::string> next_key_;  // as stored; empty at the start of a family
  Result<void> status_;
};

}  // namespace keel
