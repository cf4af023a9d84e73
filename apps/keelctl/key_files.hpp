// Reads and writes the files of `keelctl cert`. Errors name the file.
#pragma once

#include <filesystem>
#include <memory>
#include <span>
#include <string>

#include "keel/base/error.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keelctl {

// Also a symbolic link that leads nowhere.
[[nodiscard]] bool is_present(const std::filesystem::path& path);
// A regular file of at most 1 MiB.
[[nodiscard]] keel::Result<std::string> read_pem(const std::filesystem::path& path);

struct KeyFile {
  std::filesystem::path path;
  std::string text;
  bool is_secret = false;  // only its owner may read it
};
// Makes all files durable under other names, and then renames them in order. One that replaces another takes over its owner, its
// group, and that group's right to read, so that a service can still read it.
[[nodiscard]] keel::Result<void> write_key_files(std::span<const KeyFile> files);
// Durably, within one directory.
[[nodiscard]] keel::Result<void> rename_key_file(const std::filesystem::path& from, const std::filesystem::path& to);

// With its missing parents; only the owner may enter. An existing one stays as it is.
[[nodiscard]] keel::Result<void> make_private_directory(const std::filesystem::path& path);
// Waits until no other keelctl changes this directory, and keeps them out while the result lives.
[[nodiscard]] keel::Result<std::unique_ptr<keel::Descriptor>> lock_key_directory(const std::filesystem::path& path);

}  // namespace keelctl
