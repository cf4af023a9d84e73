#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "keel/raft/entry.hpp"

// The keys in Raft's column family:
//
//   'e' and the index, highest byte first      an entry's frame
//   's' and the name                           a value of Raft's state
namespace keel {

inline constexpr std::string_view raft_family = "keel";

inline std::string entry_key(Index index) {
  std::string key = "e";
  for (int shift = 56; shift >= 0; shift -= 8)
    key += static_cast<char>(index.value() >> shift);
  return key;
}

inline Index index_of_key(std::string_view key) {
  std::uint64_t index = 0;
  for (const char byte : key.substr(1))
    index = index << 8 | static_cast<unsigned char>(byte);
  return Index(index);
}

inline std::string value_key(std::string_view name) { return "s" + std::string(name); }

}  // namespace keel
