#pragma once

#include <cstddef>
#include <cstdint>

namespace keel::multi {

// How HostOptions::memory_bytes is divided.
struct MemoryBudget {
  static constexpr std::uint64_t least_bytes = 128u << 20;  // so that each part holds the largest command

  explicit MemoryBudget(std::uint64_t bytes)
      : calls(bytes / 2), caches(bytes / 4), incoming(bytes / 8), outgoing(bytes / 8) {}

  std::size_t calls;     // the commands of this host's callers
  std::size_t caches;    // applied entries, for followers that lag and consumers
  std::size_t incoming;  // entries from other hosts that wait for the disk
  std::size_t outgoing;  // messages that wait for a connection
};

}  // namespace keel::multi
