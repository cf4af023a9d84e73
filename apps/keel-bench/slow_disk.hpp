// Makes a local disk as slow as busy network storage, for chosen reads of RocksDB.
#pragma once

#include <chrono>
#include <cstdint>

namespace rocksdb {
struct Options;
}

namespace bench::groups {

// Lets SlowReads affect a database with these options.
void allow_slow_reads(rocksdb::Options& options);

// While this object exists, each read of a table by its thread takes longer.
class SlowReads {
 public:
  static constexpr std::chrono::milliseconds delay{10};

  SlowReads();
  ~SlowReads();
  SlowReads(const SlowReads&) = delete;
  SlowReads& operator=(const SlowReads&) = delete;

  // Of all threads, since the start of this process.
  [[nodiscard]] static std::uint64_t count();
};

}  // namespace bench::groups
