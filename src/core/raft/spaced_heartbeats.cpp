// Fewer heartbeats for a leader among thousands, whose entries come too seldom for `skip_heartbeat`.
//
// An announcement is a heartbeat, or an append that has the whole commit index. Once all peers have answered one, the
// next heartbeat waits for a pause of up to 0.4 election timeouts from that announcement. With a timeout of 1 s and an
// interval of 250 ms:
//
//   time, ms     0        300      350      700         1100
//   message      append   append   append   heartbeat   heartbeat
//   announces    yes      yes      no       yes         yes
//
// Every commit is thus announced within one pause. The pause is shorter than half an election timeout, because a leader
// counts a peer that has been silent for so long as lagging or unreachable. A peer that does not answer gets heartbeats
// at the usual interval, and followers time out as they always do.
#include "core/raft/spaced_heartbeats.hpp"

#include <algorithm>
#include <chrono>

#include "keel/raft/raft.hpp"

namespace keel {
namespace {

// Only the reply to a heartbeat reports a peer's clock and fitness.
constexpr int pauses_between_heartbeats = 4;

// Heartbeats that are further apart than this cost little. And while a rolling restart raises the election timeout, some
// peers still have the old one, and would campaign during a longer pause.
constexpr Duration longest_stretched_pause = std::chrono::milliseconds(400);

Duration pause_of(const RaftOptions& options) {
  return std::max(options.heartbeat_interval, std::min(options.election_timeout / 5 * 2, longest_stretched_pause));
}

}  // namespace

// A heartbeat that is on time changes nothing, because all peers were heard within one pause.
void excuse_postponement(Leader& leader, const RaftOptions& options, Instant now) {
  if (!leader.has_postponed_heartbeat) return;
  const Instant heard =
      std::min(leader.heartbeat_due - options.heartbeat_interval, now - (options.election_timeout / 2));
  for (Progress& peer : leader.peers)
    peer.last_heard = std::max(peer.last_heard, heard);
}

// Commands that follow each other closely leave their commits to one announcement, so that followers apply them together.
void Raft::announce_with_next_append(Leader& leader) {
  if (now_ < leader.announced_at + (options_.heartbeat_interval / 2)) return;
  leader.announced_at = now_;
  for (Progress& peer : leader.peers) {
    peer.measure_lag(log_.last().index, now_);
    peer.acked_since_heartbeat = false;
    peer.is_commit_due = true;
  }
}

// A peer has just answered.
void Raft::postpone_heartbeat(Leader& leader) {
  const Duration pause = pause_of(options_);
  Instant due = leader.announced_at + pause;
  if (due <= leader.heartbeat_due || leader.is_cut_off || leader.transfer || options_.lease > Duration()) return;
  const Index last = log_.last().index;
  for (const Progress& peer : leader.peers) {
    const bool has_answered = peer.acked_since_heartbeat || (peer.match == last && peer.round == leader.round);
    const bool keeps_up = peer.state == ReplicationState::pipeline && peer.is_fit && !peer.leaves && peer.next > last;
    if (!has_answered || !keeps_up) return;
    due = std::min(due, peer.round_trip.sent + (pauses_between_heartbeats * pause));
  }
  if (due <= leader.heartbeat_due) return;
  leader.heartbeat_due = due;
  leader.has_postponed_heartbeat = true;
}

}  // namespace keel
