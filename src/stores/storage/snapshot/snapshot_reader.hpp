#pragma once

#include <array>
#include <list>
#include <memory>
#include <vector>

#include "keel/port/disk.hpp"
#include "keel/port/executor.hpp"
#include "stores/storage/snapshot/snapshot_files.hpp"

namespace keel {

// Reads snapshots by whole parts, checks them, and keeps the last two for the reads that follow. Also reads the next
// part ahead, so that a reader in sequence need not wait for the disk.
class SnapshotReader : public std::enable_shared_from_this<SnapshotReader> {
 public:
  SnapshotReader(Disk& disk, Executor& executor) : disk_(disk), executor_(executor) {}

  // As SnapshotStore::read. `done` never runs inside the call, nor after the reader is destroyed.
  void read(std::shared_ptr<const StoredSnapshot> snapshot, std::uint64_t offset, std::size_t max_bytes,
            Completion<std::vector<std::byte>> done);
  // Frees the memory of a snapshot's parts.
  void forget(const StoredSnapshot& snapshot);

 private:
  struct Place {
    std::shared_ptr<const StoredSnapshot> snapshot;
    std::size_t part = 0;
    bool operator==(const Place&) const = default;
  };
  struct Request {
    Place place;
    std::size_t begin;  // the offset in the part
    std::size_t max_bytes;
    Completion<std::vector<std::byte>> done;
  };
  struct Slot {
    Place place;
    BlockPtr bytes;  // null while the part is being read
    bool loading = false;
  };

  Slot* find(const Place& place);
  Slot* free_slot();
  void work();
  void read_ahead(const Place& place);
  void load(Slot& slot, const Place& place);
  void loaded(Slot& slot, Result<BlockPtr> bytes);
  void answer(Request request, Result<std::vector<std::byte>> result);

  Disk& disk_;
  Executor& executor_;
  std::array<Slot, 3> slots_;
  std::size_t next_ = 0;         // the slot to use next, in round-robin order
  std::list<Request> requests_;  // the requests that wait for their part
};

}  // namespace keel
