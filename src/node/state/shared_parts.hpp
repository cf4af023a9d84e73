// What the transport and the log store of a host's groups offer beyond their public interfaces. Each command of a busy
// group has its own messages and its own write, and building and moving a PeerMessage or a WriteBatch for them would
// cost more than Raft does. Sharing one message and one chunk between groups would need a new format level, to save
// about a tenth of the instructions.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <span>
#include <utility>
#include <vector>

#include "keel/port/completion.hpp"
#include "keel/wire/peer_message.hpp"
#include "runtime/port/disk_space.hpp"

namespace keel {

[[nodiscard]] inline PeerMessage with_sender(Message&& message, const Sender& sender) {
  return {message.group, message.from, message.to, std::move(message), sender};
}

class SharedTransport {
 public:
  virtual ~SharedTransport() = default;
  // As Transport::send of `with_sender`.
  virtual void send(Message&& message, const Sender& sender) = 0;
};

class SharedLogStore {
 public:
  virtual ~SharedLogStore() = default;
  // As LogStore::write of a batch that has only these entries. `done` runs at most once, and never after `close`.
  virtual void append(std::span<const Entry> entries, Completion<void>&& done) = 0;
};

// A log store also implements this if other nodes spend the same space. A node accepts entries some time before it
// writes them, so each node would otherwise promise all of that space to its own entries.
class SharedSpace {
 public:
  virtual ~SharedSpace() = default;
  // Why this node has no space for `bytes` of entries.
  [[nodiscard]] virtual Shortage shortage(SpaceUse use, std::uint64_t bytes) const = 0;
  // Whether a majority is expected to store a command for which this leader has the space.
  [[nodiscard]] virtual bool majority_stores(SpaceUse use, std::uint64_t bytes) const = 0;
  // Why a leader must not append an entry until it has replicated more of the earlier ones.
  [[nodiscard]] virtual std::optional<Error> check_backlog(EntryKind kind) const = 0;
  [[nodiscard]] virtual Pressure pressure() const = 0;
  // Keeps the space for entries that the node has accepted.
  virtual void reserve(std::uint64_t bytes) = 0;
  virtual void end_turn() = 0;
};

// Where a host keeps the objects that a node calls for each command. The node only prefetches from these addresses.
struct HostMemory {
  const void* log = nullptr;
  const void* inner_log = nullptr;
  std::array<const void*, 4> machines = {};  // the wrappers, and the user's own
  std::array<const void*, 2> snapshot_policy = {};
};

// What the catalogue knows about the versions of a group's state machine on other hosts.
struct VersionsOfHosts {
  std::map<NodeId, std::uint32_t> recorded = {};  // stands in for the report of a member that has sent none
  std::vector<NodeId> expected = {};              // the voters of an imported group, which may not be members yet
  bool may_expect_more = false;                   // the catalogue has not been read yet
  std::vector<NodeId> untried = {};               // hosts that are down, and have run no such machine
};

// A state machine on disk, which takes the place of the node's regular snapshots: see LogTrimmer.
class StateOnDisk {
 public:
  virtual ~StateOnDisk() = default;
  // As Flushable::flush, but `done` runs on the node's executor, and never inside this call.
  virtual void flush(Completion<Index> done) = 0;
  // Whether the node may now begin a snapshot for a peer. The host limits how many there are.
  [[nodiscard]] virtual bool admit_snapshot() = 0;
};

}  // namespace keel
