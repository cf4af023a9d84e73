#pragma once

#include <bit>
#include <concepts>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <vector>

#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"
#include "keel/raft/entry.hpp"

namespace keel {

// Converts between native and little-endian, which all formats use.
template <std::integral T>
[[nodiscard]] constexpr T little(T value) {
  if constexpr (std::endian::native == std::endian::little || sizeof(T) == 1) {
    return value;
  } else {
    return std::byteswap(value);
  }
}

template <std::unsigned_integral T>
inline void store(std::byte* at, T value) {
  value = little(value);
  std::memcpy(at, &value, sizeof value);
}

template <std::unsigned_integral T>
[[nodiscard]] inline T load(const std::byte* at) {
  T value;
  std::memcpy(&value, at, sizeof value);
  return little(value);
}

// Appends fields to a buffer that it does not own.
class ByteWriter {
 public:
  explicit ByteWriter(std::vector<std::byte>& out) : out_(out) {}

  template <std::unsigned_integral T>
  void put(T value) {
    const std::size_t at = out_.size();
    out_.resize(at + sizeof value);
    store(out_.data() + at, value);
  }
  template <class Tag>
  void put(Number<Tag> value) {
    put(value.value());
  }
  template <class Tag>
  void put(Ordinal<Tag> value) {
    put(value.value());
  }
  void put(LogPosition value) {
    put(value.term);
    put(value.index);
  }
  void bytes(ByteView value) { out_.insert(out_.end(), value.begin(), value.end()); }

 protected:
  std::vector<std::byte>& out_;
};

// Reads fields from untrusted bytes. Once a field does not fit, `ok` stays false and all further fields are 0.
class ByteReader {
 public:
  explicit ByteReader(ByteView bytes) : left_(bytes) {}

  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] std::size_t left() const { return left_.size(); }

  template <std::unsigned_integral T>
  T take() {
    const ByteView field = bytes(sizeof(T));
    return field.empty() ? T{} : load<T>(field.data());
  }
  template <class Id>
  Id id() {
    return Id(take<std::uint64_t>());
  }
  LogPosition position() {
    const auto term = id<Term>();
    return {term, id<Index>()};
  }
  // A byte that must be 0 or 1.
  bool flag() {
    const auto value = take<std::uint8_t>();
    require(value <= 1);
    return value == 1;
  }
  // The bytes are invalid unless this holds.
  void require(bool holds) { ok_ = ok_ && holds; }
  ByteView bytes(std::size_t size) {
    if (!ok_ || left_.size() < size) {
      ok_ = false;
      return {};
    }
    const ByteView field = left_.first(size);
    left_ = left_.subspan(size);
    return field;
  }

 private:
  ByteView left_;
  bool ok_ = true;
};

}  // namespace keel
