#pragma once

#include <algorithm>
#include <string_view>
#include <utility>

#include "core/base/byte_text.hpp"
#include "core/raft/bytes.hpp"
#include "core/wire/bytes.hpp"
#include "core/wire/checksum.hpp"

namespace keel {

class FieldWriter : public ByteWriter {
 public:
  using ByteWriter::ByteWriter;

  // Growing the buffer costs more than storing a field, so these two grow it once for many.
  [[nodiscard]] std::byte* extend(std::size_t size) {
    out_.resize(out_.size() + size);
    return out_.data() + out_.size() - size;
  }
  void put_all(std::unsigned_integral auto... values) {
    std::byte* at = extend((sizeof values + ...));
    (store(std::exchange(at, at + sizeof values), values), ...);
  }

  // Appends the size as a u32, and then the text.
  void sized_text(std::string_view text) {
    put(static_cast<std::uint32_t>(text.size()));
    bytes(as_bytes(text));
  }
  void pad_to(std::size_t multiple, std::size_t from = 0) {
    while ((out_.size() - from) % multiple != 0) {
      out_.push_back({});
    }
  }
  // Appends the checksum of everything since `from`.
  void checksum(std::uint64_t seed, std::size_t from = 0) {
    put(wire::checksum_of(ByteView(out_).subspan(from), seed));
  }
};

using FieldReader = ByteReader;

[[nodiscard]] inline std::string_view take_sized_text(FieldReader& in) {
  return as_text(in.bytes(in.take<std::uint32_t>()));
}

[[nodiscard]] inline bool is_zero(ByteView bytes) {
  return std::ranges::all_of(bytes, [](std::byte b) { return b == std::byte{}; });
}

// Whether the last 8 bytes are the checksum of the bytes before them.
[[nodiscard]] inline bool checks_out(ByteView bytes, std::uint64_t seed) {
  if (bytes.size() < sizeof(std::uint64_t)) return false;
  const std::size_t checked = bytes.size() - sizeof(std::uint64_t);
  return wire::load<std::uint64_t>(bytes.data() + checked) == wire::checksum_of(bytes.first(checked), seed);
}

}  // namespace keel
