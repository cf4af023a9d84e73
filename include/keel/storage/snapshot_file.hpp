#pragma once

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>

#include "keel/port/snapshot_store.hpp"
#include "keel/storage/write_ahead_log.hpp"

namespace keel {

// A snapshot in a single file of its own, for backups. The bytes are described in docs/internals/formats-storage.md.
// All calls block. For programs that wait, not for an event loop that serves.

// Writes such a file. It has the name PATH.part until it is complete, checked and durable.
class SnapshotFileWriter {
 public:
  // Begins `path`.part, and replaces what an earlier attempt left there. Errors: `exists` (there is a file `path`),
  // `locked` (another process writes the same file), `io`, `overloaded` (no space).
  static Result<SnapshotFileWriter> create(const std::filesystem::path& path);
  SnapshotFileWriter(SnapshotFileWriter&&) noexcept;
  SnapshotFileWriter& operator=(SnapshotFileWriter&&) = delete;
  // Removes an incomplete file.
  ~SnapshotFileWriter();

  // Appends the next bytes of the state. Errors: `io`, `overloaded`.
  Result<void> add(ByteView bytes);
  // Ends the file, which holds a snapshot with this description, of this node. Error, in addition: `corrupt` if size or
  // checksum of the bytes differ from the description.
  Result<void> finish(const SnapshotInfo& info, const LogIdentity& from);

 private:
  struct State;
  explicit SnapshotFileWriter(std::unique_ptr<State> state);
  std::unique_ptr<State> state_;
};

// Reads such a file.
class SnapshotFile {
 public:
  // Reads and checks the description. Errors: `not_found`, `corrupt`, `wrong_version`, `io`.
  static Result<SnapshotFile> open(const std::filesystem::path& path);
  SnapshotFile(SnapshotFile&&) noexcept;
  SnapshotFile& operator=(SnapshotFile&&) = delete;
  ~SnapshotFile();

  [[nodiscard]] const SnapshotInfo& info() const;
  // The node that the snapshot was taken on.
  [[nodiscard]] const LogIdentity& from() const;
  // The state from its beginning, with Keel's tables of timers and sessions. It checks every byte before it returns it. Errors: `corrupt`, with file and place;
  // `io`. The source may outlive this object. `progress` gets the number of bytes read so far.
  [[nodiscard]] std::unique_ptr<SnapshotSource> source(std::function<void(std::uint64_t)> progress = {}) const;

 private:
  struct State;
  explicit SnapshotFile(std::shared_ptr<State> state);
  std::shared_ptr<State> state_;
};

}  // namespace keel
