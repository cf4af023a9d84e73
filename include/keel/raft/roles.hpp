#pragma once

#include <cstdint>
#include <optional>
#include <variant>
#include <vector>

#include "keel/base/time.hpp"
#include "keel/raft/output.hpp"
#include "keel/raft/progress.hpp"
#include "keel/raft/ring.hpp"

namespace keel {

// State that only exists in one role is stored in that role, so that no other role can use it.

// A read that waits for the leader's answer.
struct FollowerRead {
  ReadId id;
  std::uint64_t context = 0;  // of the first ReadIndexRequest that covers this read; 0: none sent yet
  bool operator==(const FollowerRead&) const = default;
};

// Follows a leader, or waits for one.
struct Follower {
  NodeId leader{};       // `nobody` until the term's leader sends an append or a heartbeat
  Instant last_heard{};  // the leader's last message; vote requests are ignored for an election timeout after it
  std::vector<FollowerRead> reads;  // oldest first
  Instant last_asked{};             // when the last ReadIndexRequest was sent
  bool ask_again = false;           // set by a heartbeat if no answer came for a while: repeat the request this turn
  bool operator==(const Follower&) const = default;
};

// One voter's answer to a candidate.
struct Ballot {
  NodeId voter;
  bool granted = false;
  NodeId chosen{};  // the candidate the voter chose in this term; `nobody` if unknown. Detects split votes
  LogEnd voters_log = LogEnd::certain;  // otherwise the vote does not show that the candidate has all committed entries
  bool doubts_last_term = false;        // the voter's doubt reaches no later term than the candidate's last entry has
  bool operator==(const Ballot&) const = default;
};

// Counts votes or pre-votes.
struct Candidate {
  bool pre_vote = false;        // asks for pre-votes; the term has not been raised yet
  bool for_transfer = false;    // the old leader asked for this campaign
  std::vector<Ballot> ballots;  // one per voter; our own vote is added only once it is durable (H13)
  bool operator==(const Candidate&) const = default;
};

// A read that waits until a quorum confirms that this node still leads (thesis 6.4).
struct LeaderRead {
  ReadId id;                  // of a local read; 0 if a follower asked
  NodeId from{};              // the follower that asked; `nobody` for a local read
  std::uint64_t context = 0;  // of the follower's request, echoed in the reply
  Index index;                // the commit index when `round` started: the read must see everything up to it
  std::uint64_t round = 0;    // the heartbeat round that must be confirmed by a quorum; 0: not started yet
  bool operator==(const LeaderRead&) const = default;
};

// A leadership transfer in progress. While it is, proposals are refused.
struct Transfer {
  NodeId target;
  Instant deadline;        // the transfer is given up then, and proposals are accepted again
  bool asked = false;      // TimeoutNow was sent, which requires the target to hold the whole log
  bool ask_again = false;  // set by each heartbeat: TimeoutNow may have been lost
  bool operator==(const Transfer&) const = default;
};

// The wait before a node hands over for the same reason again: see src/core/raft/succession.cpp.
struct TransferPause {
  Instant until = Instant::min();
  Duration length{};
  bool operator==(const TransferPause&) const = default;
};

// See src/core/raft/lease.cpp.
struct Lease {
  Instant until{};          // until then a quorum elects no other leader, whatever happens
  std::uint64_t round = 0;  // the heartbeat round that asked for a longer lease and is not confirmed yet; 0: none
  Instant asked_at{};       // when that round was sent
  bool given_up = false;    // for the rest of the term
  bool operator==(const Lease&) const = default;
};

// The end of a leader's log that is not sent yet: see RaftOptions::max_append_delay.
struct Gathered {
  Index first;
  Instant until;
  std::size_t bytes = 0;
  bool operator==(const Gathered&) const = default;
};

// Replicates the log, decides what is committed, and confirms reads.
struct Leader {
  Index term_start;    // this term's first entry; nothing is committed, and no read served, before it is committed
  bool ready = false;  // that entry is applied here; emits LeaderReady
  std::vector<Progress> peers;
  std::uint64_t round = 0;  // the last heartbeat round sent
  Instant heartbeat_due{};
  Ring<LeaderRead> reads;     // ordered by `round`; those without a round come last
  std::uint64_t fetches = 0;  // numbers the fetches, so that late results are recognised
  Lease lease;
  std::optional<Gathered> gathered;
  std::optional<Transfer> transfer;
  Instant next_preference{};        // when to look again for a member with a higher priority
  bool tried_to_hand_over = false;  // this leader must go, and has asked a successor to take over
  bool changes_unasked = false;     // it has begun the last change of the configuration by itself
  bool is_cut_off = false;          // no quorum was heard for half an election timeout: no more commands are accepted
  // Entries up to `released` are committed and durable here and may leave memory. `uncommitted_bytes` is the size of
  // this leader's later entries; `propose` refuses above RaftOptions::max_uncommitted_bytes.
  Index released;
  std::size_t uncommitted_bytes = 0;
  // How often a peer lost entries that it had acknowledged, or was forgotten; only the invariant checks read it.
  std::uint64_t losses = 0;
  bool defers_notices = false;      // see Raft::defer_commit_notices
  Index prompt_until = {};          // the commits up to this entry are announced at once all the same
  Instant appended_at = {};         // when the last entry was appended
  unsigned skipped_heartbeats = 0;  // in a row, while notices are deferred
  Index settled_at = {};            // the entry of a configuration that needs no further step of this leader
  // See Raft::space_heartbeats: when the peers were last sent the whole commit index, and whether the next heartbeat is
  // later than usual because they have answered.
  Instant announced_at = {};
  bool has_postponed_heartbeat = false;
  bool operator==(const Leader&) const = default;

  [[nodiscard]] Progress* find(NodeId id);
};

// The role that a node is in, with its state.
using Role = std::variant<Follower, Candidate, Leader>;

}  // namespace keel
