// The rules that let a new release of the user's program take effect at one entry of the log.
//
// The log names the release that gave the results of each stretch of entries, called an era. A state is trusted if each
// command was executed by its era's release, or if it equals such a state. Otherwise it is provisional: the node then
// gives callers only the leader's results, saves no snapshot, and counts in no majority check.
//
//   state        event                              action                                                   owner
//   -----------  ---------------------------------  -------------------------------------------------------  ------------
//   trusted      a result differs                   warn, and request one majority check per start           ResultCheck
//   trusted      another era's command is next      become provisional; a database first marks itself        EraWatch
//   any          a forced era begins                become provisional, unless this node has forced it       EraWatch
//   provisional  it starts                          compare digests before serving, and then periodically    StateProof
//   provisional  its digest is the leader's         become trusted at that entry                             StateProof
//   provisional  it differs, or needs a snapshot    fetch the leader's snapshot, and then rest               StateReload
//   provisional  it crashes on a new command, or    stay unready, and count for no release, until an         ReleaseAdmission
//                differs and the option holds it    operator accepts the release
//   any          it completes a release's majority  get ready only after the hand-over                       ReleaseAdmission
//   any          it leads                           do what `plan_leadership` says                           LeaderChoice
//   provisional  the leader hands over to it        first match or load the leader's state                   LeaderChoice
//
// For example, the nodes 1 to 3 run release A, and node 1 leads:
//
//   20  node 2 restarts with B, and is provisional from the next command on
//   31  node 3 restarts with B. Node 1 pauses the commands, node 3 loads its state and is elected
//   32  the entry that begins B's era; node 2 compares its state once more, and is trusted from then on
//   33  the first command whose result comes from B; node 1 is now provisional
#pragma once

#include <cstdint>

#include "node/storage/state_trust.hpp"

namespace keel {

// A member's claim to the lead. A trusted state whose release has a majority ends the era, so it comes first.
struct Claim {
  bool ends_era = false;
  StateRank rank = StateRank::unfit;
  Index trusted_until = {};  // only for a matching state

  auto operator<=>(const Claim&) const = default;
};

// What a leader knows once it has applied all entries of earlier terms.
struct LeadershipFacts {
  Claim own;
  Claim best_peer;                  // among those that can lead and have replayed their logs
  bool other_has_majority = false;  // a majority of the voters serves with one other release
  bool awaits_reports = false;      // of voters that may only be slow to answer the election
  bool awaits_members = false;      // that replay, or are silent and may be restarting
  NodeId source = nobody;           // a witness or a learner with a trusted state, if this node has none
};

enum class LeadershipStep : std::uint8_t {
  serve,
  pass_to_majority,
  give_way,
  load_state,
  wait,
  begin_era,
  force_era,
  await_operator
};

[[nodiscard]] constexpr LeadershipStep plan_leadership(const LeadershipFacts& facts) {
  using enum LeadershipStep;
  const StateRank own = facts.own.rank;
  if (own == StateRank::current) return facts.other_has_majority ? pass_to_majority : serve;
  if (facts.own.ends_era) return begin_era;
  if (own == StateRank::trusted && facts.awaits_reports) return wait;
  if (facts.source != nobody && facts.best_peer.rank < StateRank::trusted) return load_state;
  if (facts.best_peer > facts.own) return give_way;
  if (facts.awaits_reports || facts.awaits_members) return wait;
  if (own == StateRank::trusted) return begin_era;
  return own == StateRank::matching ? force_era : await_operator;
}

}  // namespace keel
