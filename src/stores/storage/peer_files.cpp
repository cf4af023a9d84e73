// The file `peers-forgotten` has the layout of 0.1's file `peers`:
//
//   u64 magic   u32 format   u32 count   count × (u64 node   u64 incarnation)   u64 checksum
#include "stores/storage/peer_files.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "stores/storage/fields.hpp"

namespace keel {
namespace {

constexpr std::string_view forgotten_peers_file = "peers-forgotten";
constexpr std::uint32_t peer_file_format = 1;
constexpr std::size_t max_peers_in_file = 1024;
constexpr std::size_t max_peer_file_bytes = 24 + (16 * max_peers_in_file);

Result<PeerIncarnations> read_peer_file(Disk& disk, std::string_view name) {
  KEEL_ASSIGN(const auto names, disk.list());
  if (std::ranges::count(names, name) == 0) return {};
  KEEL_ASSIGN(const auto file, disk.open(name));
  KEEL_ASSIGN(const auto bytes, disk.read_now(*file, 0, max_peer_file_bytes));
  return decode_peer_file(name, bytes);
}

}  // namespace

Result<PeerIncarnations> decode_peer_file(std::string_view name, ByteView bytes) {
  FieldReader in(bytes);
  in.require(checks_out(bytes, peer_file_magic) && in.take<std::uint64_t>() == peer_file_magic);
  if (const auto format = in.take<std::uint32_t>(); in.ok() && format != peer_file_format) {
    return fail(ErrorCode::wrong_version,
                fmt::format("the file '{}' has format {}, this build reads format {}: use a build that reads it", name,
                            format, peer_file_format));
  }
  const auto count = in.take<std::uint32_t>();
  PeerIncarnations peers;
  for (std::uint32_t i = 0; i < count && in.ok(); ++i) {
    const auto peer = in.id<NodeId>();
    peers[peer] = in.id<Incarnation>();
  }
  if (in.ok() && in.left() == sizeof(std::uint64_t) && peers.size() == count) return peers;
  return fail(ErrorCode::corrupt,
              fmt::format("the file '{}' of the data directory is damaged: remove it; the node keeps its own record of "
                          "its peers",
                          name));
}

std::vector<NodeId> forgotten_peers(Disk& disk) {
  std::vector<NodeId> ids;
  for (const auto& [id, incarnation] : read_peer_file(disk, forgotten_peers_file).value_or(PeerIncarnations()))
    ids.push_back(id);
  return ids;
}

}  // namespace keel
