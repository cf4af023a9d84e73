#pragma once

#include <atomic>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <vector>

#include "hosts/formats/records.hpp"
#include "keel/replica/backup.hpp"
#include "keel/replica/ranges.hpp"

namespace keel::multi {

// The state in a backup, as a new group must have it. All calls that return a Result block.
//
//   of a Replica   timers           [sessions]  the machine's bytes
//   of a group     timers  a split  [sessions]  the machine's bytes
//   imported       timers  0        [sessions]  the machine's bytes
class ImportedState {
 public:
  // Returns the backup's bytes from their beginning, as a source that answers before its `read` returns.
  using Rewind = std::function<std::unique_ptr<SnapshotSource>()>;
  using Opened = Result<std::shared_ptr<ImportedState>>;

  // Reads and checks the whole file, unless `is_cancelled` is set meanwhile. `sessions`: that of the hosts. Errors:
  // those of SnapshotFile; `unsupported` if the file has sessions and the host has none; `stopping`.
  static Opened open(const std::filesystem::path& path, SessionChoice sessions, const std::atomic<bool>& is_cancelled);
  // Like `open`, but only `read` finds damage.
  static Opened open_unchecked(const std::filesystem::path& path, SessionChoice sessions);
  static Opened of(BackupInfo info, Rewind rewind, SessionChoice sessions);

  ImportedState(BackupInfo info, Rewind rewind);
  ~ImportedState();
  ImportedState(const ImportedState&) = delete;
  ImportedState& operator=(const ImportedState&) = delete;

  [[nodiscard]] const BackupInfo& info() const { return info_; }
  [[nodiscard]] const LogBase& base() const { return info_.snapshot.base; }
  // The keys in the backup. Empty unless it is of a range.
  [[nodiscard]] const std::optional<KeyRange>& range() const { return range_; }
  // The size of the state if it is of a range, and otherwise 0.
  [[nodiscard]] std::uint64_t range_bytes() const { return range_ ? info_.snapshot.bytes : 0; }
  // Leaves out the other keys and their timers. Call it before `read`. Error: `invalid` unless the backup has all these
  // keys.
  [[nodiscard]] Result<void> keep_only(const KeyRange& keys);
  // The next bytes; none at the end.
  [[nodiscard]] Result<std::vector<std::byte>> read(std::size_t max_bytes);

 private:
  using Bytes = std::vector<std::byte>;
  class Cut;

  [[nodiscard]] Result<void> find_layout(SessionChoice sessions);
  [[nodiscard]] Result<Bytes> bytes_at(std::uint64_t offset, std::size_t size) const;
  [[nodiscard]] Result<Bytes> read_counted(std::uint64_t& left, std::size_t max_bytes);
  [[nodiscard]] Result<void> cut_timers();

  const BackupInfo info_;
  const Rewind rewind_;
  const std::unique_ptr<SnapshotSource> source_ = rewind_();
  // The parts that `read` has yet to pass, in their order.
  std::uint64_t timers_left_ = 0;
  std::unique_ptr<SnapshotSource> kept_timers_;  // replaces the backup's timers after a cut
  std::uint64_t to_drop_ = 0;
  Bytes to_insert_;
  std::uint64_t sessions_left_ = 0;
  std::unique_ptr<Cut> cut_;  // null if all keys are kept
  std::optional<KeyRange> range_;
};

}  // namespace keel::multi
