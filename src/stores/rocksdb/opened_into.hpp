#pragma once

#include <rocksdb/db.h>
#include <rocksdb/version.h>

#include <memory>

namespace keel {

// The last argument of DB::Open, which is a raw pointer in older versions of RocksDB and an owning one in newer ones.
// The owner has the database at the end of the expression.
class OpenedInto {
 public:
  explicit OpenedInto(std::unique_ptr<rocksdb::DB>& owner) : owner_(owner) {}
  ~OpenedInto() {
    if (raw_ != nullptr) owner_.reset(raw_);
  }
  OpenedInto(const OpenedInto&) = delete;
  OpenedInto& operator=(const OpenedInto&) = delete;

#if ROCKSDB_MAJOR >= 10
  operator std::unique_ptr<rocksdb::DB>*() { return &owner_; }  // NOLINT(google-explicit-constructor)
#else
  operator rocksdb::DB**() { return &raw_; }  // NOLINT(google-explicit-constructor)
#endif

 private:
  std::unique_ptr<rocksdb::DB>& owner_;
  rocksdb::DB* raw_ = nullptr;
};

}  // namespace keel
