#pragma once

#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "keel/raft/access.hpp"
#include "keel/raft/ring.hpp"
#include "keel/wire/peer_message.hpp"
#include "node/state/completion_queue.hpp"
#include "node/state/deadline_hold.hpp"
#include "node/state/deadlines.hpp"

namespace keel {

// A tag identifies one forwarded command of a node. Its two highest bits are the AccessRestrictions, the next 24 are
// drawn at each start, and the others count up. So a node never takes a reply to an earlier start's command for a reply
// to one of its own, even if its directory was lost in between.
inline constexpr unsigned forward_count_bits = 38;

// The parts of the access list that lock out callers once they are set. A follower that lacks them does not confirm its
// list before it forwards those callers' commands. So each tag records which of them its sender knew, and the leader
// compares that with its own list.
class AccessRestrictions {
 public:
  AccessRestrictions() = default;
  explicit AccessRestrictions(const AccessList& access)
      : bits_((access.users.empty() ? 0 : has_users) | (access.requires_tls ? requires_tls : 0)) {}

  [[nodiscard]] std::uint64_t put_into(std::uint64_t tag) const { return (tag & ~(has_users | requires_tls)) | bits_; }
  [[nodiscard]] bool are_all_in(std::uint64_t tag) const { return (tag & bits_) == bits_; }

 private:
  static constexpr std::uint64_t has_users = std::uint64_t{1} << 63;
  static constexpr std::uint64_t requires_tls = std::uint64_t{1} << 62;

  std::uint64_t bits_ = 0;
};

// The commands that this node has forwarded to a leader for its own callers. Each is pinned to the term of that leader:
// no other node may append it, nor the same node in another term. So an applied entry of a later term proves that a
// command that has not been applied by then never will be. It ends as `discarded`, whichever message was lost.
//
// A request that the leader does not confirm is sent again, with the same tag: the leader appends it at most once
// (SeenForwards).
class Forwards {
 public:
  struct Waiting {
    NodeId leader;
    Term term;
    Completion<Applied> done;
    AppendedCallback appended;
    Context context;
    Instant deadline;
    ForwardRequest request;  // its command is dropped when the leader has confirmed it
    std::size_t bytes = 0;   // size of the command
    bool confirmed = false;
    Incarnation directory = {};  // the leader's directory when the command was first sent
    AccessRestrictions judged_under = {};
    Index index = {};  // where the leader has appended the command; 0 until it has said so
    std::optional<Reply> leaders_reply = {};
    bool may_be_in_snapshot = false;  // so it may have been applied without this node seeing it
  };
  struct Resend {
    NodeId leader;
    ForwardRequest request;
  };

  // `drawn` is a random number that is different at each start. The first repetition of a request follows after
  // `patience`, each further one after twice the time of the one before.
  Forwards(std::uint64_t drawn, Duration patience);
  void set_patience(Duration patience) { patience_ = patience; }

  // Sets the request's tag. Returns the request, to be sent.
  ForwardRequest add(Waiting command, Instant now);
  // The requests that are to be sent again now.
  [[nodiscard]] std::vector<Resend> unconfirmed(Instant now);
  [[nodiscard]] std::size_t size() const { return waiting_.size(); }
  [[nodiscard]] std::size_t bytes() const { return bytes_; }
  // The context of the command with this tag, if `term` is the term that the command is pinned to; otherwise null.
  [[nodiscard]] Context context_of(std::uint64_t tag, Term term) const;

  // Whether to believe a reply from this directory. A directory that has replaced the leader's gets the repeated
  // request too, and refuses it, but cannot know what became of the first request.
  [[nodiscard]] bool may_answer(const ForwardReply& reply, Incarnation directory) const;
  // The leader's reply. It is ignored unless it comes from the node that the command was sent to.
  void appended(NodeId from, std::uint64_t tag, LogPosition position, CompletionQueue& completions);
  void refused(NodeId from, std::uint64_t tag, Error why, CompletionQueue& completions);

  // An entry with this tag was applied here. If its term is not the one that the command is pinned to, it is another
  // command.
  void applied(std::uint64_t tag, LogPosition position, Reply&& reply, CompletionQueue& completions);
  // An entry was applied at this position: commands that are pinned to an earlier term are discarded.
  void term_applied(LogPosition position, CompletionQueue& completions);

  void expire(Instant now, CompletionQueue& completions);
  [[nodiscard]] std::optional<Instant> next_deadline(const DeadlineHold& hold = {}) const;
  // The leader has applied the command. Its reply is used in place of this node's.
  void leader_replied(std::uint64_t tag, LogPosition position, Reply reply);
  void end_without_own_reply(std::uint64_t tag, LogPosition position, const Error& why, CompletionQueue& completions);
  // Returns the last index among those commands.
  Index give_leaders_replies(CompletionQueue& completions);
  // Ends the commands that may be at or before this index. `spares_unconfirmed`: those whose index is not known go on,
  // because they are most likely still on their way.
  void end_up_to(Index last, const Error& why, CompletionQueue& completions, bool spares_unconfirmed = false);
  void end_all(const Error& why, CompletionQueue& completions);

 private:
  using Map = std::map<std::uint64_t, Waiting>;  // by tag
  void complete(Map::iterator at, Result<Applied> result, CompletionQueue& completions);
  void erase(Map::iterator at);
  void confirm(Waiting& command);

  struct Repetition {
    std::uint64_t tag;
    Duration after;  // the time since the request was sent last
  };

  Duration patience_;
  std::uint64_t next_tag_;
  Map waiting_;
  std::size_t bytes_ = 0;  // of the waiting commands
  Deadlines<std::uint64_t> deadlines_;
  Deadlines<Repetition> repetitions_;  // of the commands that are not confirmed
  Term oldest_term_;                   // no waiting command is pinned to an earlier term
};

// The forwarded commands that a leader has received, so that a message that the network duplicates is not appended
// twice (H59: see docs/internals/hazards.md). Bounded: it remembers the last `window` tags of each run of a node, and
// the `max_runs` most recently used runs. A tag older than its window counts as seen.
class SeenForwards {
 public:
  // Returns whether the tag is new, and remembers it.
  bool first_time(NodeId origin, std::uint64_t tag);
  // Whether a later tag of the same run has been seen.
  [[nodiscard]] bool is_overtaken(NodeId origin, std::uint64_t tag) const;

  static constexpr std::size_t window = 1u << 16;  // must cover a request that is repeated a second later
  static constexpr std::size_t max_runs = 64;

 private:
  struct Run {
    NodeId origin;
    std::uint64_t run = 0;
    std::uint64_t highest = 0;
    std::vector<bool> seen;  // indexed by the tag's count modulo `window`; grows up to that size
    std::uint64_t last_used = 0;
  };
  Run& run_of(NodeId origin, std::uint64_t run);

  std::vector<Run> runs_;
  std::uint64_t uses_ = 0;
};

// A leader's latest replies, for requests that are repeated because a reply was lost.
template <class Body, std::size_t Capacity>
class SentReplies {
 public:
  static constexpr std::size_t max_kept = Capacity;

  void add(NodeId to, Body reply) {
    if (sent_.size() == max_kept) sent_.pop_front();
    sent_.push_back({to, std::move(reply)});
  }
  [[nodiscard]] const Body* find(NodeId to, std::uint64_t tag) const {
    for (std::size_t i = 0; i < sent_.size(); ++i) {
      if (sent_[i].first == to && sent_[i].second.tag == tag) return &sent_[i].second;
    }
    return nullptr;
  }

 private:
  Ring<std::pair<NodeId, Body>> sent_;
};

}  // namespace keel
