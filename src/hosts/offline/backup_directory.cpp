#include "hosts/offline/backup_directory.hpp"

#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <set>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/base/try.hpp"

namespace keel {
namespace {

constexpr const char* manifest_name = "manifest";
constexpr const char* backup_lock_name = "lock";
constexpr const char* incoming_name = "incoming.part";
constexpr std::string_view saved_group_suffix = ".group";
constexpr std::uint64_t max_manifest_bytes = 1u << 30;

// Empty if there is no such file.
Result<std::optional<std::string>> read_manifest_file(const std::filesystem::path& path) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.number < 0 && errno == ENOENT) return std::nullopt;
  struct stat status{};
  if (file.number < 0 || ::fstat(file.number, &status) < 0) return file_error("open", path, errno);
  std::string text(std::min(static_cast<std::uint64_t>(status.st_size), max_manifest_bytes), '\0');
  std::size_t got = 0;
  const auto read = [&](std::byte* at, std::size_t size, std::uint64_t offset) {
    return ::pread(file.number, at, size, static_cast<off_t>(offset));
  };
  if (const int reason = read_all(std::as_writable_bytes(std::span(text)), 0, got, 1, read); reason != 0)
    return file_error("read", path, reason);
  text.resize(got);
  return text;
}

}  // namespace

Result<BackupDirectory> BackupDirectory::open_for_writing(const std::filesystem::path& path) {
  const auto make = [](const std::filesystem::path& each) { return ::mkdir(each.c_str(), 0700) == 0 ? 0 : errno; };
  if (const int reason = make_directory(path, make, sync_directory); reason != 0)
    return file_error("create the directory", path, reason);
  const int lock = ::open((path / backup_lock_name).c_str(), O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
  if (lock < 0) return file_error("use as a directory", path, errno);
  BackupDirectory directory(path, lock);
  KEEL_TRY(directory.lock_and_read(LOCK_EX));
  return directory;
}

// A copy of the directory may lack the lock, or be on a medium that is read-only.
Result<BackupDirectory> BackupDirectory::open_for_reading(const std::filesystem::path& path) {
  if (std::error_code none; !is_directory(path, none)) {
    return fail(ErrorCode::not_found,
                fmt::format("{} is not a directory: name one that `keelctl backup DIR` has written. The file of one "
                            "group is for `keelctl groups import`",
                            path.string()));
  }
  BackupDirectory directory(path, ::open((path / backup_lock_name).c_str(), O_RDONLY | O_CLOEXEC));
  KEEL_TRY(directory.lock_and_read(LOCK_SH));
  if (directory.manifest_) return directory;
  return fail(ErrorCode::not_found, fmt::format("{} is missing, so this is not a complete backup: repeat the backup",
                                                (path / manifest_name).string()));
}

bool BackupDirectory::has_manifest(const std::filesystem::path& path) {
  std::error_code none;
  return exists(path / manifest_name, none);
}

Result<void> BackupDirectory::lock_and_read(int operation) {
  if (lock_->number >= 0 && ::flock(lock_->number, operation | LOCK_NB) < 0 && errno == EWOULDBLOCK)
    return fail(ErrorCode::locked, fmt::format("another backup or restore is using {}", path_.string()));
  const std::filesystem::path file = path_ / manifest_name;
  KEEL_ASSIGN(const auto text, read_manifest_file(file));
  if (!text) return {};
  auto manifest = parse_manifest(*text);
  if (!manifest) return fail(manifest.error().code, fmt::format("{}: {}", file.string(), manifest.error().message));
  manifest_ = std::move(*manifest);
  return {};
}

std::string BackupDirectory::name_for(std::string_view history, std::uint64_t group, LogPosition position,
                                      bool is_whole_log) {
  return fmt::format("{}-{}-{}-{}{}{}", history, group, position.term.value(), position.index.value(),
                     is_whole_log ? "-log" : "", saved_group_suffix);
}

Result<BackupDirectory::State> BackupDirectory::check(const std::string& name) const {
  return multi::ImportedState::open(path_ / name, multi::SessionChoice::unknown, false);
}

std::filesystem::path BackupDirectory::incoming() const {
  std::error_code none;  // the writer reports a file that stays
  remove(path_ / incoming_name, none);
  return path_ / incoming_name;
}

// `commit` makes the name durable.
Result<BackupDirectory::State> BackupDirectory::keep_incoming(const std::string& name) const {
  auto existing = check(name);
  if (existing || (existing.error().code != ErrorCode::not_found && existing.error().code != ErrorCode::corrupt))
    return existing;
  if (::rename((path_ / incoming_name).c_str(), (path_ / name).c_str()) < 0)
    return file_error("create", path_ / name, errno);
  return multi::ImportedState::open_unchecked(path_ / name, multi::SessionChoice::unknown);
}

Result<void> BackupDirectory::commit(BackupManifest manifest) {
  const std::filesystem::path draft = incoming();
  const Descriptor file(::open(draft.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  int reason = file.number < 0 ? errno : write_bytes(file.number, as_bytes(manifest_text(manifest)), 0);
  if (reason == 0) reason = sync_file(file.number);
  if (reason == 0) reason = sync_directory(path_);
  if (reason == 0 && ::rename(draft.c_str(), (path_ / manifest_name).c_str()) < 0) reason = errno;
  if (reason == 0) reason = sync_directory(path_);
  if (reason != 0) return file_error("write", path_ / manifest_name, reason);

  std::set<std::string> needed;
  for (const SavedGroup& group : manifest.groups)
    needed.insert(group.file);
  // The keys of a range live on in other ranges, but this file may be the last copy of another kind of group.
  for (const SavedGroup& old : manifest_.value_or(BackupManifest()).groups) {
    if (old.keys || std::ranges::count(manifest.groups, old.id, &SavedGroup::id) > 0) continue;
    needed.insert(old.file);
    (void)::rename((path_ / old.file).c_str(), (path_ / (old.file + ".removed")).c_str());
  }
  std::error_code failed;  // the next backup tries again
  for (std::filesystem::directory_iterator each(path_, failed), end; !failed && each != end; each.increment(failed)) {
    const std::string name = each->path().filename();
    if (name.starts_with(manifest.history + "-") && name.ends_with(saved_group_suffix) && !needed.contains(name))
      (void)::unlink(each->path().c_str());
  }
  manifest_ = std::move(manifest);
  return {};
}

}  // namespace keel
