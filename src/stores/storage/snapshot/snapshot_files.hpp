#pragma once

#include <array>
#include <list>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "core/wire/checksum.hpp"
#include "keel/port/disk.hpp"
#include "keel/port/executor.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "stores/storage/snapshot/snapshot_format.hpp"

namespace keel {

// A complete snapshot on the disk.
struct StoredSnapshot {
  std::uint64_t number = 0;
  SnapshotHead head = {};
  bool dropped = false;

  [[nodiscard]] std::vector<std::string> part_names() const;
};

struct SnapshotsOnDisk {
  std::map<Index, std::shared_ptr<StoredSnapshot>> snapshots;
  std::vector<std::string> damaged;        // one message for each damaged snapshot
  std::vector<std::string> damaged_files;  // the remaining files of the damaged snapshots
  std::vector<std::string> unfinished;     // files that a crash left of saves and drops
  std::uint64_t last_number = 0;
};
// Blocks. Errors: as SnapshotStore::open.
[[nodiscard]] Result<SnapshotsOnDisk> find_snapshots(Disk& disk, const LogIdentity& identity);

// Removes files one after the other, so that the log can create files in between. What cannot be removed stays until
// the next open.
void remove_files(Disk& disk, std::vector<std::string> names, Task done);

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
  void probe(Slot& slot, Error why, int step);
  void loaded(Slot& slot, Result<BlockPtr> bytes);
  void answer(Request request, Result<std::vector<std::byte>> result);

  Disk& disk_;
  Executor& executor_;
  std::array<Slot, 3> slots_;
  std::size_t next_ = 0;         // the slot to use next, in round-robin order
  std::list<Request> requests_;  // the requests that wait for their part
};

// Writes one snapshot: its parts, then the head that makes it complete. One part is filled from the source while the
// one before it is written. Destroying the writer abandons the snapshot; its files stay.
class SnapshotWriter : public std::enable_shared_from_this<SnapshotWriter> {
 public:
  // `done` runs once: with the complete snapshot, or with an error when the files are removed. The source is destroyed
  // by then.
  SnapshotWriter(Disk& disk, Executor& executor, const FileSnapshotOptions& options, StoredSnapshot snapshot,
                 std::unique_ptr<SnapshotSource> source, Completion<StoredSnapshot> done);
  void start() { advance(); }

 private:
  template <class F>
  auto guarded(F f);
  void advance();
  void read();
  void take(const std::vector<std::byte>& piece);
  void write_part();
  void write_head();
  void create(std::string name, const Payload& owner, std::size_t size, Completion<std::unique_ptr<File>> done);
  void fail_with(Error error);

  Disk& disk_;
  Executor& executor_;
  const FileSnapshotOptions options_;
  StoredSnapshot snapshot_;
  std::unique_ptr<SnapshotSource> source_;  // null once the source has been read to its end
  Completion<StoredSnapshot> done_;

  Payload part_;  // the part that is being filled
  std::size_t filled_ = 0;
  wire::RunningChecksum part_checksum_;
  wire::RunningChecksum checksum_;
  std::vector<std::string> files_;  // all files that this writer may have created
  bool reading_ = false;            // a read of the source is in progress
  bool writing_ = false;
  bool failed_ = false;
};

}  // namespace keel
