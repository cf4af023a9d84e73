#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "keel/port/disk.hpp"
#include "stores/storage/wal/log_state.hpp"
#include "stores/storage/wal/segment_parity.hpp"

namespace keel {

// Restores damaged sectors from parity while the log runs, without blocking. The sectors stay in memory, where reads
// find them: writing them back could race with the log's own writes, or hit a file that was recycled. The next start
// repairs the file. Hold this object in a shared_ptr.
class ReadRepair : public std::enable_shared_from_this<ReadRepair> {
 public:
  using Report = std::function<void(const std::string& file, const Patch&)>;
  ReadRepair(Disk& disk, Report report) : disk_(disk), report_(std::move(report)) {}

  // The encoded trailer of all that is durable in this segment.
  void set_trailer(std::uint64_t sequence, DiskBuffer trailer);
  void add_patch(std::uint64_t sequence, Patch patch) { segments_[sequence].patches.push_back(std::move(patch)); }
  void forget(std::uint64_t sequence) { segments_.erase(sequence); }

  // As Disk::read, with the restored sectors, and rubbish for other bad ones. `done` must keep the file open.
  void read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done);
  // Reads this segment twice. `then` runs afterwards, perhaps at once, whether or not anything was restored.
  void restore(std::shared_ptr<File> file, Task then);

 private:
  struct Known {
    DiskBuffer trailer;
    std::vector<Patch> patches;
    bool is_hopeless = false;  // a search with this trailer has failed
  };
  struct Search {
    std::shared_ptr<File> file;
    Trailer stored;
    std::vector<Task> waiters = {};
    SegmentParity found = {};
    std::optional<SectorSearch> sectors = {};  // set during the second pass
  };

  void read_next();
  void take(ByteView bytes);
  void finish(const std::vector<Patch>& patches, bool has_disk_failed = false);

  Disk& disk_;
  const Report report_;
  std::map<std::uint64_t, Known> segments_;
  std::deque<Search> searches_;  // the first search is in progress
};

// Consecutive sectors that were damaged.
struct RestoredRange {
  std::string file;
  std::uint64_t offset = 0;
  std::uint64_t bytes = 0;
};

// A disk for a write-ahead log that must survive a damaged block in each segment, because no peer has its contents.
// Each write of a record ends in a trailer with the parity of the whole segment so far, and the next write overwrites
// that trailer:
//
//   block       0                1              2          3
//   one write   header, 1, 2     trailer ..............
//   the next    header, 1, 2, 3 ........, 0s    trailer ..............
//
// So the newest record is protected by its own sync. All segments are marked as recycled, which tells every release
// that the bytes after the last record mean nothing. A log on this disk leaves room for the trailer, and cannot
// `replace` an entry.
class ParityDisk final : public Disk {
 public:
  // With `pretend`, what is written with `write_now` stays in memory, where `read_now` finds it.
  enum class Writes : std::uint8_t { real, pretend };

  explicit ParityDisk(Disk& disk, Writes writes = Writes::real) : disk_(disk), writes_(writes) {}

  // Restores damaged sectors. Call it before the log is opened, and perhaps again before its first write. The arguments
  // are those of check_parity. Blocks. Errors: `io`, `locked`.
  Result<void> restore(SealedSegments sealed, ByteView spare = {});
  [[nodiscard]] const std::vector<RestoredRange>& restored() const { return restored_; }
  [[nodiscard]] std::vector<RestoredRange> take_restored() { return std::exchange(restored_, {}); }
  // Repairs damage that a read has found in the open log: see ReadRepair::restore.
  void restore_for_reads(std::shared_ptr<File> segment, Task then) {
    reads_->restore(std::move(segment), std::move(then));
  }
  // The log calls this for each of its segments after recovery. `is_open` means that the log may append to the segment.
  // Blocks. Errors: `io`.
  Result<void> protect(const Segment& segment, bool is_open);

  // The trailer of the last durable record; empty before the first write.
  [[nodiscard]] ByteView last_trailer() const { return durable_->trailer.bytes; }
  // The highest segment that has a header.
  [[nodiscard]] std::uint64_t last_segment() const { return durable_->segment; }

  Result<std::vector<std::byte>> read_now(File& file, std::uint64_t offset, std::size_t size) override;
  Result<void> write_now(File& file, std::uint64_t offset, ByteView bytes) override;
  void write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) override;
  void rename(File& file, std::string to, Completion<void> done) override;
  void remove(std::string name, Completion<void> done) override;

  Result<void> lock() override { return disk_.lock(); }
  Result<std::vector<std::string>> list() override { return disk_.list(); }
  Result<std::unique_ptr<File>> open(std::string_view name) override { return disk_.open(name); }
  Result<std::uint64_t> size(File& file) override { return disk_.size(file); }
  Result<std::uint64_t> free_bytes_now() override { return disk_.free_bytes_now(); }
  Result<void> sync_now(File& file) override { return disk_.sync_now(file); }
  Result<void> replace_now(std::string_view name, ByteView contents) override {
    return disk_.replace_now(name, contents);
  }
  void create(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) override {
    disk_.create(std::move(name), size, std::move(done));
  }
  void reserve(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) override {
    disk_.reserve(std::move(name), size, std::move(done));
  }
  void read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) override {
    reads_->read(file, offset, size, std::move(done));
  }
  void free_bytes(Completion<std::uint64_t> done) override { disk_.free_bytes(std::move(done)); }
  void stop() override {}

 private:
  struct OpenSegment {
    SegmentHeader header;
    SegmentParity parity = {};
  };
  struct Durable {
    DiskBuffer trailer;
    std::uint64_t segment = 0;
  };

  Result<void> restore_segment(const std::string& name, SealedSegments sealed, ByteView spare);
  void note_restored(const std::string& name, const Patch& patch);
  Result<void> overwrite(File& file, const Patch& patch);
  Result<void> write_parity_file(std::uint64_t sequence, ByteView trailer);
  void append(File& file, OpenSegment& segment, std::vector<DiskBuffer> buffers, Completion<void> done);
  void forget(const std::string& name);

  Disk& disk_;
  const Writes writes_;
  // The key of these containers is the name of a segment.
  std::map<std::string, ParityCheck> checked_;       // each result is kept until `protect` uses it
  std::map<std::string, std::vector<Patch>> shown_;  // what `read_now` returns in place of the file's bytes
  std::map<std::string, OpenSegment> open_;
  std::set<std::string> with_parity_file_;
  std::vector<RestoredRange> restored_;
  const std::shared_ptr<ReadRepair> reads_ =
      std::make_shared<ReadRepair>(disk_, std::bind_front(&ParityDisk::note_restored, this));
  const std::shared_ptr<Durable> durable_ = std::make_shared<Durable>();  // a write may outlive this object
};

}  // namespace keel
