#pragma once

#include <deque>
#include <functional>
#include <map>
#include <memory>

#include "keel/port/disk.hpp"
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
  void forget(std::uint64_t sequence) { segments_.erase(sequence); }

  // As Disk::read, with the restored sectors.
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
  void finish(const std::vector<Patch>& patches);

  Disk& disk_;
  const Report report_;
  std::map<std::uint64_t, Known> segments_;
  std::deque<Search> searches_;  // the first search is in progress
};

}  // namespace keel
