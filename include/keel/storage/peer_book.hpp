// For programs of 0.1. A node now checks its peers' directories itself, with every transport.
#pragma once

#include <cstddef>
#include <map>
#include <vector>

#include "keel/base/ids.hpp"
#include "keel/port/disk.hpp"

namespace keel {

// The DirectoryIdentity::incarnation with which each peer first came, kept in the data directory. Every change waits
// for the disk.
class PeerBook {
 public:
  // Errors: `corrupt`, `wrong_version`, `io`.
  [[deprecated("a Node checks its peers itself")]] static Result<PeerBook> open(Disk& disk);

  // Remembers a new peer, and checks a known one. An incarnation of 0 is unknown, and left to the node's own check.
  // Errors: `wrong_incarnation`, `overloaded` (above `max_peers`), `io`.
  Result<void> admit(NodeId peer, Incarnation incarnation);
  // Accepts the peer's next directory, after its disk was replaced. Call it before the node starts. It reaches the node
  // through a WriteAheadLog on the same disk; with another log store, also set NodeOptions::forget. Errors:
  // `not_found`, `io`.
  Result<void> forget(NodeId peer);

  [[nodiscard]] const std::map<NodeId, Incarnation>& peers() const { return peers_; }
  static constexpr std::size_t max_peers = 1024;

 private:
  using Incarnations = std::map<NodeId, Incarnation>;
  PeerBook(Disk& disk, Incarnations peers, Incarnations forgotten)
      : disk_(&disk), peers_(std::move(peers)), forgotten_(std::move(forgotten)) {}

  Disk* disk_;
  Incarnations peers_;
  Incarnations forgotten_;  // until they come again
};

}  // namespace keel
