#include "keel/rocksdb/rocksdb_store.hpp"

#include "stores/rocksdb/database.hpp"

namespace keel {

RocksdbStore::RocksdbStore(RocksdbOptions options) : DatabaseStore(options.versions), options_(std::move(options)) {}
RocksdbStore::~RocksdbStore() = default;

std::unique_ptr<StateDatabase> RocksdbStore::make_database() const {
  return std::make_unique<RocksdbDatabase>(options_);
}

std::unique_ptr<RocksdbReader> RocksdbStore::reader() {
  const auto open = std::static_pointer_cast<RocksdbDatabase>(database());
  if (open == nullptr || open->open_database() == nullptr) return nullptr;
  return std::make_unique<RocksdbView>(open->open_database());
}

}  // namespace keel
