#pragma once

#include <cstdint>
#include <filesystem>
#include <map>
#include <optional>

#include "keel/base/error.hpp"
#include "keel/raft/entry.hpp"
#include "server/offline/backup_manifest.hpp"

namespace keel {

// Which group of one cluster each range of a backup has gone into. The catalogue knows that too, but forgets it when the
// group is merged, and hosts of 0.5 could not read a catalogue that kept it. All calls block.
//
// The file is HISTORY.restored in the backup's directory, named after the cluster that is being restored. Each record is
// a u64 mark and a u64 id. A later record replaces an earlier one with its mark, and a damaged one matches nothing.
class RestoreJournal {
 public:
  // Stands for a saved range together with the position at which its import begins.
  [[nodiscard]] static std::uint64_t mark_of(const SavedGroup& saved, LogPosition used);

  // A file that is missing or cannot be read has no records.
  RestoreJournal(const std::filesystem::path& directory, std::uint64_t history);

  // The import of that group may have been given up since.
  [[nodiscard]] std::optional<std::uint64_t> group_of(std::uint64_t mark) const;
  // Makes the record durable. After an error, such as in a read-only directory, only this object has it.
  [[nodiscard]] Result<void> add(std::uint64_t mark, std::uint64_t group);

 private:
  const std::filesystem::path file_;
  std::map<std::uint64_t, std::uint64_t> groups_;  // by mark
};

}  // namespace keel
