#pragma once

#include "hosts/log/log_mark.hpp"
#include "stores/storage/catalogue_group.hpp"
#include "stores/storage/disk/prefixed_disk.hpp"
#include "stores/storage/disk/read_only_disk.hpp"
#include "stores/storage/wal/parity_disk.hpp"

namespace keel::shared {

// An error's message, beginning with the file's name in the host's directory. The log itself knows its files without
// their prefix.
[[nodiscard]] std::string with_file_name(std::string_view message);

// The files of the shared log in a host's directory, as a start would find them. Blocks, and writes nothing.
class StoppedLog {
 public:
  // `host` is the owner of the directory.
  StoppedLog(Disk& directory, const LogIdentity& host)
      : owner_{host.cluster, GroupId(), host.node}, directory_(directory) {}

  // Call `open` once, before anything else. Errors: as WriteAheadLog::open; also `corrupt` if the log ends before its
  // mark, or its end is lost. The other functions work after `corrupt` too.
  [[nodiscard]] Result<Recovered> open(SealedSegments sealed);

  [[nodiscard]] const LogIdentity& owner() const { return owner_; }
  [[nodiscard]] const LogMark& mark() const { return mark_; }
  // A view of the log's files in which the damaged sectors are restored.
  [[nodiscard]] ParityDisk& disk() { return restored_; }

 private:
  [[nodiscard]] Result<void> check_files_exist();

  const LogIdentity owner_;
  ReadOnlyDisk directory_;
  PrefixedDisk files_{directory_, std::string(prefix_of_shared_log)};
  ParityDisk restored_{files_, ParityDisk::Writes::pretend};
  LogMark mark_;
};

}  // namespace keel::shared
