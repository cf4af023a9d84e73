#include "stores/storage/database/snapshot_records.hpp"

#include <algorithm>

#include "core/base/try.hpp"

namespace keel {

Result<std::vector<std::byte>> Dump::next(std::size_t max_bytes) {
  if (written_.size() - returned_ < max_bytes) {  // the check avoids moving a large record for each piece
    written_.erase(written_.begin(), written_.begin() + static_cast<std::ptrdiff_t>(returned_));
    returned_ = 0;
  }
  while (written_.size() - returned_ < max_bytes && write_more()) {
  }
  KEEL_TRY(status());
  const auto begin = written_.begin() + static_cast<std::ptrdiff_t>(returned_);
  const std::size_t size = std::min(max_bytes, written_.size() - returned_);
  std::vector<std::byte> piece(begin, begin + static_cast<std::ptrdiff_t>(size));
  returned_ += size;
  return piece;
}

Result<void> Load::take(ByteView piece) {
  rest_.insert(rest_.end(), piece.begin(), piece.end());
  ByteView left(rest_);
  Result<void> taken;
  while (left.size() >= sizeof(std::uint32_t) && taken) {
    const std::size_t size = load<std::uint32_t>(left.data());
    if (left.size() - sizeof(std::uint32_t) < size) break;
    taken = run(left.subspan(sizeof(std::uint32_t), size));
    left = left.subspan(sizeof(std::uint32_t) + size);
  }
  rest_.erase(rest_.begin(), rest_.end() - static_cast<std::ptrdiff_t>(left.size()));
  return taken;
}

Result<void> Load::end() {
  return rest_.empty() ? Result<void>() : fail(ErrorCode::corrupt, "the snapshot ends within a record");
}

}  // namespace keel
