#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <string>
#include <variant>
#include <vector>

#include "keel/base/error.hpp"
#include "keel/raft/configuration.hpp"
#include "keel/wire/peer_message.hpp"
#include "node/identity/recovery_state.hpp"
#include "node/state/hold_table.hpp"
#include "node/state/small_map.hpp"

namespace keel {

inline constexpr Index founding_index{2};  // the entry after the genesis, which has Notes::founding

// Null unless this is a message of Raft with such a body.
template <class Body>
[[nodiscard]] const Body* raft_body(const decltype(PeerMessage::body)& body) {
  const auto* protocol = std::get_if<Message>(&body);
  return protocol == nullptr ? nullptr : std::get_if<Body>(&protocol->body);
}
template <class... Bodies>
[[nodiscard]] bool is_raft_message(const decltype(PeerMessage::body)& body) {
  return ((raft_body<Bodies>(body) != nullptr) || ...);
}

// The directory id in the notes of a log store that began with Keel 0.1, which had none. All such nodes share this id, so
// it identifies no directory.
inline constexpr Incarnation directory_without_notes{~std::uint64_t{0}};

// What a node must remember about itself and its peers across restarts. Kept in the log store (WriteBatch::notes).
struct Notes {
  struct Peer {
    Incarnation incarnation;
    Run run;      // the peer's last start that this node accepted
    Index added;  // the peer's Member::added when `run` was accepted
    bool operator==(const Peer&) const = default;
  };

  Incarnation incarnation;   // identifies the data directory; drawn at the first start, 0 before
  std::uint32_t starts = 0;  // how often the node has started
  bool outdated = false;     // a peer knows a start that is missing here: this log store is an older copy
  LogPosition acknowledged;  // the disk has lost entries up to here: no vote until they are back
  bool joining = false;      // the entries up to `acknowledged` are missing because this node joined later
  // The cluster's founding (see Sender). Set when the entry that contains it is applied, here or by the leader, so it
  // can never be that of an entry which another leader replaces. 0: not known, every founding is accepted. In a
  // restored cluster it is provisional at first.
  std::uint64_t founding = 0;
  // The payload of the log's first entry, in case that the log is damaged. Empty: not known.
  std::string genesis;
  std::map<NodeId, Peer> peers;
  // Run::drawn of the last min(starts, max_draws) starts, newest last.
  std::vector<std::uint32_t> draws;
  static constexpr std::uint32_t max_draws = 8192;
  RecoveryState recovery_state = {};
  // The log may have entries of format level 2. The notes then have a version that 0.2 refuses before it touches the
  // log, where it would take those entries for damage.
  bool has_level_two = false;
  // The following fields are stored only with `has_level_two`.
  Index differs_at = {};  // the check that has found this node's state to differ from the majority's
  // The state's digest when each snapshot was saved; oldest first.
  std::vector<MachineReport::Digest> snapshot_digests = {};
  static constexpr std::size_t max_snapshot_digests = 8;
  HoldTable holds = {};
  Index holds_at = {};     // the entry that `holds` is from; 0: there was none
  StackRecord stack = {};  // set only from format level 3 on
  bool operator==(const Notes&) const = default;
};
// The stored form:
//
//   u8 version, u64 incarnation, u32 starts, flag outdated, position acknowledged, flag joining, u64 founding
//   u16 size of the genesis, the genesis, u32 number of peers
//   for each peer, by rising id: u64 id, u64 incarnation, u32 count and u32 random number of its run, u64 added
//   the u32 random number of each of the last `max_draws` starts, the oldest first
//
// A StoredRecoveryState takes the place of the peer with id 0. Version 0.2 counts it as a peer, so it cannot read notes
// that also have 512 real ones. Version 5 of the notes continues:
//
//   u64 differs_at, u8 number of snapshot digests, and for each u64 index, u32 method and u64 value
//   if the cluster has had a named consumer: u64 holds_at, and the table of that entry
[[nodiscard]] std::vector<std::byte> encode(const Notes& notes);
// Errors: `corrupt`, `wrong_version`.
[[nodiscard]] Result<Notes> decode_notes(ByteView bytes);

// This node's identity, and the check that a message comes from the data directory that its sender had before. A voter
// that returns with another incarnation has lost its disk; one with an earlier run uses an older copy of it. Either has
// forgotten votes and entries that the others rely on.
//
// Counting starts is not enough: an older copy that is started often enough has a higher count than the original. So
// each node also keeps a random number for each of its starts, and checks that the start which a peer remembers is
// among them:
//
//   the original    1:a  2:b  3:c           node 1 remembers 3:c
//   a copy of 2:b   1:a  2:b  3:x  4:y      its start 3 is x, not c: it is an older copy
//
// A peer accepts a new start only when the node has confirmed the start that the peer remembers
// (Introduction::confirmed).
//
// Where the configuration names a member's directory, the configuration decides, whichever directory this node has met.
class Peers {
 public:
  // `drawn`: a new random number for each start.
  // `forgotten`: see NodeOptions::forget.
  Peers(ClusterId cluster, Notes notes, std::uint64_t drawn, std::vector<NodeId> forgotten = {});

