#include "keelkv/dump/packed_reader.hpp"

#include "core/base/try.hpp"
#include "keelkv/data/numbers.hpp"
#include "keelkv/dump/rdb_format.hpp"

namespace keelkv::rdb {

namespace {

Parsed<Item> text_item(ByteReader& in, std::uint64_t size) {
  KEEL_ASSIGN(const std::string_view text, in.bytes(size));
  return Item(text);
}

Parsed<Item> number_item(ByteReader& in, std::size_t size) {
  KEEL_ASSIGN(const std::int64_t number, in.signed_little_endian(size));
  return Item(number);
}

// 00xxxxxx, 01xxxxxx xxxxxxxx, or 0x80 and 4 bytes are the size of a text, big-endian. The rest are numbers.
Parsed<Item> ziplist_item(ByteReader& in) {
  KEEL_ASSIGN(const std::uint64_t first, in.byte());
  if (first < 0x40) return text_item(in, first);
  if (first <= 0x80) {
    KEEL_ASSIGN(const std::uint64_t low, in.big_endian(first == 0x80 ? 4 : 1));
    return text_item(in, (first & 0x3f) << 8 | low);
  }
  if (first >= 0xf1 && first <= 0xfd) return Item(static_cast<std::int64_t>(first - 0xf1));
  switch (first) {
    case 0xfe: return number_item(in, 1);
    case 0xc0: return number_item(in, 2);
    case 0xf0: return number_item(in, 3);
    case 0xd0: return number_item(in, 4);
    case 0xe0: return number_item(in, 8);
    default: return bad_format;
  }
}

// 10xxxxxx, 1110xxxx xxxxxxxx, or 0xf0 and 4 little-endian bytes are the size of a text. 0xxxxxxx is a number, 110xxxxx
// xxxxxxxx a signed one, and the rest are longer numbers.
Parsed<Item> listpack_item(ByteReader& in) {
  KEEL_ASSIGN(const std::uint64_t first, in.byte());
  if (first < 0x80) return Item(static_cast<std::int64_t>(first));
  if (first < 0xc0) return text_item(in, first & 0x3f);
  if (first < 0xf0) {
    KEEL_ASSIGN(const std::uint64_t low, in.byte());
    const std::uint64_t bits = (first & 0x0f) << 8 | low;
    if (first >= 0xe0) return text_item(in, bits);
    return Item(static_cast<std::int64_t>(bits) - (first >= 0xd0 ? 4096 : 0));
  }
  if (first == 0xf0) {
    KEEL_ASSIGN(const std::uint64_t size, in.little_endian(4));
    return text_item(in, size);
  }
  if (first > 0xf4) return bad_format;
  return number_item(in, first == 0xf4 ? 8 : first - 0xf1 + 2);
}

}  // namespace

Parsed<PackedReader> PackedReader::open(Packing packing, std::string_view bytes, Tally& tally) {
  PackedReader reader(packing, bytes, tally);
  KEEL_TRY(reader.read_head());
  return reader;
}

Parsed<void> PackedReader::read_head() {
  const std::size_t size = in_.left();
  KEEL_ASSIGN(const std::uint64_t first, in_.little_endian(4));
  if (packing_ == Packing::intset) {
    if (first != 2 && first != 4 && first != 8) return bad_format;
    item_size_ = first;
    KEEL_ASSIGN(stated_count_, in_.little_endian(4));
    return {};
  }
  if (packing_ == Packing::ziplist) {
    KEEL_ASSIGN(const std::uint64_t last_item, in_.little_endian(4));
    if (last_item >= size) return bad_format;
    stated_last_size_ = size - 1 - last_item;
  }
  KEEL_ASSIGN(stated_count_, in_.little_endian(2));
  if (first != size || in_.left() == 0) return bad_format;
  KEEL_ASSIGN(const std::string_view items, in_.bytes(in_.left() - 1));
  KEEL_ASSIGN(const std::uint8_t end, in_.byte());
  if (end != end_of_pack) return bad_format;
  in_ = ByteReader(items);
  return {};
}

Parsed<Item> PackedReader::next() {
  KEEL_TRY(tally_->add_steps(1));
  ++count_;
  if (packing_ == Packing::listpack) return next_of_listpack();
  return packing_ == Packing::ziplist ? next_of_ziplist() : next_of_intset();
}

Parsed<std::int64_t> PackedReader::next_number() {
  KEEL_ASSIGN(Item item, next());
  const auto number = item.number() ? item.number() : parse_integer(item.text());
  if (!number) return bad_format;
  return *number;
}

Parsed<Item> PackedReader::next_of_intset() {
  KEEL_ASSIGN(const std::int64_t number, in_.signed_little_endian(item_size_));
  if (count_ > 1 && number <= last_number_) return bad_format;
  last_number_ = number;
  return Item(number);
}

// The size of the item before is one byte, or 0xfe and 4 bytes. Redis may keep the long form for a small size.
Parsed<Item> PackedReader::next_of_ziplist() {
  const std::size_t before = in_.left();
  KEEL_ASSIGN(const std::uint64_t first, in_.byte());
  KEEL_ASSIGN(const std::uint64_t previous, first == 0xfe ? in_.little_endian(4) : Parsed<std::uint64_t>(first));
  if (first == end_of_pack || previous != item_size_) return bad_format;
  Parsed<Item> item = ziplist_item(in_);
  item_size_ = before - in_.left();
  return item;
}

// The item's size has 7 bits in each byte, the highest first. All bytes but the first have their top bit set. For a
// size such as 16,383, some releases write a needless zero first.
Parsed<Item> PackedReader::next_of_listpack() {
  constexpr int most_size_bytes = 5;
  const std::size_t before = in_.left();
  KEEL_ASSIGN(Item item, listpack_item(in_));
  const std::size_t size = before - in_.left();
  std::uint64_t stated = 0;
  for (int i = 0; stated != size; ++i) {
    KEEL_ASSIGN(const std::uint64_t part, in_.byte());
    if (i == most_size_bytes || (part >= 0x80) != (i > 0)) return bad_format;
    stated = stated << 7 | (part & 0x7f);
  }
  return item;
}

Parsed<void> PackedReader::close() const {
  const bool is_counted = packing_ == Packing::intset || stated_count_ != uncounted_items;
  if (!at_end() || (is_counted && count_ != stated_count_)) return bad_format;
  if (packing_ == Packing::ziplist && item_size_ != stated_last_size_) return bad_format;
  return {};
}

}  // namespace keelkv::rdb
