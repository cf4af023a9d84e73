#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "keel/port/disk.hpp"
#include "keel/storage/data_directory.hpp"
#include "server/group/platform.hpp"
#include "stores/storage/disk/prefixed_disk.hpp"

namespace keel {

// "upgrade-vote" for "vote": where a file of the new log waits until the old log is gone.
[[nodiscard]] std::string staged_name(std::string_view name);
// The inverse of `staged_name`; nullopt for a file that is not staged.
[[nodiscard]] std::optional<std::string> unstaged_name(std::string_view name);

// Shows only the staged files of a directory, under their final names, so that a second log can be written beside the
// first.
class StagedDisk final : public PrefixedDisk {
 public:
  // `disk` must outlive this object.
  explicit StagedDisk(Disk& disk);

  // Whether all operations have ended. A log that was closed does not wait for its last ones.
  [[nodiscard]] bool is_idle() const { return running_.use_count() == 1; }

  Result<std::vector<std::string>> list() override;

  void create(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) override;
  void reserve(std::string name, std::uint64_t size, Completion<std::unique_ptr<File>> done) override;
  void rename(File& file, std::string to, Completion<void> done) override;
  void remove(std::string name, Completion<void> done) override;
  void write_sync(File& file, std::uint64_t offset, std::vector<DiskBuffer> buffers, Completion<void> done) override;
  void read(File& file, std::uint64_t offset, std::size_t size, Completion<BlockPtr> done) override;
  void free_bytes(Completion<std::uint64_t> done) override;

 private:
  template <class T>
  Completion<T> counted(Completion<T> done);

  const std::shared_ptr<void> running_ = std::make_shared<bool>();  // each operation holds a copy
};

// An exchange puts a staged log in the place of the old one. The file `vote` records how far that is, because every
// release reads it before anything else of a log, and refuses it while it has a format that the release does not know.
//
//   `vote` has       the log is                                  the next call
//   ---------------  ------------------------------------------  ------------------------------
//   the old vote     the old one                                 discards what was staged
//   step `remove`    the staged one; old files may be left       removes those
//   step `rename`    the staged one; some files have their name  renames the rest, `vote` last
//   the new vote     the new one                                 removes the staged `vote`
//
// During a step, the slots of `vote` have format 0, followed by u8 step (0 remove, 1 rename), the flags has_identity
// and has_log, u8 length of the name, u64 new cluster, group, node and incarnation, and the name.

// What the directory becomes.
struct FileExchange {
  enum class Step : std::uint8_t { remove, rename };
  DirectoryIdentity owner;
  bool has_identity = false;  // whether there is a file `identity`; a program need not use one
  bool has_log = false;       // false if the old log was empty; then no file remains
  Step step = Step::remove;
};

// The exchange that was interrupted, if any. Errors: `io`.
[[nodiscard]] Result<std::optional<FileExchange>> find_exchange(Disk& disk);
// Begins or continues the exchange. The staged log must be durable. From this call on the staged log must not be
// discarded, whatever the result.
Result<void> exchange_files(Disk& disk, const RunUntil& run, FileExchange exchange);
Result<void> discard_staged(Disk& disk, const RunUntil& run);

}  // namespace keel
