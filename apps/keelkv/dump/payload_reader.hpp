#pragma once

#include <cstddef>
#include <cstdint>
#include <expected>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "keelkv/commands/command.hpp"

namespace keelkv::rdb {

// The error is the reply to RESTORE.
template <class T>
using Parsed = std::expected<T, std::string_view>;
using Refused = std::unexpected<std::string_view>;

inline constexpr Refused bad_format{"ERR Bad data format"};
inline constexpr Refused string_too_long{errors::too_long};
inline constexpr Refused value_too_large{
    "ERR the value is too large for RESTORE, which unpacks up to 128 MiB; copy it in parts"};

// Of a string that holds packed items, and of all fields of a stream's entry together. There is room for the longest
// string and its neighbours.
inline constexpr std::size_t max_unpacked_string = 2 * max_value_bytes;

// What reading a payload has cost so far. A few bytes can stand for a huge value, so both figures have a limit.
class Tally {
 public:
  static constexpr std::uint64_t max_memory = 128u << 20;
  static constexpr std::uint64_t max_steps = 1u << 23;

  // `on_element` is called for each part of the value, so that a long load can take breaks.
  explicit Tally(std::function<void()> on_element = {}) : on_element_(std::move(on_element)) {}

  // Of the value, as memory_of counts it.
  [[nodiscard]] Parsed<void> add_memory(std::uint64_t bytes) {
    if (on_element_) on_element_();
    return add(memory_, bytes, max_memory);
  }
  // For reading, without building the value: see cost.hpp.
  [[nodiscard]] Parsed<void> add_steps(std::uint64_t steps) { return add(steps_, steps, max_steps); }

  [[nodiscard]] std::uint64_t memory() const { return memory_; }
  [[nodiscard]] std::uint64_t steps() const { return steps_; }

 private:
  static Parsed<void> add(std::uint64_t& sum, std::uint64_t more, std::uint64_t limit) {
    if (more > limit - sum) return value_too_large;
    sum += more;
    return {};
  }

  std::function<void()> on_element_;
  std::uint64_t memory_ = 0;
  std::uint64_t steps_ = 0;
};

// A string of a payload, which may have been stored as a number or compressed.
class Item {
 public:
  explicit Item(std::string_view bytes) : borrowed_(bytes) {}
  explicit Item(std::string bytes) : owned_(std::move(bytes)) {}
  explicit Item(std::int64_t number) : number_(number) {}

  // Valid until the item is moved.
  [[nodiscard]] std::string_view text() {
    if (number_ && owned_.empty()) owned_ = std::to_string(*number_);
    return owned_.empty() ? borrowed_ : owned_;
  }
  // None if it was stored as text.
  [[nodiscard]] std::optional<std::int64_t> number() const { return number_; }

 private:
  std::string_view borrowed_;
  std::string owned_;
  std::optional<std::int64_t> number_;
};

// Takes bytes and numbers from the front of a string. Reading beyond the end is an error.
class ByteReader {
 public:
  explicit ByteReader(std::string_view bytes) : rest_(bytes) {}

  [[nodiscard]] std::size_t left() const { return rest_.size(); }
  [[nodiscard]] Parsed<std::string_view> bytes(std::uint64_t count);
  [[nodiscard]] Parsed<std::uint8_t> byte();
  // `size` is 1 to 8 bytes.
  [[nodiscard]] Parsed<std::uint64_t> big_endian(std::size_t size);
  [[nodiscard]] Parsed<std::uint64_t> little_endian(std::size_t size);
  [[nodiscard]] Parsed<std::int64_t> signed_little_endian(std::size_t size);

 private:
  std::string_view rest_;
};

// Reads the lengths and strings of an RDB value. The first byte of each says what follows:
//
//   00xxxxxx, 01xxxxxx xxxxxxxx   a length of 6 or 14 bits; for a string, that many bytes follow
//   0x80, 0x81                    the same with a length of 4 or 8 bytes, big-endian
//   0xc0, 0xc1, 0xc2              a string that is an integer of 1, 2 or 4 bytes, little-endian
//   0xc3                          a string in LZF: its compressed length, its whole length, and the compressed bytes
class PayloadReader : public ByteReader {
 public:
  // The bytes and the tally must outlive the reader.
  PayloadReader(std::string_view bytes, Tally& tally) : ByteReader(bytes), tally_(tally) {}

  [[nodiscard]] Parsed<std::uint64_t> length();
  // The next string.
  [[nodiscard]] Parsed<Item> next();
  [[nodiscard]] Tally& tally() { return tally_; }

 private:
  Parsed<std::uint64_t> length_after(std::uint8_t first);
  Parsed<Item> compressed();

  Tally& tally_;
};

}  // namespace keelkv::rdb
