#include "keelkv/dump/payload_writer.hpp"

#include <algorithm>
#include <utility>

#include "keelkv/data/numbers.hpp"

namespace keelkv::rdb {

namespace {

void append_little_endian(std::string& out, std::uint64_t number, std::size_t size) {
  for (std::size_t i = 0; i < size; ++i)
    out.push_back(static_cast<char>(number >> (8 * i)));
}

void append_big_endian(std::string& out, std::uint64_t number, std::size_t size) {
  for (std::size_t i = size; i > 0; --i)
    out.push_back(static_cast<char>(number >> (8 * (i - 1))));
}

// The oldest version that has the type, which is one that DUMP writes.
std::uint64_t version_for(Type type) {
  if (type == Type::stream_2) return version_of_redis_7;
  return type == Type::stream ? version_of_redis_5 : version_of_redis_2_6;
}

}  // namespace

void PayloadWriter::big_endian(std::uint64_t number, std::size_t size) { append_big_endian(out_, number, size); }

void PayloadWriter::little_endian(std::uint64_t number, std::size_t size) { append_little_endian(out_, number, size); }

void PayloadWriter::length(std::uint64_t number) {
  if (number < 0x40) return big_endian(number, 1);
  if (number < 0x4000) return big_endian(0x4000 | number, 2);
  const bool is_short = std::in_range<std::uint32_t>(number);
  byte(is_short ? 0x80 : 0x81);
  big_endian(number, is_short ? 4 : 8);
}

void PayloadWriter::string(std::string_view text) {
  const auto number = parse_integer(text);
  if (!number || !std::in_range<std::int32_t>(*number)) {
    length(text.size());
    return bytes(text);
  }
  const unsigned form = std::in_range<std::int8_t>(*number) ? 0 : std::in_range<std::int16_t>(*number) ? 1 : 2;
  byte(static_cast<std::uint8_t>(0xc0 + form));
  little_endian(static_cast<std::uint64_t>(*number), std::size_t{1} << form);
}

std::string PayloadWriter::finish() && {
  little_endian(version_for(static_cast<Type>(out_.front())), version_bytes);
  little_endian(checksum_of(out_), checksum_bytes);
  return std::move(out_);
}

// Redis compares none of these numbers by their bytes, so three of the six encodings are enough.
void ListpackWriter::number(std::int64_t value) {
  const std::size_t begin = items_.size();
  const auto bits = static_cast<std::uint64_t>(value);
  if (bits < 0x80) {
    append_little_endian(items_, bits, 1);
  } else {
    const bool is_short = std::in_range<std::int32_t>(value);
    append_little_endian(items_, is_short ? 0xf3 : 0xf4, 1);
    append_little_endian(items_, bits, is_short ? 4 : 8);
  }
  end_item(begin);
}

void ListpackWriter::text(std::string_view bytes) {
  const std::size_t begin = items_.size();
  if (bytes.size() < 0x40) {
    append_big_endian(items_, 0x80 | bytes.size(), 1);
  } else if (bytes.size() < 0x1000) {
    append_big_endian(items_, 0xe000 | bytes.size(), 2);
  } else {
    append_big_endian(items_, 0xf0, 1);
    append_little_endian(items_, bytes.size(), 4);
  }
  items_.append(bytes);
  end_item(begin);
}

// Redis works out from an item's size how many bytes that size takes, so these bounds must be exactly its own. They are
// those of the releases whose format DUMP writes. Redis 8.8 and Valkey 9.1 take one byte less for exactly 16,383 and
// 2,097,151, and refuse such an item from an older Redis too.
void ListpackWriter::end_item(std::size_t begin) {
  const std::size_t size = items_.size() - begin;
  const std::size_t parts = size <= 127 ? 1 : size < 16'383 ? 2 : size < 2'097'151 ? 3 : 4;
  for (std::size_t i = parts; i > 0; --i)
    append_little_endian(items_, (size >> (7 * (i - 1)) & 0x7f) | (i == parts ? 0U : 0x80U), 1);
  ++count_;
}

std::string ListpackWriter::finish() const {
  constexpr std::size_t head_and_end = 4 + 2 + 1;
  std::string out;
  append_little_endian(out, items_.size() + head_and_end, 4);
  append_little_endian(out, std::min(count_, uncounted_items), 2);
  out.append(items_);
  append_little_endian(out, end_of_pack, 1);
  return out;
}

}  // namespace keelkv::rdb
