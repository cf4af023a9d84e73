// An upgrade of a directory of this machine.
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/replica/upgrade.hpp"
#include "keel/storage/posix_disk.hpp"
#include "server/group/directory_plan.hpp"
#include "server/replica/system_platform.hpp"
#include "server/upgrade/staged_log.hpp"
#include "server/upgrade/upgrade.hpp"
#include "stores/storage/other_formats.hpp"

namespace keel {
namespace {

constexpr std::string_view lock_file_name = "LOCK";

bool is_written_by_upgrade(std::string_view name) {
  return name == identity_file_name || name == lock_file_name || is_log_file(name) || unstaged_name(name);
}

// Looks without the lock: locking creates a file, and this may be anybody's directory.
Result<void> check_is_data_directory(const std::filesystem::path& directory) {
  std::error_code error;
  for (std::filesystem::directory_iterator each(directory, error), end; each != end; each.increment(error)) {
    if (is_written_by_upgrade(each->path().filename().string())) return {};
  }
  if (error && error != std::errc::no_such_file_or_directory && error != std::errc::not_a_directory)
    return fail(ErrorCode::io, error.message());
  return fail(ErrorCode::not_found,
              error ? error.message() : "not a data directory of Keel: it has no file 'identity'");
}

// A service runs as a user of its own, and root converts its directory. The lock file stays, so it still shows that
// user after an interruption.
Result<void> give_files_back(const std::filesystem::path& directory) {
  if (::geteuid() != 0) return {};
  struct stat owner{};
  if (::stat((directory / lock_file_name).c_str(), &owner) != 0 || owner.st_uid == 0) {
    if (::stat(directory.c_str(), &owner) != 0 || owner.st_uid == 0) return {};
  }
  std::error_code error;
  for (std::filesystem::directory_iterator each(directory, error), end; each != end; each.increment(error)) {
    const std::filesystem::path& file = each->path();
    struct stat status{};
    if (!is_written_by_upgrade(file.filename().string()) || ::lstat(file.c_str(), &status) != 0) continue;
    if (status.st_uid != 0 || !S_ISREG(status.st_mode) || status.st_nlink != 1) continue;
    if (::lchown(file.c_str(), owner.st_uid, owner.st_gid) != 0) {
      error.assign(errno, std::generic_category());
      break;
    }
  }
  if (!error) return {};
  return fail(ErrorCode::io, fmt::format("cannot give the new files to user {}: {}", owner.st_uid, error.message()));
}

Result<UpgradeReport> upgrade_files(const std::filesystem::path& directory, const UpgradeOptions& options) {
  KEEL_TRY(check_is_data_directory(directory));
  SystemPlatform platform;
  KEEL_ASSIGN(const auto disk, PosixDisk::open(directory, platform.executor()));
  if (auto locked = disk->lock(); !locked) {
    if (locked.error().code == ErrorCode::locked)
      locked.error().message = "a node is running on this directory: stop it";
    return std::unexpected(std::move(locked.error()));
  }
  auto report = upgrade_disk(*disk, platform.executor(), platform.runner(), options, platform.random_number());
  if (auto given = give_files_back(directory); report && !given) return std::unexpected(std::move(given.error()));
  return report;
}

}  // namespace

Result<UpgradeReport> upgrade_directory(const std::filesystem::path& directory, const UpgradeOptions& options) {
  auto report = upgrade_files(directory, options);
  if (report) return report;
  Error& error = report.error();
  error.message = fmt::format("{}: {}", directory.string(), error.message);
  if (error.code == ErrorCode::corrupt)
    error.message += ". Nothing was changed; convert the other members, and let this one join (docs/guide/upgrades.md)";
  return report;
}

}  // namespace keel
