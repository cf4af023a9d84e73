#pragma once

#include <atomic>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "keel/port/session_machine.hpp"
#include "keel/storage/snapshot_file.hpp"

namespace keel::multi {

// The state in a backup, as a new group must have it. All calls block.
//
//   of a Replica   timers           [sessions]  the machine's bytes
//   of a group     timers  a split  [sessions]  the machine's bytes
//   imported       timers  0        [sessions]  the machine's bytes
class ImportedState {
 public:
  // Reads and checks the whole file, unless `is_cancelled` is set meanwhile. `sessions`: HostOptions::sessions. Errors:
  // those of SnapshotFile; `unsupported` if the file has sessions and the host has none; `stopping`.
  static Result<std::shared_ptr<ImportedState>> open(const std::filesystem::path& path,
                                                     const std::optional<SessionLimits>& sessions,
                                                     const std::atomic<bool>& is_cancelled);

  explicit ImportedState(SnapshotFile file) : file_(std::move(file)) {}

  [[nodiscard]] const LogBase& base() const { return file_.info().base; }
  // The next bytes; none at the end.
  [[nodiscard]] Result<std::vector<std::byte>> read(std::size_t max_bytes);

 private:
  using Bytes = std::vector<std::byte>;

  [[nodiscard]] Result<void> find_layout(const std::optional<SessionLimits>& sessions);
  [[nodiscard]] Result<Bytes> bytes_at(std::uint64_t offset, std::size_t size) const;

  const SnapshotFile file_;
  const std::unique_ptr<SnapshotSource> source_ = file_.source();
  std::uint64_t timers_left_ = 0;  // unread bytes of the timers, which precede the replaced part
  std::size_t to_drop_ = 0;
  Bytes to_insert_;
};

}  // namespace keel::multi
