// Puts a staged log in the place of the old one. The file `vote` records how far that is, because every release reads
// it before anything else of a log, and refuses it while it has a format that the release does not know.
//
//   `vote` has       the log is                                  the next call
//   ---------------  ------------------------------------------  ------------------------------
//   the old vote     the old one                                 discards what was staged
//   step `remove`    the staged one; old files may be left       removes those
//   step `rename`    the staged one; some files have their name  renames the rest, `vote` last
//   the new vote     the new one                                 removes the staged `vote`
#pragma once

#include <optional>

#include "keel/storage/data_directory.hpp"
#include "server/group/platform.hpp"

namespace keel {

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
