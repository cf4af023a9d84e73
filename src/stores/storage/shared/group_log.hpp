#pragma once

#include <memory>

#include "keel/port/log_store.hpp"
#include "stores/storage/shared/shared_log.hpp"

namespace keel::shared {

// One group's part of a shared log, which must outlive this object and have the group. An entry may have up to 8 MiB.
class GroupLog final : public LogStore {
 public:
  GroupLog(SharedLog& log, GroupId group) : log_(log), id_(group), group_(log.groups().at(group)) {}
  ~GroupLog() override { close(); }
  GroupLog(const GroupLog&) = delete;
  GroupLog& operator=(const GroupLog&) = delete;

  Result<Recovered> open() override { return group_.recovered(); }
  void write(WriteBatch batch, Completion<void> done) override;
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override;
  [[nodiscard]] bool can_replace() const override { return true; }
  void replace(Entry entry, Completion<void> done) override;
  // Syncs and free bytes are those of all groups together.
  [[nodiscard]] LogStats stats() const override;
  // Once the store is closed, any thread may destroy it.
  void close() override {
    if (*is_open_) *is_open_ = false;
  }
  [[nodiscard]] bool is_open() const { return *is_open_; }

 private:
  struct Reading;

  void read_more(std::unique_ptr<Reading> reading);
  void took(std::unique_ptr<Reading> reading, const Result<std::vector<Entry>>& carriers);
  void rescue(std::unique_ptr<Reading> reading, const PlacedRun& run);
  [[nodiscard]] Result<void> take_run(Reading& reading, Index carrier, ByteView frames) const;
  [[nodiscard]] Result<void> take_cached(Reading& reading);
  void answer_later(std::unique_ptr<Reading> reading, Error why);

  SharedLog& log_;
  const GroupId id_;
  const StoredGroup& group_;
  std::uint64_t rewrites_ = 0;  // counts truncations and resets
  const std::shared_ptr<bool> is_open_ = std::make_shared<bool>(true);
};

}  // namespace keel::shared
