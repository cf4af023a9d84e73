#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/base/ids.hpp"
#include "keel/base/payload.hpp"
#include "keel/base/time.hpp"

namespace keel::wire {

// The first message in each direction of a connection, so that non-members and misdirected connections are rejected
// with a clear reason. It identifies nodes, not groups: all groups that two nodes share use the same connections, and
// each message names its group.
struct Hello {
  ClusterId cluster;
  std::string cluster_name;
  NodeId node;
  NodeId expects;  // the node that the sender wants to reach; 0: any
  std::uint32_t min_format = 1;
  std::uint32_t max_format = 1;
  // What the dialling side sends here: true for log entries and forwarded commands, false for everything else.
  bool bulk = false;
  // Each side closes the connection when it receives nothing for the longer of the two timeouts.
  Duration silence_timeout{};
  std::string member_data = {};
  // Where other nodes reach the sender. A node that does not know the present members yet answers there, too. A
  // transport sends it only if the sender's log has the same address.
  std::string address = {};
  bool operator==(const Hello&) const = default;
};

// The answer: accepted, or the reason for the refusal, which the other side logs.
struct Welcome {
  ErrorCode refusal = ErrorCode::invalid;
  std::string reason;  // empty: accepted
  bool operator==(const Welcome&) const = default;
};

inline constexpr std::size_t max_hello_bytes = 4096;

inline constexpr std::size_t handshake_prefix_bytes = 8;

inline constexpr std::size_t max_hello_texts = 3000;  // cluster name, member data and address together, in bytes

// Each encoding has a magic number, a version, its length and a checksum. A hello must respect max_hello_texts; a
// longer reason in a welcome is truncated.
[[nodiscard]] std::vector<std::byte> encode(const Hello& hello);
[[nodiscard]] std::vector<std::byte> encode(const Welcome& welcome);
// The total size of the hello or welcome that starts with `bytes`, which must have at least handshake_prefix_bytes.
// Read that many bytes (at most max_hello_bytes) before decoding. Errors: `corrupt` (not Keel, invalid size).
[[nodiscard]] Result<std::size_t> handshake_size(ByteView bytes);
// Errors: `corrupt` (not Keel, truncated, checksum), `wrong_version`.
[[nodiscard]] Result<Hello> decode_hello(ByteView bytes);
[[nodiscard]] Result<Welcome> decode_welcome(ByteView bytes);

}  // namespace keel::wire
