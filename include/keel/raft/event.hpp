#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>

#include "keel/base/error.hpp"
#include "keel/raft/configuration.hpp"
#include "keel/raft/message.hpp"

namespace keel {

// The three roles of Raft. A pre-candidate counts as a candidate.
enum class RoleName : std::uint8_t { follower, candidate, leader };
// How a leader replicates to a peer: see Progress.
enum class ReplicationState : std::uint8_t { probe, pipeline, snapshot };

// Why a message was ignored. Every reason is harmless; those marked "unexpected" point to a bug or a misconfigured
// peer.
enum class RejectReason : std::uint8_t {
  old_term,
  non_member,  // the sender is not in the configuration
  not_for_us,  // addressed to another node or group (unexpected)
  stale,       // a reply to a request that no longer matters
  malformed,   // its fields contradict each other (unexpected)
  wrong_role,  // this message has no meaning for a node in this role
};

// Why a leader gave up its leadership.
enum class StepDownReason : std::uint8_t {
  higher_term,
  lost_quorum,   // CheckQuorum (thesis 6.2); or a quorum answers, but gets no entries
  disk_stalled,  // its own write has been outstanding for write_stall_timeout
  entries_lost,  // its log has damaged entries that are not applied yet
  removed,       // it was removed or is a witness, and led only until another node could
  asked,
};

// Why a leader hands over, the strongest reason first.
enum class TransferReason : std::uint8_t {
  leaving,   // it may not lead any longer
  asked,     // a caller has asked for it, or the node is closing
  unfit,     // the target has a better Fitness
  drain,     // its host gives up all leaderships
  balance,   // the target's host has a higher priority, or leads fewer groups
  priority,  // the target has a higher priority
  space,     // its host has no space for a snapshot that a peer needs
  refused,   // a member keeps refusing its connections
  saving,    // it is about to save a snapshot, which blocks it for long
};

// How a leadership transfer ended.
enum class TransferEnd : std::uint8_t {
  done,  // the target was asked and a higher term appeared; LeaderChanged tells who won
  timed_out,
  replaced,
  target_gone,
  lost_leadership,
};

// This node is now follower, candidate or leader.
struct RoleChanged {
  RoleName role;
  Term term;
};
// This node entered a higher term.
struct TermChanged {
  Term term;
};
// This node follows another leader, or no longer knows one.
struct LeaderChanged {
  NodeId leader;  // `nobody` if unknown
  Term term;
};
// This node asks the others for their votes or pre-votes.
struct CampaignStarted {
  bool pre_vote;
  bool for_transfer;
  Term term;  // the term the node campaigns for
};
// This node voted for another one.
struct VoteCast {
  NodeId candidate;
  Term term;
};
// No candidate can win the election of this term any more.
struct SplitVote {
  Term term;
};
// The leader has applied its term-start entry and can serve.
struct LeaderReady {
  Term term;
};
// This node gave up its leadership.
struct SteppedDown {
  Term term;  // the term it led
  StepDownReason reason;
};
// This node knows that the entries up to here are committed.
struct CommitAdvanced {
  Index commit;
};
// These entries are new in this node's log. They are neither durable nor committed yet.
struct EntriesAppended {
  IndexRange range;
  Term term;  // the node's current term
};
// Removed from this node's log. Another node may still hold these entries and bring them back.
struct EntriesTruncated {
  IndexRange range;
};
// This configuration, from the entry at `index`, applies from now on. While the node falls back to its own timeouts
// (see Fallback), the settings show those, and the event is repeated when that begins or ends.
struct ConfigurationInForce {
  Index index;
  std::shared_ptr<const Configuration> configuration;
};
// This leader replicates to a peer in another way.
struct PeerStateChanged {
  NodeId peer;
  ReplicationState state;
};
// This node ignored a message.
struct MessageRejected {
  NodeId from;
  std::string_view type;
  RejectReason reason;
};
// This leader hands its leadership over and accepts no proposals meanwhile.
struct TransferStarted {
  NodeId target;
  TransferReason reason = TransferReason::asked;
};
// The transfer is over, whether or not it succeeded.
struct TransferEnded {
  NodeId target;
  TransferEnd end;
};
// This node's oldest write exceeds RaftOptions::write_stall_timeout.
struct StorageStalled {
  bool stalled;  // false: writes complete again
};
// The store could not return entries that a peer needs, or returned entries that this log does not have. Replication to
// the peer pauses until its next reply; then the entries are read again.
struct FetchFailed {
  NodeId peer;
  IndexRange range;
  Error error;
};
// This node's log ends before `acknowledged`, which it may have reported to a leader as durable: its disk lost or
// damaged entries. The node does not lead until its log reaches that position again, and votes for nobody whose log
// does not.
struct EntriesLost {
  Index last;
  LogPosition acknowledged;
  Index given_up_from =
      {};  // the node itself has cut its log here, at a damaged entry; 0: the entries were gone before
};
// This node has joined the cluster, and the leader had written to it for the first time when its log ended at `until`.
// The node neither votes nor campaigns before it has that entry.
struct JoinedLog {
  LogPosition until;
};
// The whole log was replaced by a snapshot of another member. The entries up to `base` are committed, and the log is
// empty after it.
struct LogReplaced {
  LogPosition base;
};
// Raft's safety is violated (two leaders in one term, a conflict below the commit index): the node must stop. This
// event is emitted whatever the event mask says.
struct ProtocolViolation {
  std::string what;
};

// Everything that the protocol reports.
using RaftEvent = std::variant<RoleChanged, TermChanged, LeaderChanged, CampaignStarted, VoteCast, SplitVote,
                               LeaderReady, SteppedDown, CommitAdvanced, EntriesAppended, EntriesTruncated,
                               ConfigurationInForce, PeerStateChanged, MessageRejected, TransferStarted, TransferEnded,
                               StorageStalled, FetchFailed, EntriesLost, JoinedLog, LogReplaced, ProtocolViolation>;

// One bit for each alternative of RaftEvent, in order. Events outside the mask are never constructed.
using EventMask = std::uint32_t;
inline constexpr EventMask all_events = ~EventMask{0};

template <class E, std::size_t I = 0>
consteval EventMask bit_of() {
  if constexpr (std::is_same_v<E, std::variant_alternative_t<I, RaftEvent>>) {
    return EventMask{1} << I;
  } else {
    return bit_of<E, I + 1>();
  }
}

[[nodiscard]] std::string_view to_string(RoleName role);
[[nodiscard]] std::string_view to_string(ReplicationState state);
[[nodiscard]] std::string_view to_string(RejectReason reason);
[[nodiscard]] std::string_view to_string(StepDownReason reason);
[[nodiscard]] std::string_view to_string(TransferEnd end);
// All members, with a letter for those that are not voters (learner, witness), and the change of a joint configuration:
// `1 2v>- 4l` has the voter 1 and the learner 4, and 2 is being removed.
[[nodiscard]] std::string short_form(const Configuration& configuration);
// The event's name; and one line with the name and all fields.
[[nodiscard]] std::string_view name_of(const RaftEvent& event);
[[nodiscard]] std::string describe(const RaftEvent& event);

}  // namespace keel
