#pragma once

#include <cstddef>
#include <filesystem>

// What the machine does without Keel. The functions throw on failure.
namespace bench {

// Three threads append to a file each, as three nodes on this machine do. Each write is durable, and has the bytes that
// `in_flight` commands take in a log. Returns commands per second.
[[nodiscard]] double bare_writes(const std::filesystem::path& parent, std::size_t in_flight, std::size_t payload,
                                 double seconds);
// Two threads send one byte back and forth over loopback TCP. Returns round trips per second.
[[nodiscard]] double bare_round_trips(double seconds);

}  // namespace bench
