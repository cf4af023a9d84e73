#include "stores/storage/wal/wal_end.hpp"

#include <algorithm>

#include "core/base/try.hpp"
#include "stores/storage/fields.hpp"

namespace keel {

Result<LogEnd> judge_log_end(FileReader& reader, const SegmentHeader& header, const SeenEnd& seen) {
  constexpr std::size_t closing_bytes = 16;  // every record has a checksum among its last bytes
  constexpr std::uint64_t look_ahead = 8192;
  if (reader.size() < header.size && reader.size() < seen.offset + look_ahead) return LogEnd::lost;
  const auto in_last_sector = static_cast<std::size_t>(seen.offset % sector_bytes);
  bool ends_in_zeros = false;
  bool last_sector_is_blank = in_last_sector == 0;  // a record may reach into its last sector with only zeros
  if (seen.offset > segment_prefix) {
    KEEL_ASSIGN(const auto last, reader.at(seen.offset - closing_bytes, closing_bytes));
    ends_in_zeros = is_zero(last);
    last_sector_is_blank = is_zero(last.last(std::min(in_last_sector, last.size())));
  }
  if (ends_in_zeros || seen.has_more) {
    return seen.is_damaged || (ends_in_zeros && seen.is_confirmed) ? LogEnd::lost : LogEnd::torn;
  }
  const bool may_be_wiped = !seen.is_confirmed && last_sector_is_blank;
  return may_be_wiped || (seen.is_damaged && header.recycled) ? LogEnd::torn : LogEnd::certain;
}

}  // namespace keel
