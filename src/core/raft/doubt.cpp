// Elections with voters that do not know how far their logs reached (Doubt). Deviation: in Raft a disk loses nothing.
//
// A vote says two things: "I vote for nobody else in this term", and "you have all that I acknowledged". A voter in
// doubt can only say the first, so it votes under reservation. A candidate needs a quorum of votes of either kind, and
// proof that it has all committed entries. Any of these is proof:
//
//   * Every quorum contains a voter without reservation. Of three voters that takes two, of two voters one.
//   * The candidate has led the last term that a voter is in doubt about, and has not restarted since. Or it has an entry of a
//     later term; then the voter makes no reservation.
//   * For torn logs only: all voters are there, and none has more than the candidate. Waiting could bring nothing back.
//
//     node 1   1 … 900                 down
//     node 2   1 … 133, then damage    votes under reservation
//     node 3   1 … 133                 has two votes but no proof: nodes 1 and 2 are a quorum, and may have committed more
//
// A torn log is nearly always just an interrupted write, so its node drops the reservation after
// RaftOptions::absent_member_wait. A node whose log is known to be damaged never does. Both are sure again as soon as a
// leader has told them what they acknowledged.
#include <algorithm>
#include <array>

#include "keel/raft/raft.hpp"

namespace keel {
namespace {

constexpr int default_absent_member_wait = 15;  // election timeouts

// A reservation travels as a refusal that names the candidate as the voter's choice, so that version 0.2 reads it as a
// refusal. The reason is 3 for a torn log and 5 for a lost end, or 2 and 1 if the doubted term is that of the
// candidate's last entry.
struct Reservation {
  Refusal reason;
  LogEnd end;
  bool doubts_last_term;
};
constexpr std::array<Reservation, 4> reservations = {{{Refusal::log_behind, LogEnd::torn, false},
                                                      {Refusal::voted_for_another, LogEnd::torn, true},
                                                      {Refusal::not_ready, LogEnd::lost, false},
                                                      {Refusal::leader_alive, LogEnd::lost, true}}};

}  // namespace

void Raft::begin_doubt(const Recovered& recovered) {
  doubt_ = recovered.doubt;
  if (is_end_of_term(vote_floor_)) {
    doubt_ = {LogEnd::lost, std::max(doubt_.term, vote_floor_.term.previous())};
    vote_floor_ = {};
  }
  // A node that still waits to join has acknowledged nothing.
  if (!doubt_ || vote_floor_ == unknown_end || log_.last().term > doubt_.term) end_doubt();
}

void Raft::end_doubt() {
  doubt_ = {};
  present_.clear();
  waits_until_.reset();
}

// A leader has all that was committed in earlier terms, before the first entry of its own. In its own term it has
// counted on this node up to the heartbeat's `match`. If the log lacks that entry, `vote_floor_` has just taken over
// from the doubt.
void Raft::resolve_doubt(const Heartbeat& heartbeat) {
  if (!doubt_) return;
  const LogPosition counted_on{hard_state_.term, std::max({heartbeat.match.index, heartbeat.commit, Index(1)})};
  if (std::max(log_.last(), vote_floor_) >= counted_on) end_doubt();
}

// The wait for absent members begins when an election could succeed, not at the start: a node may be up long before any
// other. A sender that is no voter here may know of newer members, of which this node cannot count a quorum.
void Raft::note_voter_present(NodeId id) {
  if (doubt_.end != LogEnd::torn || waits_until_) return;
  const auto is_present = [this](NodeId each) { return each == options_.id || std::ranges::count(present_, each) > 0; };
  const bool is_known = id == options_.id || cluster().is_voter(id);
  if (is_known && !is_present(id)) present_.push_back(id);
  if (is_known && !cluster().is_quorum(is_present)) return;
  const Duration usual =
      default_absent_member_wait * std::max(options_.election_timeout, own_options_.election_timeout);
  waits_until_ = now_ + options_.absent_member_wait.value_or(usual);
}

void Raft::stop_waiting_if_due() {
  note_voter_present(options_.id);
  if (!waits_until_ || now_ < *waits_until_) return;
  end_doubt();
  warn(
      "this node's log ends in an interrupted write, and not all voters came back within absent_member_wait: electing "
      "a leader without them. If the log was damaged instead, acknowledged writes that only they have are lost");
}

// The reply to a candidate that this node supports. A pre-vote binds nobody, so it counts as granted for any version.
VoteReply Raft::vote_for(const Message& message, const VoteRequest& request) const {
  if (!doubt_ || request.last.term > doubt_.term) {
    return {.pre_vote = request.pre_vote, .granted = true, .voted_for = request.pre_vote ? nobody : message.from};
  }
  const auto* const reservation = std::ranges::find_if(reservations, [&](const Reservation& each) {
    return each.end == doubt_.end && each.doubts_last_term == (request.last.term == doubt_.term);
  });
  return {.pre_vote = request.pre_vote,
          .granted = request.pre_vote,
          .refusal = reservation->reason,
          .voted_for = message.from};
}

Ballot Raft::read_ballot(NodeId voter, const VoteReply& reply) const {
  const auto* const reservation = std::ranges::find(reservations, reply.refusal, &Reservation::reason);
  if (reply.voted_for == options_.id && reservation != reservations.end()) {
    return {voter, true, options_.id, reservation->end, reservation->doubts_last_term};
  }
  return {voter, reply.granted, reply.granted ? options_.id : reply.voted_for};
}

// Entries may have been committed by either half of a joint configuration alone, so each half needs its own proof.
bool Raft::has_all_committed(const Candidate& candidate) const {
  const auto supporter = [&](NodeId id) -> const Ballot* {
    const auto ballot = std::ranges::find(candidate.ballots, id, &Ballot::voter);
    return ballot != candidate.ballots.end() && ballot->granted ? &*ballot : nullptr;
  };
  // A log that names no other voter may have lost the entries that added them.
  const bool all_agree = candidate.ballots.size() > 1 && std::ranges::all_of(cluster().incoming(), supporter) &&
                         std::ranges::all_of(cluster().outgoing(), supporter);
  const auto may_know_more = [&](NodeId id) {
    const Ballot* const ballot = supporter(id);
    if (ballot == nullptr) return true;
    const LogEnd end = id == options_.id ? doubt_.end : ballot->voters_log;
    const bool was_led_here = ballot->doubts_last_term && led_term_ == log_.last().term;
    return end != LogEnd::certain && !was_led_here && (end == LogEnd::lost || !all_agree);
  };
  const auto is_covered = [&](std::span<const NodeId> half) {
    return static_cast<std::size_t>(std::ranges::count_if(half, may_know_more)) <= half.size() / 2;
  };
  return is_covered(cluster().incoming()) && is_covered(cluster().outgoing());
}

}  // namespace keel
