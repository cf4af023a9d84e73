#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <vector>

#include "hosts/log/cleaning_policy.hpp"
#include "hosts/log/log_mark.hpp"
#include "hosts/log/shared_replay.hpp"
#include "hosts/log/small_chunk_cache.hpp"
#include "hosts/log/space_ledger.hpp"
#include "keel/storage/write_ahead_log.hpp"

namespace keel {
class ParityDisk;
}

namespace keel::shared {

class LogCleaner;

// The logs, votes, notes and snapshots of many groups in one write-ahead log, so that one sync serves all waiting
// groups. Each group uses it through a GroupLog and a GroupSnapshots. Lives on the executor; hold it in a shared_ptr.
//
// Changes take effect in memory at once, and on disk in the same order. One batch is being written, and the next
// gathers what comes meanwhile. A batch with a vote, notes or a label is done when a second record has the copy of its
// head, because damage to a log's last record can look like a write that was never finished.
//
// The entries of an ordinary WriteAheadLog carry the groups' writes, so this log needs no recovery logic of its own.
// The price is one more copy of each entry.
class SharedLog : public std::enable_shared_from_this<SharedLog> {
 public:
  static constexpr std::size_t max_chunk_bytes = 128u << 10;

  // `failed` is called once, after the completions of the writes that have failed.
  SharedLog(Disk& disk, Executor& executor, const WriteAheadLogOptions& options, LogIdentity owner,
            std::function<void(const Error&)> failed = {});
  ~SharedLog();
  SharedLog(const SharedLog&) = delete;
  SharedLog& operator=(const SharedLog&) = delete;

  // Reads the whole log. Call it once, before anything else; `done` may run at once. Errors: those of
  // WriteAheadLog::open and `replay`. Damaged sectors are restored from parity; `spare_trailer` is LogMark::trailer.
  void open(Completion<void> done, ByteView spare_trailer = {});
  // A line for each place that parity has restored since the last call.
  [[nodiscard]] std::vector<std::string> take_restored();
  // The mark is valid only once a change is durable.
  [[nodiscard]] LogMark mark(std::uint64_t log_id, Incarnation directory) const;
  // No completion runs afterwards.
  void close();

  [[nodiscard]] const StoredGroups& groups() const { return groups_; }
  // Drops all that the group has, and gives it a label: a few bytes of its owner's. A group exists from its first label
  // on.
  void begin_group(GroupId group, std::vector<std::byte> label, Completion<void> done = {});
  void relabel(GroupId group, std::vector<std::byte> label, Completion<void> done = {});

  // Data that the cleaner has found damaged, and could not copy. The group does not know of the loss yet.
  struct Loss {
    GroupId group;
    Index snapshot;          // 0 if an entry is lost
    std::uint64_t position;  // the offset in the snapshot, or the index of the entry
  };
  void note_loss(const Loss& loss) { losses_.push_back(loss); }
  [[nodiscard]] std::vector<Loss> take_losses() { return std::exchange(losses_, {}); }

  // The following functions are for GroupLog, GroupSnapshots and LogCleaner.

  [[nodiscard]] Executor& executor() const { return executor_; }
  // A chunk has at most this many bytes, unless one entry is larger. Larger chunks would leave much of each segment
  // empty.
  [[nodiscard]] std::size_t chunk_bytes() const {
    return std::min<std::size_t>(max_chunk_bytes, std::max<std::size_t>(segment_bytes_ / 32, 8u << 10));
  }
  // Puts the bytes into a new chunk. The next call of `change` must name the returned place.
  [[nodiscard]] Place carry(Payload bytes);
  // Puts the entries into new chunks and adds their runs to `change`, which must be the log's next change.
  void carry(std::span<const Entry> entries, Change& change);
  // Writes again what the group still has of the run in this chunk, which began with entry `first`. `bytes` are the
  // chunk's, and may be damaged: entries that they lack count as lost from now on, until GroupLog::replace brings
  // them back.
  void rewrite_run(GroupId group, Index first, Index chunk, ByteView bytes);
  // `done` runs when the change is durable, unless `is_wanted` is false by then. Both may be empty. An error is final.
  void change(const Change& change, Completion<void> done, std::shared_ptr<const bool> is_wanted = {});
  // A faster `carry` and `change` for a run that follows the last entry of `group`, which is `stored(id)`. After one or
  // more of these, call `end_appends` in the same task. Its arguments are those of `change`, and serve all the runs.
  void append(GroupId id, StoredGroup& group, PackedRun&& run);
  void end_appends(Completion<void>&& done, std::shared_ptr<const bool> is_wanted = {});
  [[nodiscard]] StoredGroup& stored(GroupId group) { return groups_.at(group); }
  // `done` runs when all changes so far are durable.
  void when_durable(Completion<void> done);
  // Reads chunks, and the heads between them, like LogStore::read. The error `compacted` means that the cleaner has
  // moved their live data.
  void read(IndexRange chunks, std::size_t max_bytes, Completion<std::vector<Entry>> done);
  // Reads one chunk. A small chunk may come from the cache. The error `compacted` means that the cleaner has moved
  // its live data.
  void read(const Place& place, Completion<std::vector<Entry>> done);
  [[nodiscard]] SmallChunkCache& cache() { return small_; }
  // Reads a chunk without checking its payload: see DamagedEntry::read.
  void read_damaged(Index chunk, Completion<std::vector<Entry>> done);

