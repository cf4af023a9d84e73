#pragma once

#include <fcntl.h>
#include <sys/types.h>
#include <unistd.h>

#include <cerrno>
#include <cstddef>
#include <cstdint>
#include <filesystem>
#include <span>
#include <string_view>

#include "keel/base/error.hpp"

// Wrappers that repeat a system call until all of its work is done: it may be interrupted or do only a part. They take
// the call as an argument, so that tests can simulate a kernel that does both. Errors are errno values; 0 is success.
namespace keel {

struct Descriptor {
  explicit Descriptor(int number) : number(number) {}
  Descriptor(const Descriptor&) = delete;
  Descriptor& operator=(const Descriptor&) = delete;
  ~Descriptor() {
    if (number >= 0) ::close(number);
  }
  const int number;
};

// `call(at, size, offset)` is pwrite on some file.
template <class Call>
int write_all(std::span<const std::byte> bytes, std::uint64_t offset, Call call) {
  for (std::size_t written = 0; written < bytes.size();) {
    const ssize_t result = call(bytes.data() + written, bytes.size() - written, offset + written);
    if (result < 0 && errno != EINTR) return errno;
    if (result == 0) return EIO;  // no error and no progress: do not retry forever
    if (result > 0) written += static_cast<std::size_t>(result);
  }
  return 0;
}

inline int write_bytes(int file, std::span<const std::byte> bytes, std::uint64_t offset) {
  return write_all(bytes, offset, [file](const std::byte* at, std::size_t size, std::uint64_t where) {
    return ::pwrite(file, at, size, static_cast<off_t>(where));
  });
}

// `call(at, size, offset)` is pread in whole blocks of `unit` bytes; only the end of the file gives a shorter result.
// Fills `into` up to the end of the file; `got` is the number of bytes read.
template <class Call>
int read_all(std::span<std::byte> into, std::uint64_t offset, std::size_t& got, std::size_t unit, Call call) {
  got = 0;
  while (got < into.size()) {
    const ssize_t result = call(into.data() + got, into.size() - got, offset + got);
    if (result < 0) {
      if (errno == EINTR) continue;
      return errno;
    }
    got += static_cast<std::size_t>(result);
    if (result == 0 || got % unit != 0) return 0;
  }
  return 0;
}

// Creates a directory and its missing parents. `make(path)` is mkdir, `sync(path)` an fsync of a directory: each entry
// is durable before anything is created below it.
template <class Make, class Sync>
int make_directory(std::filesystem::path path, Make make, Sync sync) {
  if (!path.has_filename()) path = path.parent_path();  // "data/"
  const std::filesystem::path above = path.parent_path();
  int reason = make(path);
  if (reason == ENOENT && above != path) {
    if (reason = make_directory(above, make, sync); reason != 0) return reason;
    reason = make(path);
  }
  if (reason == EEXIST) {
    // An earlier start may have been interrupted before its sync. Errors are ignored: the parent is not ours, and may
    // be unreadable or on a file system that does not support sync.
    (void)sync(above);
    return 0;
  }
  return reason != 0 ? reason : sync(above);
}

// Renames a file within a directory; EEXIST instead of replacing a file.
inline int rename_to_new(int directory, const std::string& from, const std::string& to) {
  if (::renameat2(directory, from.c_str(), directory, to.c_str(), RENAME_NOREPLACE) == 0) return 0;
  if (errno != EINVAL && errno != ENOSYS) return errno;
  // The file system does not support the flag. Nobody else creates this file, so checking first is equivalent.
  if (::faccessat(directory, to.c_str(), F_OK, 0) == 0) return EEXIST;
  return ::renameat(directory, from.c_str(), directory, to.c_str()) < 0 ? errno : 0;
}

// Repeats `call()` while it is interrupted. It returns a negative value and sets errno when it fails.
template <class Call>
int retry_on_eintr(Call call) {
  while (call() < 0) {
    if (errno != EINTR) return errno;
  }
  return 0;
}

inline int sync_file(int file) {
  return retry_on_eintr([file] { return ::fsync(file); });
}

inline int sync_directory(const std::filesystem::path& path) {
  const Descriptor directory(::open(path.empty() ? "." : path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  return directory.number < 0 ? errno : sync_file(directory.number);
}

// The error for an errno value.
[[nodiscard]] std::unexpected<Error> file_error(std::string_view operation, const std::filesystem::path& file,
                                                int reason);

}  // namespace keel
