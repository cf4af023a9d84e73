// A log store, a disk and a snapshot store with the functions that 0.1.0 asked for.
#pragma once

#include <deque>
#include <memory>

#include "keel/port/disk.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/log_store.hpp"
#include "keel/port/snapshot_store.hpp"

namespace keel {

// What outlives a process.
struct KeptLog {
  HardState vote;
  LogBase base;
  std::deque<Entry> entries;
  std::uint64_t room = 1u << 30;
};

class OwnLog final : public LogStore {
 public:
  OwnLog(KeptLog& kept, Executor& executor) : kept_(kept), executor_(executor) {}

  Result<Recovered> open() override {
    Recovered found;
    found.hard_state = kept_.vote;
    found.base = kept_.base;
    found.last = last();
    found.acknowledged = kept_.base.position;
    for (const Entry& entry : kept_.entries) {
      if (found.terms.empty() || found.terms.back().term != entry.term)
        found.terms.push_back({.first = entry.index, .term = entry.term});
      if (entry.kind == EntryKind::genesis || entry.kind == EntryKind::configuration)
        found.configurations.push_back(entry);
      found.acknowledged = {entry.term, entry.index};
    }
    return found;
  }

  void write(WriteBatch batch, Completion<void> done) override {
    if (batch.hard_state) kept_.vote = *batch.hard_state;
    if (batch.reset_to) {
      kept_.base = *batch.reset_to;
      kept_.entries.clear();
    }
    while (batch.truncate_from && last() >= *batch.truncate_from)
      kept_.entries.pop_back();
    kept_.entries.insert(kept_.entries.end(), batch.entries.begin(), batch.entries.end());
    if (batch.compact_to && *batch.compact_to >= first() && batch.compact_to->value() > 0) drop(*batch.compact_to);
    later([done = std::move(done)]() mutable { done({}); });
  }

  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    Result<std::vector<Entry>> found = fail(range.first < first() ? ErrorCode::compacted : ErrorCode::not_found, "");
    std::size_t bytes = 0;
    for (Index at = range.first; at >= first() && at <= std::min(range.last, last()); ++at) {
      const Entry& entry = kept_.entries[at - first()];
      bytes += entry.payload.size();
      if (found && bytes > max_bytes) break;
      if (!found) found.emplace();
      found->push_back(entry);
    }
    later([done = std::move(done), found]() mutable { done(found); });
  }

  [[nodiscard]] LogStats stats() const override { return {.first = first(), .last = last(), .room = kept_.room}; }
  void close() override { open_.reset(); }

 private:
  [[nodiscard]] Index first() const { return kept_.base.position.index.next(); }
  [[nodiscard]] Index last() const { return kept_.base.position.index + kept_.entries.size(); }
  void drop(Index up_to) {
    for (; first() <= up_to; kept_.entries.pop_front()) {
      const Entry& entry = kept_.entries.front();
      kept_.base.position = {entry.term, entry.index};
      if (entry.kind == EntryKind::genesis) {
        kept_.base.genesis = std::make_shared<Genesis>(decode_genesis(entry.payload.bytes()).value());
        kept_.base.configuration = std::make_shared<Configuration>(kept_.base.genesis->configuration);
      } else if (entry.kind == EntryKind::configuration) {
        kept_.base.configuration = std::make_shared<Configuration>(decode_configuration(entry.payload.bytes()).value());
      }
    }
  }
  void later(Task task) {
    executor_.at(executor_.now() + std::chrono::microseconds(200),
                 [open = std::weak_ptr(open_), task = std::move(task)]() mutable {
                   if (!open.expired()) task();
                 });
  }

  KeptLog& kept_;
  Executor& executor_;
  std::shared_ptr<bool> open_ = std::make_shared<bool>();
};

class OwnDisk final : public Disk {
 public:
  explicit OwnDisk(Disk& inner) : inner_(inner) {}

  Result<void> lock() override { return inner_.lock(); }
  Result<std::vector<std::string>> list() override { return inner_.list(); }
  Result<std::unique_ptr<File>> open(std::string_view name) override { return inner_.open(name); }
  Result<std::uint64_t> size(File& file) override { return inner_.size(file); }
  Result<std::vector<std::byte>> read_now(File& file, std::uint64_t offset, std::size_t size) override {
    return inner_.read_now(file, offset, size);
  }
  Result<std::uint64_t> free_bytes_now() override { return inner_.free_bytes_now(); }
  Result<void> sync_now(File& file) override { return inner_.sync_now(file); }
  Result<void> write_now(File& file, std::uint64_t offset, ByteView bytes) override {
    return inner_.write_now(file, offset, bytes);
  }
  Result<void> replace_now(std::string_view name, ByteView bytes) override { return inner_.replace_now(name, bytes); }
  void create(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) override {
    inner_.create(std::move(name), size, std::move(done));
  }
  void rename(File& file, std::string to, Completion<void> done) override {
    inner_.rename(file, std::move(to), std::move(done));
  }
  void remove(std::string name, Completion<void> done) override { inner_.remove(std::move(name), std::move(done)); }
  void write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) override {
    inner_.write_sync(file, offset, std::move(buffers), std::move(done));
  }
  void read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) override {
    inner_.read(file, offset, size, std::move(done));
  }
  void free_bytes(Completion<std::uint64_t> done) override { inner_.free_bytes(std::move(done)); }
  void stop() override { inner_.stop(); }

 private:
  Disk& inner_;
};

class OwnSnapshots final : public SnapshotStore {
 public:
  Result<std::vector<SnapshotInfo>> list() override { return {}; }
  void save(LogBase, std::unique_ptr<SnapshotSource>, Completion<SnapshotInfo> done) override {
    done(fail(ErrorCode::overloaded, "no space"));
  }
  Result<std::unique_ptr<SnapshotSource>> open(Index) override { return fail(ErrorCode::not_found, "no snapshot"); }
  void drop(Index, Completion<void> done) override { done(fail(ErrorCode::not_found, "no snapshot")); }
};

}  // namespace keel
