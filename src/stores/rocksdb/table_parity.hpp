#pragma once

#include <rocksdb/file_system.h>

#include <cstdint>
#include <filesystem>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "stores/storage/wal/segment_parity.hpp"

namespace keel {

// Keeps a parity file beside each table, from which up to 4 KiB of damage are restored in place. Reloading replicas
// cannot repair a last copy or the host's own records, and one bad index would cost every range in its table.
//
// "000012.parity" is a Trailer for "000012.sst". Its salt is the checksum of the table's last 64 bytes. The file is not
// synced, because a table without it only lacks this protection, until the scrub has read that table.
//
// Tables that are opened through this file system return rubbish for a bad sector, which is then damage like any other.
//
// Any thread may call any function. All but `take_restored` block. Tables are named by their paths.
class TableParity final : public rocksdb::FileSystemWrapper {
 public:
  TableParity(const std::shared_ptr<FileSystem>& files, std::filesystem::path folder)
      : FileSystemWrapper(files), folder_(std::move(folder)) {}

  [[nodiscard]] std::string path_of(std::uint64_t table) const;
  [[nodiscard]] bool protects(const std::string& table) const { return stored_for(table).has_value(); }
  // Call this only for a table that is new, or was just read without an error.
  void protect(const std::string& table);
  // Call this when a table was deleted.
  void forget(const std::string& table);
  // Deletes the parity of tables that went in a crash, or under an older release.
  void delete_orphans();

  // Returns whether the table had damage, and is whole now.
  bool restore(const std::string& table);
  // A line for each table that was restored since the last call.
  [[nodiscard]] std::vector<std::string> take_restored();

  [[nodiscard]] const char* Name() const override { return "keel.TableParity"; }
  // Restores a damaged footer first. RocksDB has no checksum for it, and may take it for that of a later version.
  rocksdb::IOStatus NewRandomAccessFile(const std::string& path, const rocksdb::FileOptions& options,
                                        std::unique_ptr<rocksdb::FSRandomAccessFile>* file,
                                        rocksdb::IODebugContext* debug) override;

 private:
  enum class OnBadSector : std::uint8_t { fail, read_rubbish };

  [[nodiscard]] std::optional<Trailer> stored_for(const std::string& table) const;
  [[nodiscard]] std::optional<std::uint64_t> checksum_of_footer(const std::string& table, std::uint64_t end) const;
  // Returns whether the table had padding, which a crash in `write_patches` leaves.
  bool cut_padding(const std::string& table, std::uint64_t end);
  // Passes on the file's bytes from `offset` on, in pieces of `piece_bytes`. Returns whether it has reached the end.
  [[nodiscard]] bool read(const std::string& path, std::uint64_t offset, std::size_t piece_bytes,
                          OnBadSector on_bad_sector, const std::function<void(ByteView)>& take) const;

  const std::filesystem::path folder_;
  std::mutex restoring_;  // held during `restore`
  std::mutex mutex_;      // guards the members below
  std::set<std::string> beyond_repair_;
  std::vector<std::string> restored_;
};

}  // namespace keel
