#include "keel/replica/backup.hpp"

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/storage/snapshot_file.hpp"

namespace keel {
namespace {

constexpr int most_backup_attempts = 5;

Result<BackupInfo> copy_snapshot(BackupSource& source, SnapshotFileWriter& file, const BackupProgress& progress) {
  KEEL_ASSIGN(auto info, source.begin());
  const SnapshotInfo& snapshot = info.snapshot;
  for (std::uint64_t offset = 0; offset < snapshot.bytes;) {
    if (progress) progress(offset, snapshot.bytes);
    KEEL_ASSIGN(const auto piece, source.read(snapshot.base.position.index, offset));
    if (piece.empty()) {
      return fail(ErrorCode::corrupt,
                  fmt::format("the node's snapshot ends after {} of {} bytes", offset, snapshot.bytes));
    }
    KEEL_TRY(file.add(piece));
    offset += piece.size();
  }
  KEEL_TRY(file.finish(snapshot, info.from));
  return info;
}

}  // namespace

Result<BackupInfo> write_backup(BackupSource& source, const std::filesystem::path& path,
                                const BackupProgress& progress) {
  for (int attempt = 1;; ++attempt) {
    KEEL_ASSIGN(auto file, SnapshotFileWriter::create(path));
    auto copied = copy_snapshot(source, file, progress);
    if (copied || copied.error().code != ErrorCode::not_found || attempt == most_backup_attempts) return copied;
  }
}

}  // namespace keel
