#include "node/members/health.hpp"

#include <algorithm>
#include <string>

namespace keel {
namespace {

constexpr const char* machine_hangs = "this node's state machine makes no progress (max_machine_stall)";

}  // namespace

// A leader counts as full only when it must refuse commands, but other nodes count as full earlier, so that a new
// leader can serve for a while. Otherwise leadership would alternate between nodes whose disks fill alike.
//
// Likewise a leader whose machine hangs ranks as loading, and other nodes do so earlier and for longer. A command that
// is slow everywhere then moves no leadership, although the members begin and end it at different times.
Fitness Health::fitness() {
  if (state.is_broken() || raft.is_stalled()) return Fitness::broken;
  const bool leads = raft.role() == RoleName::leader;
  if (progress.is_hung()) return leads ? Fitness::loading : Fitness::broken;
  if (!leads && progress.is_nearly_hung()) return Fitness::loading;
  if (!restorer.has_state() || !clock.known() ||
      applier.position() < std::min(node.last_index_at_start(), raft.commit()) || gate.lacks_data(applier.position()))
    return Fitness::loading;
  if (is_unproven_replica()) return Fitness::loading;
  space.check_free_bytes();
  const bool has_space = raft.role() == RoleName::leader ? !space.is_full() : space.has_space_to_lead();
  if (!has_space) return Fitness::full;
  const bool lacks_snapshot = snapshot_set.is_supported() && !snapshot_set.is_on_demand() &&
                              raft.log().base().index > Index(1) && !snapshot_set.has_readable();
  const bool lacks_gate = gate.gated_voter() != nobody && raft.cluster().can_lead(options.raft.id);
  const bool is_poor_source = repair.unreadable_from() || state.is_suspect();  // for a peer that lags or joins
  return is_poor_source || lacks_snapshot || lacks_gate ? Fitness::damaged : Fitness::fit;
}

// A new replica on a host, until its machine has applied all that came before it joined. The move that brings it waits
// for that. While the replica is joining, its configuration may be about an earlier replica on the same host.
bool Health::is_unproven_replica() const {
  if (!options.shares_space || space.drops_entries()) return false;
  if (metadata.notes().joining) return true;
  if (raft.cluster().is_voter(options.raft.id)) return false;
  return !raft.is_member() || applier.position() < raft.configurations().changed_at();
}

// Why this node applies nothing for now, although it learns of commits; null if it does apply. Callers would wait for
// its state machine in vain, while another node can serve them.
const char* Health::why_not_applying() const {
  if (state.differs()) return "this node's state differs from the majority's, and must be rebuilt";
  if (state.is_broken()) return "this node's state machine has failed";
  if (versions.held_at() != Index()) {
    return has_level_two(raft) ? "this node waits until a majority wants to skip the same entry"
                               : "this node waits to skip an entry, which needs format level 2";
  }
  if (raft.is_stalled()) return "this node's disk is not responding";
  if (space.drops_entries() && raft.role() != RoleName::leader) return "this node's log store is full";
  return progress.is_hung() ? machine_hangs : nullptr;
}

std::optional<Error> Health::why_hung() const {
  if (!progress.is_hung()) return std::nullopt;
  return Error{ErrorCode::no_leader, std::string(machine_hangs) + "; try again, or use another node"};
}

std::optional<Error> Health::why_not_ready() {
  const auto wait = [](const char* why) { return Error{ErrorCode::no_leader, why}; };
  if (state.is_lost() && raft.leader() == options.raft.id)
    return wait("this leader has lost its state: if no member has it, put its files back, or use a backup");
  if (!restorer.has_state()) return wait("restoring the state from a snapshot");
  if (raft.leader() == nobody) return node.with_cause(wait("no leader known"));
  if (outbox.is_paused()) return wait("this node waits for its disk");
  if (const auto* leader = std::get_if<Leader>(&raft.role_state())) {
    if (!leader->ready || !clock.known() || founding.is_in_progress())
      return wait("this node is taking over as leader");
    if (leader->is_cut_off) return wait("this leader does not hear a majority");
    if (gate.gated_voter() != nobody) return wait("this leader has no gate for the data of commands");
    if (space.is_full() && !space.fits(SpaceUse::command))
      return Error{ErrorCode::overloaded, "this node's log store is full"};
    return std::nullopt;
  }
  if (metadata.notes().joining) return wait("this node is joining the cluster");
  if (!raft.is_member()) return wait("this node is not a member");
  if (snapshot_set.is_receiving()) return wait("receiving a snapshot");
  if (!catch_up.is_caught_up()) return wait("catching up with the leader");
  if (!identity.is_known_to(raft.leader())) return wait("the leader has not met this node since its start");
  return std::nullopt;
}

}  // namespace keel
