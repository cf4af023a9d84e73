#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "keel/storage/memory_log_store.hpp"

namespace keel::test {

// A store that is meant to last, and that like a database knows nothing about what it has lost.
class ImageStore final : public LogStore {
 public:
  ImageStore(Executor& executor, std::shared_ptr<LogImage> image) : log_(executor, std::move(image)) {}

  Result<Recovered> open() override { return log_.open(); }
  void write(WriteBatch batch, Completion<void> done) override { log_.write(std::move(batch), std::move(done)); }
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    log_.read(range, max_bytes, std::move(done));
  }
  [[nodiscard]] LogStats stats() const override { return log_.stats(); }
  void close() override { log_.close(); }

 private:
  MemoryLogStore log_;
};

}  // namespace keel::test
