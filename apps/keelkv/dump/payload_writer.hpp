#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "keelkv/dump/rdb_format.hpp"

namespace keelkv::rdb {

// Writes what PayloadReader reads. It does not compress.
class PayloadWriter {
 public:
  // So that the reply fits the default of max-client-output, and the node is not blocked for long.
  static constexpr std::size_t max_bytes = 63u << 20;

  explicit PayloadWriter(Type type) { byte(static_cast<std::uint8_t>(type)); }

  void byte(std::uint8_t value) { out_.push_back(static_cast<char>(value)); }
  void bytes(std::string_view text) { out_.append(text); }
  void big_endian(std::uint64_t number, std::size_t size);
  void little_endian(std::uint64_t number, std::size_t size);
  void length(std::uint64_t number);
  void string(std::string_view text);

  // Loops must end when this is true. The payload is then useless.
  [[nodiscard]] bool is_too_large() const { return out_.size() > max_bytes; }
  // Adds the version and the checksum.
  [[nodiscard]] std::string finish() &&;

 private:
  std::string out_;
};

// Writes what PackedReader reads as Packing::listpack.
class ListpackWriter {
 public:
  void number(std::int64_t value);
  void text(std::string_view bytes);
  [[nodiscard]] std::string finish() const;

 private:
  void end_item(std::size_t begin);

  std::string items_;
  std::uint64_t count_ = 0;
};

}  // namespace keelkv::rdb