  [[nodiscard]] const CleaningPolicy& cleaning() const { return cleaning_; }

  // The statistics of the whole log. `free_bytes` is SpaceLedger::reported_bytes.
  [[nodiscard]] LogStats stats() const;
  // Brings the ledger up to date first. A reference that is kept follows each write, and each call of `update_space`.
  SpaceLedger& ledger();
  // What the database of ranges needs of the same disk: see HostDisk.
  void set_needs_of_ranges(std::uint64_t unflushed, std::uint64_t for_moves);
  // Updates the ledger, and cleans if that is due. Each write does this. Call it now and then too, because other
  // programs take and free space.
  void update_space();
  // The log itself asks the disk for its free space only when that is low, or for a new segment.
  void look_at_disk();
  // The number of reads that wait for the disk, which serves one at a time.
  [[nodiscard]] std::size_t reads_waiting() const { return reads_waiting_ + small_.reads_waiting(); }
  // The size of the chunks that wait for the write in progress.
  [[nodiscard]] std::uint64_t waiting_bytes() const { return waiting_bytes_; }
  [[nodiscard]] bool is_all_durable() const { return !is_writing_ && waiting_.empty() && !failure_; }
  [[nodiscard]] bool is_writing() const { return is_writing_; }

 private:
  struct Waiter {
    Completion<void> done;
    std::shared_ptr<const bool> is_wanted;
  };
  struct Batch {
    Head head;
    std::vector<Entry> chunks = {};
    std::vector<std::byte> changes = {};
    std::size_t bytes = 0;  // of the chunks
    bool has_promise = false;
    std::vector<Waiter> waiters = {};
  };

  template <class F>
  auto guarded(F f);
  void start(const Recovered& found, Replayed replayed, Completion<void> done);
  [[nodiscard]] bool is_in_log(Index chunk) const { return waiting_.empty() || chunk < waiting_.front().head.first; }
  void restore_if_damaged(Index chunk, Result<std::vector<Entry>> found, Completion<std::vector<Entry>> done);
  Batch& open_batch();
  void seal();
  void seal_if_full(const Batch& batch);
  void end_change(Completion<void>&& done, std::shared_ptr<const bool>&& is_wanted);
  void complete(std::vector<Waiter> waiters, const Result<void>& result) const;
  [[nodiscard]] Entry framed(Index index, EntryKind kind, Payload bytes) const;
  void write_soon();
  void write_next();
  void written(const Result<void>& result);
  [[nodiscard]] std::uint64_t bytes_left() const { return above(left_in_log_.value_or(0), waiting_bytes_); }
  [[nodiscard]] std::uint64_t left_in(const LogStats& log) const;
  void update_floors();
  void update_ledger();
  void cleaned(Index until, const Result<void>& result);
  void fail_all(const Error& why);
  [[nodiscard]] LogBase base_at(Index index) const;

  Executor& executor_;
  const std::uint64_t segment_bytes_;
  const LogIdentity owner_;
  const std::function<void(const Error&)> failed_;
  const std::unique_ptr<ParityDisk> disk_;
  WriteAheadLog log_;
  Index writing_until_;
  Index durable_until_;
  StoredGroups groups_;
  Stretches stretches_;
  CleaningPolicy cleaning_{segment_bytes_};
  SpaceLedger ledger_{segment_bytes_};
  HostDisk facts_;                                   // from which the ledger has its floors
  std::uint64_t live_at_needs_ = ~std::uint64_t{0};  // `live_bytes_` at the last `set_needs_of_ranges`
  std::uint64_t last_unflushed_ = 0;                 // as given to that call
  std::optional<std::uint64_t> left_in_log_;         // `bytes_left` without the waiting batches; empty after a write
  std::uint64_t live_bytes_ = 0;                     // the size of all that the groups still need
  std::size_t reads_waiting_ = 0;
  Index next_;                 // the first unused index of `log_`
  std::deque<Batch> waiting_;  // only the last batch may be open, which means that its head has no index yet
  std::uint64_t waiting_bytes_ = 0;
  std::vector<Waiter> writing_;
  std::size_t last_waiters_ = 0;  // the size of the last batch that was written; the next one will be similar
  std::size_t last_chunks_ = 0;   // likewise
  std::size_t last_changes_ = 0;  // likewise, in bytes
  SmallChunkCache small_{log_, executor_};
  std::shared_ptr<LogCleaner> cleaner_;
  std::vector<Loss> losses_;
  std::optional<Error> failure_;
  bool is_posted_ = false;
  bool is_writing_ = false;
  bool is_open_ = false;
};

}  // namespace keel::shared
