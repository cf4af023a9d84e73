#pragma once

#include <map>
#include <memory>
#include <vector>

#include "hosts/log/cleaning_policy.hpp"
#include "hosts/log/shared_format.hpp"

namespace keel::shared {

class SharedLog;

// Copies what the groups still need from the beginning of a shared log to its end, so that the beginning can be
// compacted. Cleaning wakes no group.
//
// The groups go on writing meanwhile. So what is still needed of a chunk is looked up after it was read, in the same
// step that writes the copy. Otherwise the copy could bring back entries that were truncated, or a group that was
// removed.
class LogCleaner : public std::enable_shared_from_this<LogCleaner> {
 public:
  // `done` runs when the entries up to `until` may be compacted, unless the cleaner is destroyed first. If the log
  // fails, `done` gets the error.
  LogCleaner(SharedLog& log, Index until, Completion<void> done) : log_(log), until_(until), done_(std::move(done)) {}

  // Call this first. Returns about how much will be written.
  [[nodiscard]] CleaningPolicy::Copies plan();
  void start() { read(false); }

 private:
  // What a chunk contained when the cleaning was planned.
  struct Load {
    GroupId group;
    Index snapshot;          // 0 if the chunk has entries
    std::uint64_t position;  // the offset in the snapshot, or the index of the first entry
  };

  void read(bool only_one);
  void took(const Result<std::vector<Entry>>& chunks, bool only_one);
  void copy_damaged();
  void report_loss(const Load& load);
  // `bytes` is empty if nothing in the chunk is of use.
  void copy(Index chunk, const Load& load, ByteView bytes);
  void summarize();
  void resume_when_durable();

  SharedLog& log_;
  const Index until_;
  Completion<void> done_;
  std::map<Index, Load> loads_;      // by chunk
  std::vector<GroupId> summarized_;  // the groups whose summary is among the entries to be compacted
  std::size_t written_ = 0;          // bytes since the last wait
};

}  // namespace keel::shared
