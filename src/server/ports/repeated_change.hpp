#pragma once

#include <vector>

#include "server/group/group_core.hpp"
#include "server/ports/group_admin.hpp"

namespace keel {

struct ChangeDone {
  Index members_index;
  bool was_in_force = false;        // the change was in force before the request, so nothing was changed
  std::vector<NodeId> absent = {};  // the nodes that were to be removed, but were not members
};

// Like CallQueue::change_members, but what is already in force counts as done. So an operator or a script can repeat a
// change whose reply was lost. On the executor.
void change_unless_in_force(GroupCore& group, const Executor& clock, std::vector<MemberChange> changes,
                            const ChangeOptions& options, Completion<ChangeDone> done);

// Like `change_unless_in_force`, for the members of a catalogue. Error: `conflict` if a host that is to be removed has
// replicas.
void change_hosts(GroupAdmin& groups, GroupCore& catalogue, const Executor& clock, std::vector<MemberChange> changes,
                  ChangeOptions options, Completion<ChangeDone> done);

}  // namespace keel
