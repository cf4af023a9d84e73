#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <vector>

#include "keel/storage/write_ahead_log.hpp"
#include "stores/storage/wal/log_state.hpp"
#include "stores/storage/wal/parity_disk.hpp"
#include "stores/storage/wal/segment_pool.hpp"
#include "stores/storage/wal/wal_recovery.hpp"
#include "stores/storage/wal/write_group.hpp"

namespace keel {

// The implementation of WriteAheadLog. Callbacks share ownership of it, because a callback may destroy the
// WriteAheadLog.
class WriteAheadLog::Log : public std::enable_shared_from_this<Log> {
 public:
  Log(Disk& disk, Executor& executor, WriteAheadLogOptions options, LogIdentity identity)
      : disk_(disk), executor_(executor), options_(options), identity_(identity) {}

  Result<Recovered> open();
  Result<Recovered> open_corrected();
  Result<Recovered> open_damaged();
  void write(WriteBatch batch, Completion<void> done);
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done);
  [[nodiscard]] std::shared_ptr<File> file_of(Index index) const;
  void read_unchecked(Index index, Completion<std::vector<Entry>> done);
  void replace(Entry entry, Completion<void> done);
  [[nodiscard]] LogStats stats() const;
  void refresh_free_space();
  void close();
  void abandon();

 private:
  class Reading;

  // An entry that is not durable yet, and the number of the group it is written with.
  struct Unwritten {
    Entry entry;
    std::uint64_t group;
  };

  // An intact copy of a damaged entry, and where the damaged entry is stored.
  struct Replacement {
    Entry entry;
    Point place;
    std::uint64_t rewrites;  // the value of `rewrites_` when the entry was located
    Completion<void> done;
  };

  // Replacing a damaged entry, between two records.
  void locate(const Entry& entry, Completion<Point> done);
  void write_replacement();

  // Accepting batches.
  [[nodiscard]] Result<void> check_options() const;
  Result<Recovered> start_with(Result<RecoveredLog> found);
  void note(const WriteBatch& batch, std::uint64_t group);
  WriteGroup& group_for(const WriteBatch& batch);

  // Writing batches, one record at a time.
  void pump();
  void plan(const WriteGroup& group, const Segment* segment);
  void plan_entries(const std::vector<Entry>& entries);
  // Without parity there is no trailer, and this returns its argument.
  [[nodiscard]] std::uint64_t end_of_trailer(std::uint64_t records_end) const;
  [[nodiscard]] std::uint64_t size_with_record(const Segment& segment) const;
  void rotate(const WriteGroup& group);
  void seal();
  void take_next();
  void write_record();
  void encode_head(const Segment& segment);
  [[nodiscard]] bool may_use_prints() const;
  [[nodiscard]] std::vector<DiskBuffer> buffers_of(const std::vector<Entry>& entries, const Segment& segment);
  void on_written(Result<void> result);
  void resume();
  using Step = void (Log::*)();
  void write_vote(const HardState& state, Step then);
  void write_notes(std::size_t copy);
  void finish();
  void write_next();
  void drop_segments();
  void set_aside(const std::vector<std::shared_ptr<File>>& segments);
  // Recording the log's durable end in the vote file.
  [[nodiscard]] bool is_end_recorded() const;
  void start_idle_timer();
  void record_end();
  void fail_log(const Error& error);

  template <class F>
  auto guarded(F f);
  void post(std::move_only_function<void()> task);
  [[nodiscard]] Segment* active() { return segments_.empty() ? nullptr : &segments_.back(); }
  [[nodiscard]] const Segment* segment(std::uint64_t sequence) const;
  [[nodiscard]] std::uint64_t next_sequence() const { return last_sequence_ + 1; }

  Disk& disk_;
  ParityDisk* const parity_ = dynamic_cast<ParityDisk*>(&disk_);  // null on any other disk
  Executor& executor_;
  const WriteAheadLogOptions options_;
  const LogIdentity identity_;
  bool closed_ = false;
  std::optional<Error> failure_;

  // The log as it will be once all accepted batches are written.
  Index first_;
  Index last_;
  std::deque<Unwritten> tail_;  // the entries that are not durable yet, which reads find in memory
  std::uint64_t rewrites_ = 0;  // counts truncations and resets, so that a running read can detect them

  // The log as written, or being written.
  LogState state_;
  std::deque<Segment> segments_;
  std::uint64_t last_sequence_ = 0;  // of the newest segment in use
  std::uint64_t first_needed_ = 0;   // older segments are dropped once the record that compacted them is durable
  std::shared_ptr<SegmentPool> pool_;
  std::vector<std::shared_ptr<File>> damaged_;  // segments of a damaged log, until it has been replaced
  std::vector<std::string> set_aside_;          // segments of a replaced damaged log, until the next compaction

  std::deque<WriteGroup> queue_;
  std::uint64_t next_group_ = 1;
  std::optional<WriteGroup> in_flight_;
  std::optional<Replacement> replacement_;  // waits for the write in progress
  bool busy_ = false;                       // something is being written
  Instant last_begin_;                      // when the last record was written
  Instant last_end_;                        // when the last write ended
  TimerId idle_timer_;                      // set while the vote file does not yet record the log's end
  RecordHead head_;                         // of the next record, set by `plan`
  std::vector<std::byte> head_bytes_;

  std::unique_ptr<File> vote_file_;
  VoteSlot vote_;
  std::size_t vote_slot_ = 0;
  std::unique_ptr<File> notes_file_;
  NotesCopy notes_;

  std::uint64_t syncs_ = 0;
  LatencyHistogram sync_times_;
  std::uint64_t bytes_written_ = 0;
  std::uint64_t queued_bytes_ = 0;
  std::uint64_t sealed_bytes_ = 0;  // size of all sealed segments
};

}  // namespace keel