  // Call this with the configuration in force before anything else, whenever it may have changed.
  void follow(const std::shared_ptr<const Configuration>& configuration, NodeId self);

  // The sender fields of each message to `peer`.
  [[nodiscard]] Sender sender_to(NodeId peer) const;

  enum class Verdict : std::uint8_t {
    known,           // the directory and the run that this node remembers
    new_run,         // the same directory, restarted since
    unknown,         // this node remembers nothing about the peer
    other_cluster,   // its log has another first entry
    other_founding,  // the same first entry, but another cluster
    lost_disk,       // another directory than the one that the log names, or this node remembers
    old_copy,        // an earlier run than the one that this node remembers
    refuses_us,      // remembers another directory of this node
    outdates_us,     // remembers a start that is missing from this directory's history: this is an older copy
    cannot_tell,     // remembers a start that is older than the notes reach back
    impossible,      // has a start count that no node can have reached: damaged, or not from a node
  };
  [[nodiscard]] Verdict judge(const PeerMessage& message) const;
  // The reason for a refusal, for the log. Only for verdicts by which one side refuses the other.
  [[nodiscard]] Error explain(Verdict verdict, const PeerMessage& message) const;

  // This node's Member::added in the configuration in force; 0 if that names another directory.
  [[nodiscard]] Index added() const { return added_; }
  // Whether the configuration names this very directory.
  [[nodiscard]] bool is_recorded() const { return is_recorded_; }
  // The directory that the configuration names for a peer; 0 if none, or if the operator allows another one.
  [[nodiscard]] Incarnation named(NodeId peer) const;
  // The directories that this node has met, itself included, and that the configuration should name but does not.
  [[nodiscard]] std::vector<Records::Directory> unrecorded(NodeId self) const;

  // The sender is not the directory that the configuration names, but knows a later configuration. Messages to its id
  // are for this sender now, until the named directory is heard, or `forget_successors`.
  void accept_successor(const PeerMessage& message) { successors_[message.from] = message.sender.incarnation; }
  [[nodiscard]] bool has_successors() const { return !successors_.empty(); }
  [[nodiscard]] bool is_successor(const PeerMessage& message) const;
  void forget_successor(NodeId peer) { successors_.erase(peer); }
  void forget_successors() { successors_.clear(); }

  // Whether the sender remembers this node's current start.
  [[nodiscard]] bool knows_us(const Sender& sender) const {
    return sender.peer == notes_.incarnation && sender.peer_run == run_;
  }
  // Whether the message is an answer to this node and confirms the start of the sender that this node remembers.
  [[nodiscard]] bool is_confirmed(const PeerMessage& message) const;
  // Stores the incarnation and run of the sender, a member of `configuration`, in the notes. At `max_peers`, peers that
  // are no longer members are forgotten.
  void remember(const PeerMessage& message, const Configuration& configuration);
  // Forgets peers that were removed and added again since they were remembered: they may have another directory.
  // Returns whether there were any.
  bool forget_replaced(const Configuration& configuration);
  // Forgets the sender if its message shows that it was removed and added again, which the sender may learn before this
  // node. Returns whether the sender was forgotten.
  bool forget_replaced(const PeerMessage& message);
  // The caller must write the notes to the log store after each change.
  [[nodiscard]] Notes& notes() { return notes_; }
  [[nodiscard]] const Notes& notes() const { return notes_; }

  static constexpr std::size_t max_peers = 512;

 private:
  // What follows for this directory if a peer remembers `met` as this node's last start; `known` if it is consistent.
  [[nodiscard]] Verdict judge_remembered_run(const Run& met) const;
  [[nodiscard]] bool has_other_founding(const Sender& sender) const;

  ClusterId cluster_;
  std::vector<NodeId> forgotten_;
  std::shared_ptr<const Configuration> configuration_;  // null until `follow`
  SmallMap<NodeId, Incarnation> successors_;            // only of members
  Index added_;
  bool is_recorded_ = false;
  Notes notes_;
  Run run_;
};

}  // namespace keel
