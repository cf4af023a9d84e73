#pragma once

#include <filesystem>
#include <memory>
#include <optional>
#include <string>

#include "hosts/formats/imported_state.hpp"
#include "server/offline/backup_manifest.hpp"
#include "stores/storage/disk/posix_io.hpp"

namespace keel {

// A directory with the backup of a cluster of hosts: a file for each group, and a manifest. A file's name says which
// state it has, and an intact file is never replaced. So a new backup adds its files beside those of the last one, then
// replaces the manifest, and only then deletes. All calls block.
class BackupDirectory {
 public:
  using State = std::shared_ptr<multi::ImportedState>;

  // Creates the directory if it is missing. Errors: `locked`, `io`, and those of an existing manifest.
  static Result<BackupDirectory> open_for_writing(const std::filesystem::path& path);
  // Errors: `not_found` if there is no complete backup, `locked`, `corrupt`, `wrong_version`, `io`.
  static Result<BackupDirectory> open_for_reading(const std::filesystem::path& path);
  [[nodiscard]] static bool has_manifest(const std::filesystem::path& path);

  [[nodiscard]] const std::filesystem::path& path() const { return path_; }
  // That of the last complete backup.
  [[nodiscard]] const std::optional<BackupManifest>& manifest() const { return manifest_; }

  // The state of a group at one position of its log is the same on each replica, but that of a whole log may differ.
  [[nodiscard]] static std::string name_for(std::string_view history, std::uint64_t group, LogPosition position,
                                            bool is_whole_log);
  // Reads a whole file. Errors: those of ImportedState::open.
  [[nodiscard]] Result<State> check(const std::string& name) const;
  // Where the next file is to be written; nothing is there.
  [[nodiscard]] std::filesystem::path incoming() const;
  // Gives that file its name, unless an intact one has it already. Returns the state with that name.
  [[nodiscard]] Result<State> keep_incoming(const std::string& name) const;
  // Completes the backup, and deletes the files of its history that it does not need.
  [[nodiscard]] Result<void> commit(BackupManifest manifest);

 private:
  BackupDirectory(std::filesystem::path path, int lock)
      : path_(std::move(path)), lock_(std::make_unique<Descriptor>(lock)) {}

  [[nodiscard]] Result<void> lock_and_read(int operation);

  std::filesystem::path path_;
  std::unique_ptr<Descriptor> lock_;
  std::optional<BackupManifest> manifest_;
};

}  // namespace keel
