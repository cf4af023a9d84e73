#include "keelctl/key_files.hpp"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>
#include <system_error>

#include <fmt/format.h>

#include "core/base/text.hpp"

namespace keelctl {
namespace {

namespace fs = std::filesystem;
using keel::Descriptor;
using keel::ErrorCode;
using keel::Result;

constexpr std::size_t longest_pem = 1u << 20;

std::unexpected<keel::Error> cannot(std::string_view verb, const fs::path& path, std::string_view why) {
  return keel::fail(ErrorCode::io, fmt::format("cannot {} {}: {}", verb, keel::excerpt(path.string()), why));
}

Result<void> outcome(std::string_view verb, const fs::path& path, int reason) {
  return reason == 0 ? Result<void>() : cannot(verb, path, std::generic_category().message(reason));
}

int sync_directory(const fs::path& path) {
  const Descriptor directory(::open(path.empty() ? "." : path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return directory.number < 0 ? errno : keel::until_done([&] { return ::fsync(directory.number); });
}

fs::path draft_of(const fs::path& path) { return path.parent_path() / ("." + path.filename().string() + ".part"); }

int write_draft(const KeyFile& file) {
  const fs::path path = draft_of(file.path);
  ::unlink(path.c_str());
  const Descriptor draft(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (draft.number < 0) return errno;
  mode_t mode = file.is_secret ? 0600 : 0644;
  struct stat old{};
  const bool has_heir = ::stat(file.path.c_str(), &old) == 0 && ::fchown(draft.number, old.st_uid, old.st_gid) == 0;
  if (has_heir && (old.st_mode & S_IROTH) == 0) mode |= old.st_mode & S_IRGRP;
  if (::fchmod(draft.number, mode) != 0) return errno;
  std::string text = file.text;
  iovec whole{.iov_base = text.data(), .iov_len = text.size()};
  const int reason = keel::write_all(std::span(&whole, 1), 0, [&](const iovec* pieces, int count, std::uint64_t at) {
    return ::pwritev(draft.number, pieces, count, static_cast<off_t>(at));
  });
  return reason != 0 ? reason : keel::until_done([&] { return ::fsync(draft.number); });
}

}  // namespace

bool is_present(const fs::path& path) {
  std::error_code unknown;
  return fs::symlink_status(path, unknown).type() != fs::file_type::not_found;
}

// Only regular files are read, because opening a pipe would wait forever.
Result<std::string> read_pem(const fs::path& path) {
  std::error_code unknown;
  if (fs::exists(path, unknown) && !fs::is_regular_file(path, unknown))
    return cannot("read", path, "not a regular file");
  auto text = keel::read_beginning(path, longest_pem + 1);
  if (!text) return cannot("read", path, text.error().message);
  if (text->size() > longest_pem) return cannot("read", path, "larger than 1 MiB");
  return text;
}

Result<void> write_key_files(std::span<const KeyFile> files) {
  Result<void> done;
  for (const KeyFile& file : files) {
    if (done) done = outcome("write", file.path, write_draft(file));
  }
  for (const KeyFile& file : files) {
    if (done) done = rename_key_file(draft_of(file.path), file.path);
    if (!done) ::unlink(draft_of(file.path).c_str());
  }
  return done;
}

Result<void> rename_key_file(const fs::path& from, const fs::path& to) {
  return outcome("write", to, ::rename(from.c_str(), to.c_str()) != 0 ? errno : sync_directory(to.parent_path()));
}

Result<void> make_private_directory(const fs::path& path) {
  const auto make = [](const fs::path& each) { return ::mkdir(each.c_str(), 0700) == 0 ? 0 : errno; };
  return outcome("create the directory", path, keel::make_directory(path, make, sync_directory));
}

Result<std::unique_ptr<Descriptor>> lock_key_directory(const fs::path& path) {
  const int number = ::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (number < 0 && errno == ENOENT) return cannot("open", path, "no such directory; 'keelctl cert init' makes it");
  if (number < 0) return cannot("open", path, std::generic_category().message(errno));
  // Some network file systems cannot lock a directory. That only matters to two commands at the same time.
  (void)keel::until_done([&] { return ::flock(number, LOCK_EX); });
  return std::make_unique<Descriptor>(number);
}

}  // namespace keelctl
