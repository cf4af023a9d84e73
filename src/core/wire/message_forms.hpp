// Messages as text, for logs and tools. The forms of Raft's messages for people are in keel/raft/message.hpp.
#pragma once

#include <string>

#include "keel/wire/peer_message.hpp"

namespace keel {

// One JSON object on one line, with all fields under their names in C++:
//
//   {"type":"TimeoutNow","group":"0","from":"1","to":"2","term":"7","body":{"last":{"term":"6","index":"41"}}}
//
// It is valid for any message, and shorter than 32 KiB. Numbers of 64 bits are strings, because many readers round
// numbers above 2^53. Of a payload it has the size and the first 64 bytes, which may be users' data; of a list of
// entries, the count and the first 32. See "Messages as JSON" in docs/internals/formats-trace.md.
[[nodiscard]] std::string json_form(const Message& message);
// The same, with the `sender`. Only Raft's messages have a `term`.
[[nodiscard]] std::string json_form(const PeerMessage& message);

// All fields as `name=value`, on one line. Of a payload it has only the size.
[[nodiscard]] std::string long_form(const PeerMessage& message);

}  // namespace keel
