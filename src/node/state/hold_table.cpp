#include "node/state/hold_table.hpp"

#include <algorithm>
#include <cstdint>

#include <fmt/format.h>

#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"

namespace keel {

Result<void> validate_consumer_name(std::string_view name) {
  const auto is_allowed = [](char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
           std::string_view("-_.:/").contains(c);
  };
  if (!name.empty() && name.size() <= max_consumer_name_bytes && std::ranges::all_of(name, is_allowed)) return {};
  return fail(ErrorCode::invalid, fmt::format("invalid name of a consumer: expected 1 to {} letters, digits and -_.:/",
                                              max_consumer_name_bytes));
}

std::vector<std::byte> encode_hold_table(const HoldTable& table) {
  std::vector<std::byte> bytes;
  ByteWriter out(bytes);
  out.put(static_cast<std::uint8_t>(table.size()));
  for (const auto& [name, from] : table) {
    out.put(static_cast<std::uint8_t>(name.size()));
    out.bytes(as_bytes(name));
    out.put(from);
  }
  return bytes;
}

std::optional<HoldTable> decode_hold_table(ByteView bytes) {
  HoldTable table;
  ByteReader in(bytes);
  const auto count = in.take<std::uint8_t>();
  in.require(count <= max_consumer_names);
  while (in.ok() && table.size() < count) {
    const ByteView text = in.bytes(in.take<std::uint8_t>());
    const std::string_view name = as_text(text);
    in.require(validate_consumer_name(name) && (table.empty() || table.rbegin()->first < name));
    table.emplace(name, in.id<Index>());
  }
  if (!in.ok() || in.left() != 0) return std::nullopt;
  return table;
}

}  // namespace keel
