#pragma once

#include <cstdint>
#include <memory>

#include "keel/port/disk.hpp"
#include "keel/port/executor.hpp"
#include "keel/port/snapshot_store.hpp"
#include "keel/storage/write_ahead_log.hpp"

namespace keel {

// Sizes that a FileSnapshotStore uses.
struct FileSnapshotOptions {
  std::uint32_t part_bytes = 4u << 20;  // size of a part, 1 byte to 1 GiB; a snapshot has at most 262,144 parts
  // A save fails with `overloaded` instead of leaving less free space than this: the log needs it. The node then
  // frees what it can, and tries again with a smaller reserve (SnapshotStore::limit_reserve).
  std::uint64_t reserve_bytes = 64u << 20;
};

// A snapshot store over a Disk, in the same directory as the log. The bytes are described in
// docs/internals/formats-storage.md.
//
// A snapshot is a series of part files with nothing but the state's bytes, and a small head file with everything else:
// the owner, the log's position, and the size and checksum of each part. The head is written last, and gets its final
// name when it is durable. Parts without a head are what a crash left of a save or a drop, and `open` removes them.
//
// Memory. A save holds two parts: one is filled while the other is written. Reads share three parts:
// the last two, and the next, which is read ahead. So a restore and slow followers that read in sequence read and check
// each part once.
//
// Damage. `open` checks each head, and the presence and size of each part. It ignores and reports a damaged snapshot,
// whose files stay until another one is saved, or does not fit. A damaged part is found when it is read: `corrupt`. A
// head with a good checksum is never damaged: if this build cannot read it, `open` fails with `wrong_version`.
class FileSnapshotStore final : public SnapshotStore {
 public:
  FileSnapshotStore(Disk& disk, Executor& executor, LogIdentity identity, FileSnapshotOptions options = {});
  ~FileSnapshotStore() override;

  // Errors, in addition to those of SnapshotStore: `locked`.
  Result<FoundSnapshots> open() override;
  void save(LogBase base, std::unique_ptr<SnapshotSource> source, Completion<SnapshotInfo> done) override;
  void read(Index index, std::uint64_t offset, std::size_t max_bytes, Completion<std::vector<std::byte>> done) override;
  void drop(Index index, Completion<void> done) override;
  void close() override;
  void limit_reserve(std::uint64_t bytes) override;

 private:
  class Store;
  [[nodiscard]] Store& store() const;  // asserts that it is not closed
  std::shared_ptr<Store> store_;       // null once closed
};

}  // namespace keel
