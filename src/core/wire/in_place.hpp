// The codec for callers with many small messages, where moving a PeerMessage costs as much as encoding it.
#pragma once

#include "keel/wire/codec.hpp"

namespace keel::wire {

// As `encode` of a PeerMessage with this body and this sender.
[[nodiscard]] Result<void> encode(const Message& message, const Sender& sender, Encoded& out);

// As `decode`. `out` may hold an earlier message. After an error it has parts of both.
[[nodiscard]] Result<void> decode_into(PeerMessage& out, Block& block, std::size_t offset, std::size_t size,
                                       ClusterId cluster);

}  // namespace keel::wire
