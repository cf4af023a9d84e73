#include "keelkv/dump/payload_reader.hpp"

#include <algorithm>

#include "core/base/try.hpp"

namespace keelkv::rdb {

namespace {

// In LZF, a control byte below 32 is followed by that many literal bytes, and one more. Any other repeats earlier
// output: its top 3 bits are the count less 2, to which another byte is added if they are 7. Its low 5 bits and the
// next byte are the distance less 1.
//
//   01 'a' 'b' 60 01  gives "ab", and then 5 bytes from 2 bytes back: "abababa"
Parsed<std::string> expand_lzf(ByteReader in, std::size_t size) {
  std::string out(size, '\0');
  char* const begin = out.data();
  std::size_t at = 0;
  while (in.left() > 0) {
    KEEL_ASSIGN(const std::size_t control, in.byte());
    if (control < 32) {
      KEEL_ASSIGN(const std::string_view literal, in.bytes(control + 1));
      if (literal.size() > size - at) return bad_format;
      at += literal.copy(begin + at, literal.size());
      continue;
    }
    KEEL_ASSIGN(const std::size_t more, control >> 5 == 7 ? in.byte() : Parsed<std::uint8_t>(0));
    KEEL_ASSIGN(const std::size_t low, in.byte());
    const std::size_t count = (control >> 5) + more + 2;
    const std::size_t distance = ((control & 0x1f) << 8 | low) + 1;
    if (distance > at || count > size - at) return bad_format;
    // The copy may overlap its source. Each round doubles what can be copied at once.
    const std::size_t from = at - distance;
    for (const std::size_t end = at + count; at < end;) {
      const std::size_t part = std::min(end - at, at - from);
      std::copy_n(begin + from, part, begin + at);
      at += part;
    }
  }
  if (at != size) return bad_format;
  return out;
}

}  // namespace

Parsed<std::string_view> ByteReader::bytes(std::uint64_t count) {
  if (count > rest_.size()) return bad_format;
  const std::string_view taken = rest_.substr(0, count);
  rest_.remove_prefix(count);
  return taken;
}

Parsed<std::uint8_t> ByteReader::byte() {
  if (rest_.empty()) return bad_format;
  const auto taken = static_cast<std::uint8_t>(rest_.front());
  rest_.remove_prefix(1);
  return taken;
}

Parsed<std::uint64_t> ByteReader::big_endian(std::size_t size) {
  KEEL_ASSIGN(const std::string_view taken, bytes(size));
  std::uint64_t number = 0;
  for (const char each : taken)
    number = number << 8 | static_cast<std::uint8_t>(each);
  return number;
}

Parsed<std::uint64_t> ByteReader::little_endian(std::size_t size) {
  KEEL_ASSIGN(const std::string_view taken, bytes(size));
  std::uint64_t number = 0;
  for (std::size_t i = size; i > 0; --i)
    number = number << 8 | static_cast<std::uint8_t>(taken[i - 1]);
  return number;
}

Parsed<std::int64_t> ByteReader::signed_little_endian(std::size_t size) {
  KEEL_ASSIGN(const std::uint64_t number, little_endian(size));
  const std::size_t unused_bits = 64 - 8 * size;
  return static_cast<std::int64_t>(number << unused_bits) >> unused_bits;
}

Parsed<std::uint64_t> PayloadReader::length() {
  KEEL_ASSIGN(const std::uint8_t first, byte());
  return length_after(first);
}

Parsed<std::uint64_t> PayloadReader::length_after(std::uint8_t first) {
  if (first < 0x40) return first;
  if (first == 0x80 || first == 0x81) return big_endian(first == 0x80 ? 4 : 8);
  if (first > 0x81) return bad_format;
  KEEL_ASSIGN(const std::uint64_t low, byte());
  return std::uint64_t{first & 0x3fU} << 8 | low;
}

Parsed<Item> PayloadReader::next() {
  KEEL_TRY(tally_.add_steps(1));
  KEEL_ASSIGN(const std::uint8_t first, byte());
  if (first == 0xc3) return compressed();
  if (first >= 0xc0 && first <= 0xc2) {
    KEEL_ASSIGN(const std::int64_t number, signed_little_endian(std::size_t{1} << (first - 0xc0)));
    return Item(number);
  }
  KEEL_ASSIGN(const std::uint64_t size, length_after(first));
  KEEL_ASSIGN(const std::string_view text, bytes(size));
  return Item(text);
}

// The whole length is only a claim, so it is checked before any memory is allocated for it.
Parsed<Item> PayloadReader::compressed() {
  constexpr std::uint64_t best_ratio = 88;  // three bytes give 264
  constexpr std::uint64_t expanded_in_a_step = 16;
  KEEL_ASSIGN(const std::uint64_t stored, length());
  KEEL_ASSIGN(const std::uint64_t size, length());
  KEEL_ASSIGN(const std::string_view source, bytes(stored));
  if (size == 0 || size > best_ratio * stored) return bad_format;
  if (size > max_unpacked_string) return string_too_long;
  KEEL_TRY(tally_.add_steps(size / expanded_in_a_step));
  KEEL_ASSIGN(std::string text, expand_lzf(ByteReader(source), size));
  return Item(std::move(text));
}

}  // namespace keelkv::rdb
