#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"
#include "keel/raft/entries.hpp"

namespace keel {

// Messages are one-way values: a transport may lose, delay, reorder and duplicate them.

// RequestVote (Raft, Figure 2) and PreVote (thesis 9.6). A pre-vote carries the term that the candidate would campaign
// in; the receiver does not adopt it.
struct VoteRequest {
  bool pre_vote = false;
  bool for_transfer = false;  // the leader asked for this campaign (TimeoutNow): voters ignore stickiness
  LogPosition last;           // the last entry of the candidate's log
  bool operator==(const VoteRequest&) const = default;
};

// Why a vote was refused. The numbers are part of the wire format.
enum class Refusal : std::uint8_t {
  none = 0,
  leader_alive = 1,       // the voter hears a live leader: stickiness (thesis 4.2.3)
  voted_for_another = 2,  // `voted_for` names it
  log_behind = 3,
  old_term = 4,
  not_ready = 5,  // the voter lost entries that it had acknowledged, and the candidate's log ends before them
};

// How suitable a node is as leader, worst first. Set by the node, not by Raft.
enum class Fitness : std::uint8_t {
  broken = 0,   // cannot serve: its state machine failed or its disk hangs
  loading = 1,  // cannot serve yet: it is still applying the log it started with
  full = 2,     // its disk has no space for more commands
  damaged = 3,  // cannot read entries that a lagging peer may need
  fit = 4,
};

// A granted pre-vote carries the requested term; every other reply carries the voter's own term. A reply that both has
// a refusal and names the candidate in `voted_for` is a vote under reservation: see src/core/raft/doubt.cpp.
struct VoteReply {
  bool pre_vote = false;
  bool granted = false;
  Refusal refusal = Refusal::none;
  NodeId voted_for{};  // the voter's choice in this term, so that a candidate detects a split vote at once
  WallTime clock{};    // the sender's; set by its node. 0: unknown
  // In a refusal, if the candidate was removed: a committed entry after which it is no member any more.
  LogPosition removed_at{};
  bool operator==(const VoteReply&) const = default;
};

// AppendEntries (Raft, Figure 2). Without entries it only asks "does your log contain `previous`?".
struct AppendRequest {
  LogPosition previous;
  Index commit;
  Entries entries;
  bool operator==(const AppendRequest&) const = default;
};

// Accepted: `index` is the last index that the request verified (previous + number of entries).
// Refused: `index` is the request's previous index. `hint` is the follower's last entry at or before `index` whose term
// is not higher than the request's previous term. No entry after `hint` can match, so each probe skips a whole term
// (H6; see docs/internals/hazards.md).
//
//     index          1  2  3  4  5  6
//     leader's terms 1  1  1  4  4  4      sends previous = 6@4 (index 6, term 4)
//     follower's     1  1  2  2  2  2      refuses: index = 6, hint = 6@2 (term 2 is not higher than 4)
//
// The leader looks in its own log for the last entry at or before index 5 whose term is not higher than 2. That is 3@1,
// so the next probe has previous = 3@1. The follower has 3@2 there and answers hint = 2@1; the next probe, previous =
// 2@1, matches. `Progress::on_refused` is the leader's half.
//
// Refused because the request's term is over: all fields are zero.
struct AppendReply {
  bool accepted = false;
  // Not a reply to an append: the sender lost entries that it had acknowledged up to `index`; its log now ends at
  // `hint`.
  bool lost = false;
  Index index;
  LogPosition hint;
  bool operator==(const AppendReply&) const = default;
};

// Shows that the leader is alive, tells the receiver how far it may commit, and asks it to confirm a round. The reply
// does not wait for the disk: it confirms leadership, never entries. Round 0 asks for no reply (an eager commit
// notice).
struct Heartbeat {
  Index commit;             // at most `match`
  std::uint64_t round = 0;  // the leader's counter, ascending within its term
  Duration promise{};       // how long the receiver is asked not to vote; 0: no promise
  // The last entry that the receiver acknowledged to this leader. If its log lacks that entry, its disk lost it.
  LogPosition match = {};
  bool operator==(const Heartbeat&) const = default;
};
// Repeats the round and the promise of the heartbeat that it confirms.
struct HeartbeatReply {
  std::uint64_t round = 0;
  Duration promise{};
  WallTime clock{};  // the sender's clock and fitness are set by its node. 0: unknown
  Fitness fitness = Fitness::fit;
  bool operator==(const HeartbeatReply&) const = default;
};

// "Campaign now" (thesis 3.10). The target ignores the request if its log ends before `last`.
struct TimeoutNow {
  LogPosition last;
  bool operator==(const TimeoutNow&) const = default;
};

// A follower's linearizable reads (thesis 6.4): one request covers all reads that wait at the follower.
struct ReadIndexRequest {
  std::uint64_t context = 0;  // the follower's counter, echoed in the reply
  bool operator==(const ReadIndexRequest&) const = default;
};
// The follower may serve the reads once it has applied `index`.
struct ReadIndexReply {
  std::uint64_t context = 0;
  bool confirmed = false;  // false: this node cannot confirm; ask again
  Index index;
  bool operator==(const ReadIndexReply&) const = default;
};

// What a message says.
using MessageBody = std::variant<VoteRequest, VoteReply, AppendRequest, AppendReply, Heartbeat, HeartbeatReply,
                                 TimeoutNow, ReadIndexRequest, ReadIndexReply>;

// A message of the protocol, with its sender's term.
struct Message {
  GroupId group;
  NodeId from;
  NodeId to;
  Term term;
  MessageBody body;
  bool operator==(const Message&) const = default;
};

// The message's type name; for votes it also says whether it is a pre-vote.
[[nodiscard]] std::string_view name_of(const MessageBody& body);
// One short line: `Vote? 3→1 t7 last 41@6`.
[[nodiscard]] std::string short_form(const Message& message);
// All fields, with their names.
[[nodiscard]] std::string long_form(const Message& message);

}  // namespace keel
