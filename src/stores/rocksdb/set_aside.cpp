// Sets a RocksDB database aside. Each of its directories may be a mount point or a symbolic link, so the directories
// stay, and their files move into a folder there.
#include <rocksdb/options.h>
#include <sys/stat.h>

#include <cerrno>
#include <filesystem>
#include <string>
#include <vector>

#include "core/base/try.hpp"
#include "keel/rocksdb/rocksdb_store.hpp"
#include "stores/rocksdb/database.hpp"
#include "stores/rocksdb/open.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keel {
namespace {

// The program's own files stay, because the next copy replaces this one.
Result<std::vector<std::filesystem::path>> files_in(const std::filesystem::path& directory, bool is_own) {
  std::vector<std::filesystem::path> files;
  std::error_code failed;
  for (const auto& each : std::filesystem::directory_iterator(directory, failed)) {
    const std::string name = each.path().filename();
    if (is_own ? is_rocksdb_file(name) : is_rocksdb_data(name)) files.push_back(each.path());
  }
  if (failed && failed != std::errc::no_such_file_or_directory) return file_error("list", directory, failed.value());
  return files;
}

// The folder gets its name when it is complete, so a second call completes it and does not replace it.
Result<void> move_files(const std::filesystem::path& directory, std::string_view prefix, bool is_own) {
  const std::filesystem::path copy = directory / (std::string(prefix) + std::string(name_of_copy));
  const std::filesystem::path partial = copy.string() + "-partial";
  KEEL_ASSIGN(const auto files, files_in(directory, is_own));
  std::error_code failed;
  if (files.empty() && !std::filesystem::exists(partial, failed)) return {};
  if (::mkdir(partial.c_str(), 0700) != 0 && errno != EEXIST) return file_error("create", partial, errno);
  if (const int reason = sync_directory(directory); reason != 0) return file_error("sync", directory, reason);
  for (const std::filesystem::path& file : files)
    KEEL_TRY(move_durably(file, partial / file.filename()));
  std::filesystem::remove_all(copy, failed);
  if (failed) return file_error("remove", copy, failed.value());
  return move_durably(partial, copy);
}

}  // namespace

Result<void> RocksdbDatabase::set_aside(std::string_view prefix) {
  rocksdb::Options given;
  if (options_.configure) options_.configure(given);
  KEEL_TRY(move_files(options_.directory, prefix, true));
  if (!given.wal_dir.empty()) KEEL_TRY(move_files(given.wal_dir, prefix, false));
  for (const auto* paths : {&given.db_paths, &given.cf_paths}) {
    for (const rocksdb::DbPath& each : *paths)
      KEEL_TRY(move_files(each.path, prefix, false));
  }
  return {};
}

}  // namespace keel
