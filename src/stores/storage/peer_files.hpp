#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <vector>

#include "keel/base/ids.hpp"
#include "keel/port/disk.hpp"

namespace keel {

// The files in which programs of 0.1 kept the directories of their peers. Keel only reads them.

inline constexpr std::uint64_t peer_file_magic = 0x31524550'4c45454bULL;  // "KEELPER1"; also the seed of the checksum

using PeerIncarnations = std::map<NodeId, Incarnation>;
// Errors, with the file's name: `corrupt`, `wrong_version`.
[[nodiscard]] Result<PeerIncarnations> decode_peer_file(std::string_view name, ByteView bytes);

// The peers whose next directory an operator has allowed. Empty if the file cannot be read: those peers then stay
// refused.
[[nodiscard]] std::vector<NodeId> forgotten_peers(Disk& disk);

}  // namespace keel
