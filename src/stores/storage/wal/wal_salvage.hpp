#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "keel/port/disk.hpp"
#include "stores/storage/wal/wal_format.hpp"

namespace keel {

// Reads what is intact in a log that cannot be opened. Blocks, and writes nothing.
class LogSalvage {
 public:
  // Finds all intact records, also after damaged ones and missing files. Errors: `io`.
  static Result<LogSalvage> open(Disk& disk, const LogIdentity& identity);
  // The same for the damaged log that the directory's log has replaced. It has no entries if there was none.
  static Result<LogSalvage> open_replaced(Disk& disk, const LogIdentity& identity);

  // The last entry that certainly continues the history up to `start` without a gap; `start` if there is none. Its
  // contents, or those of earlier ones, may still be damaged.
  [[nodiscard]] LogPosition last_after(LogPosition start) const;
  // As LogStore::read, for entries up to `last_after`. Stops before a damaged entry. Errors: `corrupt` if the first
  // entry is damaged, `io`.
  Result<std::vector<Entry>> read(IndexRange range, std::size_t max_bytes);

 private:
  struct Place {
    LogPosition entry;
    std::size_t file = 0;
    std::uint64_t offset = 0;
    std::uint32_t size = 0;
    bool follows = false;  // no record is missing since the place before, or since the base that precedes this entry
  };

  explicit LogSalvage(Disk& disk) : disk_(&disk) {}
  using Segments = std::map<std::uint64_t, std::string>;  // names by sequence
  static Result<LogSalvage> open(Disk& disk, const LogIdentity& identity, const Segments& segments);
  Result<void> scan(std::unique_ptr<File> file, std::uint64_t sequence, const LogIdentity& identity);
  void take(const RecordHead& head, std::uint64_t offset);

  Disk* disk_;
  std::vector<std::unique_ptr<File>> files_;
  std::vector<Place> places_;       // by ascending index, perhaps with gaps
  std::vector<LogPosition> bases_;  // the positions that the log was compacted or reset to
  std::uint64_t chain_ = 0;         // the checksum of the last record
  bool has_gap_ = false;            // a record is missing since the last entry
};

}  // namespace keel
