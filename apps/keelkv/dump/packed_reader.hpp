#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "keelkv/dump/payload_reader.hpp"

namespace keelkv::rdb {

// How Redis packs several items into one string. The numbers in the heads are little-endian.
enum class Packing : std::uint8_t {
  // The size of each number (4 bytes), their count (4), and the numbers in ascending order.
  intset,
  // Up to Redis 6: its size (4), where the last item begins (4), the count (2), the items, and an end byte. Each item
  // begins with the size of the one before.
  ziplist,
  // Its size (4), the count (2), the items, and an end byte. Each item ends with its own size.
  listpack,
};

// Reads the items of such a string, and checks all that it says about itself. A copy continues at the same item.
class PackedReader {
 public:
  // The bytes and the tally must outlive the reader and its items.
  [[nodiscard]] static Parsed<PackedReader> open(Packing packing, std::string_view bytes, Tally& tally);

  [[nodiscard]] bool at_end() const { return in_.left() == 0; }
  [[nodiscard]] Parsed<Item> next();
  // The next item, which must be an integer.
  [[nodiscard]] Parsed<std::int64_t> next_number();
  // Must be called after the last item.
  [[nodiscard]] Parsed<void> close() const;

 private:
  PackedReader(Packing packing, std::string_view bytes, Tally& tally) : packing_(packing), in_(bytes), tally_(&tally) {}

  Parsed<void> read_head();
  Parsed<Item> next_of_intset();
  Parsed<Item> next_of_ziplist();
  Parsed<Item> next_of_listpack();

  Packing packing_;
  ByteReader in_;  // the items that are left, without the end byte
  Tally* tally_;
  std::uint64_t stated_count_ = 0;
  std::uint64_t count_ = 0;             // of the items that were read
  std::uint64_t stated_last_size_ = 0;  // of a ziplist's last item
  std::size_t item_size_ = 0;           // of each item of an intset, or the last one that was read of a ziplist
  std::int64_t last_number_ = 0;        // of an intset
};

}  // namespace keelkv::rdb
