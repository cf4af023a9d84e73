#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <string>

namespace keelkv {

// The values are part of the disk format.
enum class TopicKind : std::uint8_t { channel = 0, pattern = 1, shard_channel = 2 };
inline constexpr std::size_t topic_kinds = 3;

// What a client can subscribe to.
struct Topic {
  TopicKind kind = TopicKind::channel;
  std::string name;

  // Estimated memory in bytes, the same on every node.
  [[nodiscard]] std::size_t memory() const { return name.size() + 256; }
  std::strong_ordering operator<=>(const Topic&) const = default;
};

}  // namespace keelkv
