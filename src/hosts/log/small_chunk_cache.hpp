#pragma once

#include <algorithm>
#include <list>
#include <map>
#include <memory>
#include <vector>

#include "keel/port/executor.hpp"
#include "keel/port/log_store.hpp"

namespace keel::shared {

// Reads the small chunks of a shared log ahead, and keeps them for a while.
//
// When many groups write in turns, each chunk has one small entry, and its neighbours belong to other groups. Groups
// that replay or lag would need a read of the disk for each entry. They need the same part of the log at about the same
// time, though. So one read at a time goes through the log in order, and serves all that wait for a chunk in it.
class SmallChunkCache {
 public:
  static constexpr std::size_t max_chunk_bytes = 8u << 10;
  static constexpr std::size_t read_at_once = 256u << 10;
  // The cache is emptied when no chunk was read from it for this long.
  static constexpr Duration lifetime = std::chrono::minutes(1);

  SmallChunkCache(LogStore& log, Executor& executor) : log_(log), executor_(executor) {}
  ~SmallChunkCache() { close(); }
  SmallChunkCache(const SmallChunkCache&) = delete;
  SmallChunkCache& operator=(const SmallChunkCache&) = delete;

  // Raises the cache's size limit, which is never below 64 MiB.
  void allow_bytes(std::size_t bytes) { max_bytes_ = std::max(max_bytes_, bytes); }
  // The chunk's payload, valid until the next task; empty if the chunk is not cached.
  [[nodiscard]] ByteView find(Index chunk);
  // Caches the small chunks among `entries`, which must be consecutive entries of the log.
  void keep(std::span<const Entry> entries);
  // Call this when the log has cut off the entries from `first` on, because their indexes will be used again.
  void forget_from(Index first);
  // As LogStore::read of this one entry. The result has only its index and payload.
  void read(Index chunk, Completion<std::vector<Entry>> done);
  [[nodiscard]] std::size_t reads_waiting() const { return waiting_.size(); }
  // The caller must close the log too, because no read may complete afterwards.
  void close() {
    executor_.cancel(std::exchange(expiry_, TimerId()));
    *is_open_ = false;
  }

 private:
  // Consecutive entries of the log. Only the bytes of small chunks are kept.
  struct Part {
    Index first;
    std::vector<std::uint32_t> ends = {};  // where each entry ends in `bytes`
    std::vector<std::byte> bytes = {};

    [[nodiscard]] std::size_t cost() const { return bytes.size() + (ends.size() * sizeof(std::uint32_t)) + 256; }
  };
  using Parts = std::map<Index, std::list<Part>::iterator>;

  void read_next();
  void took(Index first, const Result<std::vector<Entry>>& entries);
  void forget(Parts::iterator part);
  void expire();

  LogStore& log_;
  Executor& executor_;
  std::list<Part> by_use_;  // the most recently used part is at the end
  Parts parts_;             // by their first entry
  std::size_t bytes_ = 0;
  std::size_t max_bytes_ = 64u << 20;
  std::multimap<Index, Completion<std::vector<Entry>>> waiting_;
  Index read_until_;
  bool is_reading_ = false;
  bool was_used_ = false;  // the cache had a hit since the timer was set
  TimerId expiry_;
  const std::shared_ptr<bool> is_open_ = std::make_shared<bool>(true);
};

}  // namespace keel::shared
