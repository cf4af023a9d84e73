// Which hosts vote in the catalogue: pure functions of its members and of what is known about the hosts.
//
// Every host begins as a voter. Roles change only if the catalogue then outlives the loss of any one zone and did not
// before, or else tolerates more failed hosts. Two are enough for a catalogue that outlives any zone. So the changes
// come to rest, and a cluster that is well spread is never touched.
//
//   zones of the hosts    voters    why
//   a b c a b c           all       each zone has two of six
//   a b c a               a b c     zone a would have two of four
//   a a a b c             a b c     five would tolerate two failed hosts, but not zone a, which is a single fault
//   a b c a b c, c dead   a b a b   the other hosts tolerate one more failure, and the roles return with zone c
//
// Member::data records that placement has taken a vote, so that an operator's choices can be told from its own:
//
//   role      data             placement may
//   voter     empty            take the vote
//   learner   `standby_mark`   give it back
//   any other pair             do nothing: an operator has promoted, demoted or labelled the host, or it is joining
#pragma once

#include <optional>
#include <span>
#include <string>
#include <vector>

#include "hosts/placement/planner.hpp"
#include "keel/raft/configuration.hpp"
#include "server/group/standby_mark.hpp"

namespace keel::multi {

struct VoterPlan {
  std::vector<MemberChange> changes;
  std::string warning;  // empty unless the loss of one zone would stop the catalogue

  bool operator==(const VoterPlan&) const = default;
};

// `sites` has all `members`. `least_voters` is Genesis::min_election_voters. `leader` keeps its vote among equals.
// Nothing changes unless some host names a zone, or while a voter is down and not dead, or a host is joining.
[[nodiscard]] VoterPlan plan_catalogue_voters(std::span<const Member> members, const Sites& sites,
                                              std::size_t least_voters, NodeId leader);

}  // namespace keel::multi
