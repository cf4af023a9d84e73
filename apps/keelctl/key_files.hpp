// Reads and writes the files of `keelctl cert`. Errors name the file.
#pragma once

#include <filesystem>
#include <memory>
#include <span>
#include <string>

#include "keel/base/error.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keelctl {

// Whether the path exists. A dangling symbolic link counts as present.
[[nodiscard]] bool is_present(const std::filesystem::path& path);
// Reads a regular file of at most 1 MiB.
[[nodiscard]] keel::Result<std::string> read_pem(const std::filesystem::path& path);

struct KeyFile {
  std::filesystem::path path;
  std::string text;
  bool is_secret = false;  // only its owner may read it
};
// Makes all files durable under temporary names, and then renames them in order. A file that replaces another inherits
// its owner, its group and the group's read permission, so that a service can still read it.
[[nodiscard]] keel::Result<void> write_key_files(std::span<const KeyFile> files);
// Renames a file durably, within one directory.
[[nodiscard]] keel::Result<void> rename_key_file(const std::filesystem::path& from, const std::filesystem::path& to);

// Creates the directory and its missing parents, accessible only to the owner. An existing directory is not changed.
[[nodiscard]] keel::Result<void> make_private_directory(const std::filesystem::path& path);
// Waits for an exclusive lock on the directory, which keeps other keelctl processes from changing it while the result
// lives.
[[nodiscard]] keel::Result<std::unique_ptr<keel::Descriptor>> lock_key_directory(const std::filesystem::path& path);

}  // namespace keelctl
