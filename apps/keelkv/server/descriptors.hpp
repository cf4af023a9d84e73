#pragma once

#include <cstdint>

#include "keelkv/config/settings.hpp"

namespace keelkv {

// Clients must never use up the descriptor that the log's next segment needs: the node would stop as if its disk had
// failed. So descriptors are reserved for peers and the log, and clients share the rest.

// Raises the soft limit of open files to the hard limit.
void raise_descriptor_limit();
[[nodiscard]] std::uint64_t descriptor_limit();

// The maximum number of connections to the Redis port that may wait for their TLS handshake.
[[nodiscard]] std::uint64_t max_client_handshakes();

// The number of descriptors reserved for peers, for handshakes, and for a log of maximum size: each segment stays open.
// Existing segments are counted as they are, because they may have been written with another segment size.
[[nodiscard]] std::uint64_t reserved_descriptors(const KvSettings& settings);
// The number of descriptors left for clients; 0 if the limit of open files does not even cover the reserved
// descriptors.
[[nodiscard]] std::uint64_t client_capacity(const KvSettings& settings);

}  // namespace keelkv
