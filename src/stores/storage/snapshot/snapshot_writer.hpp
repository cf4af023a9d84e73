#pragma once

#include <memory>
#include <string>
#include <vector>

#include "core/wire/checksum.hpp"
#include "keel/port/executor.hpp"
#include "keel/storage/file_snapshot_store.hpp"
#include "stores/storage/snapshot/snapshot_files.hpp"

namespace keel {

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
