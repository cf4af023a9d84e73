#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "keel/port/executor.hpp"
#include "stores/storage/wal/log_state.hpp"

namespace keel {

// Prepares the next segment while the log fills the current one, by recycling a file that compaction freed if there is
// one, and keeps track of disk space.
//
// Up to `spare_segments` freed files are spares, which are reused as they are. Further ones are the stock, which is
// kept only for a busy log on a roomy disk. A file from the stock is read first, and gets SectorPrints.
class SegmentPool : public std::enable_shared_from_this<SegmentPool> {
 public:
  // `told` runs on the executor when a needed segment is ready or cannot be created, and when the disk fails. Lack of
  // space for a segment that is not needed yet is not reported: the pool retries.
  using Told = std::function<void(Result<void>)>;
  SegmentPool(Disk& disk, Executor& executor, const WriteAheadLogOptions& options, const LogIdentity& identity,
              Told told);

  // `last_size` is the size of the log's last segment; 0 if the log has none.
  void adopt(std::optional<Segment> ready, std::vector<Segment> spares, std::vector<std::string> orphan_files,
             std::uint64_t live_bytes, std::uint64_t last_size);
  void close();

  // The size of the next segment, unless one batch needs more.
  [[nodiscard]] std::uint64_t next_size() const;
  // Requests a segment with this sequence number, of at least `size` bytes. `needed`: the log cannot continue without
  // it, so limits are ignored and a failure is reported; otherwise it is created once there is space.
  void prepare(std::uint64_t sequence, std::uint64_t size, bool needed);
  [[nodiscard]] bool has_ready(std::uint64_t size) const { return ready_ && ready_->header.size >= size; }
  Segment take();
  // The log has written a record of this size. New files are made to suit the size of recent records.
  void count_record(std::uint64_t bytes) { usual_record_ = (15 * usual_record_ + bytes) / 16; }
  // Takes back a segment that the log no longer needs.
  void recycle(Segment segment);
  // Without prints, the pool keeps no stock.
  void allow_prints(bool is_allowed) { allows_prints_ = is_allowed; }
  // Removes these files.
  void discard(std::vector<std::string> names);

  // Asks the disk for its free space, unless an operation runs, which does that when it ends.
  void refresh();
  // Bytes of records that fit into the prepared segment and those that can still be created.
  [[nodiscard]] std::uint64_t free_bytes() const;
  // Whether `free_bytes` is limited by the disk's free space, not by max_log_bytes.
  [[nodiscard]] bool disk_limits() const;
  [[nodiscard]] static std::uint64_t usable(std::uint64_t segment_size);

 private:
  [[nodiscard]] std::uint64_t budget() const;  // what max_log_bytes leaves for new segments
  [[nodiscard]] std::uint64_t size_after(std::uint64_t size) const;
  [[nodiscard]] std::uint64_t usable_in_new_segments() const;
  [[nodiscard]] std::uint64_t prepared_bytes() const { return ready_ ? ready_->header.size : preparing_; }
  [[nodiscard]] bool keeps_spares() const;
  [[nodiscard]] bool may_stock(std::size_t files) const;
  [[nodiscard]] bool takes_from_stock() const;
  struct Wanted {
    std::uint64_t sequence;
    std::uint64_t size;
    bool needed;
  };

  void work();
  bool clean_up();
  bool reduce_stock();
  bool may_make();
  void make();
  void take_prints(const std::shared_ptr<File>& file);
  void reuse(const std::shared_ptr<File>& file, std::uint64_t size);
  void write_prints(const std::shared_ptr<File>& file);
  void write_header(const std::shared_ptr<File>& file, std::uint64_t size, bool recycled);
  void remove(const std::string& name, std::uint64_t size);
  void handle_create_error(const Error& error);
  void look_again();
  void see(std::uint64_t free);
  void schedule_space_check();
  template <class F>
  auto guarded(F f);

  Disk& disk_;
  Executor& executor_;
  const WriteAheadLogOptions& options_;
  const LogIdentity& identity_;
  Told told_;
  std::optional<Wanted> wanted_;
  std::optional<Segment> ready_;
  std::vector<Segment> spares_;
  std::vector<std::shared_ptr<File>> stock_;  // each has `segment_bytes`
  std::shared_ptr<SectorPrints> prints_;      // of the file that is being prepared, if it is from the stock
  Instant busy_until_ = Instant::min();       // the log counts as busy for a while after it has taken a segment
  bool allows_prints_ = false;
  std::vector<std::string> orphan_files_;
  bool working_ = false;
  bool starved_ = false;  // the last attempt failed, for lack of space or another reason
  bool closed_ = false;
  TimerId retry_;
  std::uint64_t allocated_ = 0;
  std::uint64_t free_ = 0;
  std::uint64_t preparing_ = 0;     // the size of a file that is neither free space nor a spare, and not ready yet
  std::uint64_t last_size_ = 0;     // of the segment that the log writes to
  std::uint64_t usual_record_ = 0;  // a moving average of the records' sizes
};

}  // namespace keel
