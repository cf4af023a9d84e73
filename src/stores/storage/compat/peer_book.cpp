// Both files of a PeerBook have the layout of 0.1's file `peers`:
//
//   u64 magic   u32 format   u32 count   count × (u64 node   u64 incarnation)   u64 checksum
#include "keel/storage/peer_book.hpp"

#include <algorithm>
#include <optional>

#include <fmt/format.h>

#include "core/base/try.hpp"
#include "keel/storage/admission.hpp"
#include "stores/storage/compat/peer_files.hpp"
#include "stores/storage/fields.hpp"

namespace keel {
namespace {

constexpr std::string_view known_peers_file = "peers";
constexpr std::string_view forgotten_peers_file = "peers-forgotten";
constexpr std::uint32_t peer_file_format = 1;
constexpr std::size_t max_peer_file_bytes = 24 + 16 * PeerBook::max_peers;

Result<PeerIncarnations> read_peer_file(Disk& disk, std::string_view name) {
  KEEL_ASSIGN(const auto names, disk.list());
  if (std::ranges::count(names, name) == 0) return {};
  KEEL_ASSIGN(const auto file, disk.open(name));
  KEEL_ASSIGN(const auto bytes, disk.read_now(*file, 0, max_peer_file_bytes));
  return decode_peer_file(name, bytes);
}

// Sets or removes a peer, on disk first.
Result<void> change_peer_file(Disk& disk, std::string_view name, PeerIncarnations& peers, NodeId peer,
                              std::optional<Incarnation> incarnation) {
  PeerIncarnations changed = peers;
  changed.erase(peer);
  if (incarnation) changed.emplace(peer, *incarnation);
  if (changed == peers) return {};
  if (changed.size() > PeerBook::max_peers) {
    return fail(ErrorCode::overloaded, fmt::format("this node already remembers {} peers", PeerBook::max_peers));
  }
  std::vector<std::byte> bytes;
  FieldWriter out(bytes);
  out.put(peer_file_magic);
  out.put(peer_file_format);
  out.put(static_cast<std::uint32_t>(changed.size()));
  for (const auto& [id, its_incarnation] : changed) {
    out.put(id);
    out.put(its_incarnation);
  }
  out.checksum(peer_file_magic);
  auto written = disk.replace_now(name, bytes);
  if (written) peers = std::move(changed);
  return written;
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

Result<PeerBook> PeerBook::open(Disk& disk) {
  KEEL_ASSIGN(auto peers, read_peer_file(disk, known_peers_file));
  KEEL_ASSIGN(auto forgotten, read_peer_file(disk, forgotten_peers_file));
  return PeerBook(disk, std::move(peers), std::move(forgotten));
}

Result<void> PeerBook::admit(NodeId peer, Incarnation incarnation) {
  const auto found = peers_.find(peer);
  const Incarnation known = found == peers_.end() ? Incarnation() : found->second;
  if (known != Incarnation() && incarnation != Incarnation() && incarnation != known) {
    return fail(
        ErrorCode::wrong_incarnation,
        fmt::format("node {} has another data directory than before (incarnation {:016x}, expected {:016x}), and "
                    "so not its votes and acknowledged entries: see 'A node that lost its directory' in "
                    "docs/guide/troubleshooting.md",
                    peer.value(), incarnation.value(), known.value()));
  }
  const auto kept = change_peer_file(*disk_, known_peers_file, peers_, peer, std::max(known, incarnation));
  return kept ? change_peer_file(*disk_, forgotten_peers_file, forgotten_, peer, std::nullopt) : kept;
}

Result<void> PeerBook::forget(NodeId peer) {
  const auto found = peers_.find(peer);
  if (found == peers_.end()) return fail(ErrorCode::not_found, fmt::format("node {} is not known", peer.value()));
  const auto kept = change_peer_file(*disk_, forgotten_peers_file, forgotten_, peer, found->second);
  return kept ? change_peer_file(*disk_, known_peers_file, peers_, peer, std::nullopt) : kept;
}

std::vector<NodeId> forgotten_peers(Disk& disk) {
  std::vector<NodeId> ids;
  for (const auto& [id, incarnation] : read_peer_file(disk, forgotten_peers_file).value_or(PeerIncarnations()))
    ids.push_back(id);
  return ids;
}

Result<void> admit(const Raft& raft, PeerBook& book, NodeId peer, Incarnation incarnation) {
  const auto self = raft.options().id.value();
  if (raft.log().stable() == Index()) {
    return fail(ErrorCode::not_found,
                fmt::format("node {} is starting for the first time: its log is not on disk yet", self));
  }
  if (!raft.cluster().is_member(peer)) {
    return fail(ErrorCode::wrong_node, fmt::format("node {} is not a member of node {}'s cluster", peer.value(), self));
  }
  return book.admit(peer, incarnation);
}

}  // namespace keel
