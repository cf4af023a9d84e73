// The codec for callers with many small messages, where moving a PeerMessage costs as much as encoding it.
#pragma once

#include "keel/wire/codec.hpp"

namespace keel::wire {

// As `encode` of a PeerMessage with this body and this sender.
[[nodiscard]] Result<void> encode(const Message& message, const Sender& sender, Encoded& out);

// As `decode`. `out` may hold an earlier message. After an error it has parts of both.
[[nodiscard]] Result<void> decode_into(PeerMessage& out, Block& block, std::size_t offset, std::size_t size,
                                       ClusterId cluster);

// As `decode_into`, but neither decodes nor checks the entries or bytes after the head. The head's checksum covers the
// size, so success also shows where the next message begins.
[[nodiscard]] Result<void> decode_head_into(PeerMessage& out, Block& block, std::size_t offset, std::size_t size);

// Appends a copy of messages that `encode` has made.
void append_encoded(ByteView messages, Encoded& out);

}  // namespace keel::wire
