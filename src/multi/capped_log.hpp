#pragma once

#include <algorithm>
#include <functional>
#include <utility>

#include "keel/port/log_store.hpp"

namespace keel::multi {

// A group's log that reports no more free bytes than a function allows.
class CappedLog final : public LogStore {
 public:
  CappedLog(LogStore& log, std::function<std::uint64_t()> max_free_bytes)
      : log_(log), max_free_bytes_(std::move(max_free_bytes)) {}

  Result<Recovered> open() override { return log_.open(); }
  void write(WriteBatch batch, Completion<void> done) override { log_.write(std::move(batch), std::move(done)); }
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    log_.read(range, max_bytes, std::move(done));
  }
  [[nodiscard]] bool can_replace() const override { return log_.can_replace(); }
  void replace(Entry entry, Completion<void> done) override { log_.replace(std::move(entry), std::move(done)); }
  [[nodiscard]] LogStats stats() const override {
    LogStats stats = log_.stats();
    stats.room = stats.room_from_keel = stats.free_bytes = std::min(stats.free_bytes, max_free_bytes_());
    return stats;
  }
  void close() override { log_.close(); }

 private:
  LogStore& log_;
  const std::function<std::uint64_t()> max_free_bytes_;
};

}  // namespace keel::multi
