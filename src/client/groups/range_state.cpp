#include "client/groups/range_state.hpp"

#include <cstdint>

#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"

namespace keel::client {
namespace {

constexpr std::string_view range_state_magic = "KEELRNG1";
constexpr std::size_t size_bytes = sizeof(std::uint32_t);
constexpr std::size_t longest_state_record = 17u << 20;  // one command writes at most 16 MiB

// Takes a u32 size and so many bytes from the front, if all are there.
std::optional<std::string_view> take_with_size(std::string_view& bytes) {
  if (bytes.size() < size_bytes) return std::nullopt;
  const std::size_t size = load<std::uint32_t>(as_bytes(bytes).data());
  if (size > bytes.size() - size_bytes) return std::nullopt;
  return std::exchange(bytes, bytes.substr(size_bytes + size)).substr(size_bytes, size);
}

}  // namespace

Result<RangeStateReader::Pairs> RangeStateReader::take(std::string_view piece, bool is_last) {
  const auto malformed = [] { return fail(ErrorCode::corrupt, "a server has sent a malformed snapshot of a range"); };
  rest_ += piece;
  Pairs pairs;
  std::string_view left = rest_;
  while (const auto record = take_with_size(left)) {
    if (!take_record(*record, pairs)) return malformed();
  }
  rest_.erase(0, rest_.size() - left.size());
  if (rest_.size() > longest_state_record || (is_last && (!rest_.empty() || !bounds_))) return malformed();
  return pairs;
}

bool RangeStateReader::take_record(std::string_view record, Pairs& pairs) {
  if (bounds_) {
    const auto key = take_with_size(record);
    if (key) pairs.emplace_back(*key, record);
    return key && bounds_->contains(*key);
  }
  if (!record.starts_with(range_state_magic)) return false;
  record.remove_prefix(range_state_magic.size());
  const auto begin = take_with_size(record);
  const auto end = take_with_size(record);
  if (!begin || !end || !record.empty()) return false;
  bounds_ = KeyRange{std::string(*begin), std::string(*end)};
  return !bounds_->is_empty() || bounds_->begin == bounds_->end;  // a range that was merged has no keys
}

}  // namespace keel::client
