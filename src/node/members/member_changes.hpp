#pragma once

#include <list>
#include <optional>
#include <vector>

#include "node/identity/peer_formats.hpp"
#include "node/members/change_forwarder.hpp"
#include "node/members/membership.hpp"
#include "node/members/moves.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/log_space.hpp"

namespace keel {

// A change of the members that a caller waits for. New voters first become learners and catch up; then the whole change
// takes effect at once.
struct MembershipChange {
  std::vector<MemberChange> changes;
  ClusterChange cluster;
  std::optional<Index> expected;  // the configuration that must be in force when the next step is proposed
  Instant deadline;
  Completion<Index> done;
  Instant began;  // a learner is promoted only if it has answered since this time

  std::vector<NodeId> promoted = {};     // learners that will be voters
  std::vector<NodeId> added = {};        // learners that this change has added, and removes again if it fails
  std::optional<LogPosition> step = {};  // the configuration appended last
  bool is_last_step = false;             // `step` completes the change
  bool waits_for_learners = false;       // while set, other changes may be made, and this change waits for them too
};
// The result of a MembershipChange; empty while the change is in progress.
using ChangeEnd = std::optional<Result<Index>>;

struct MemberChangesNeeds {
  Runtime& node;
  const PeerFormats& formats;
  Membership& membership;
  ChangeForwarder& change_forwarder;
  const LogSpace& space;
  Raft& raft = node.raft();
};

// Carries out the changes of the members that callers wait for. Raft takes one change at a time, but a change that only
// waits for a learner holds up no other: the learner may be dead, and the next change its removal.
class MemberChanges : private MemberChangesNeeds {
 public:
  explicit MemberChanges(const MemberChangesNeeds& needs) : MemberChangesNeeds(needs) {}

  // Servers join by themselves, so a Replica and a Host's catalogue call this. Only its host adds a group's replica.
  void hold_removals() { holds_removals_ = true; }
  void set_claimed_address(ClaimedAddress claimed) { claimed_address_ = std::move(claimed); }
  // Adds the holds that a change of this node's own caller implies. A forwarded change already has them.
  void complete_holds(std::vector<MemberChange>& changes, ClusterChange& cluster) const;
  void change(std::vector<MemberChange> changes, ChangeOptions change, Completion<Index> done);
  void run();
  [[nodiscard]] bool is_steady() const { return changes_.empty(); }
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  void end_all(const Error& why);
  // On a leader: whether the peer has admitted the forwarded command with this tag before it knew of a committed change
  // of the access list, and without confirming its list.
  [[nodiscard]] bool is_judged_by_old_list(std::uint64_t tag) const;

 private:
  void forward_holds(std::vector<MemberChange> changes, ChangeOptions change, Completion<Index> done);
  [[nodiscard]] std::vector<MemberChange> new_learners(const MembershipChange& change) const;
  [[nodiscard]] ClusterChange with_revocations(const MembershipChange& change, const Records& known) const;
  [[nodiscard]] ChangeEnd advance(MembershipChange& change);
  [[nodiscard]] ChangeEnd follow_step(MembershipChange& change);
  [[nodiscard]] ChangeEnd propose_step(MembershipChange& change);
  [[nodiscard]] Error timeout_error(const MembershipChange& change) const;
  void remove_added_learners(const MembershipChange& change);

  std::list<MembershipChange> changes_;  // oldest first
  bool holds_removals_ = false;
  ClaimedAddress claimed_address_;  // null unless a server knows the claims
};

}  // namespace keel
