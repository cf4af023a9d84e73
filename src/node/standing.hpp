#pragma once

#include <optional>

#include "keel/wire/peer_message.hpp"

namespace keel {

// What the sender has committed at least, if only a leader sends such a message.
[[nodiscard]] std::optional<Index> commit_of_leader(const PeerMessage& message);

}  // namespace keel
