#include "storage/wal_end.hpp"

#include "storage/fields.hpp"

namespace keel {

Result<LogEnd> judge_log_end(FileReader& reader, const SegmentHeader& header, const SeenEnd& seen) {
  constexpr std::size_t closing_bytes = 16;  // every record has a checksum among its last ones
  constexpr std::uint64_t look_ahead = 8192;
  if (reader.size() < header.size && reader.size() < seen.offset + look_ahead) return LogEnd::lost;
  bool ends_in_zeros = false;
  if (seen.offset > segment_prefix) {
    const auto last = reader.at(seen.offset - closing_bytes, closing_bytes);
    if (!last) return std::unexpected(last.error());
    ends_in_zeros = is_zero(*last);
  }
  if (ends_in_zeros || seen.has_more) {
    return seen.is_damaged || (ends_in_zeros && seen.is_confirmed) ? LogEnd::lost : LogEnd::torn;
  }
  const bool may_be_wiped = !seen.is_confirmed && seen.offset % sector_bytes == 0;
  return may_be_wiped || (seen.is_damaged && header.recycled) ? LogEnd::torn : LogEnd::certain;
}

}  // namespace keel
