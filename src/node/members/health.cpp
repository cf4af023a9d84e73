#include "node/members/health.hpp"

#include <algorithm>
#include <string>
#include <utility>

namespace keel {
namespace {

bool is_getting_vote(const Configuration* configuration, NodeId id) {
  const Member* const member = configuration == nullptr ? nullptr : configuration->find(id);
  if (member == nullptr) return false;
  return member->wanted_role != MemberRole::none ||
         (configuration->joint && member->old_role == MemberRole::learner && member->role > MemberRole::learner);
}

// A rollout stops the next server when this one is ready. Until the promotion is complete, the majority may need that one.
bool awaits_promotion(const Raft& raft) {
  const Configurations& known = raft.configurations();
  return is_getting_vote(known.current().get(), raft.options().id) ||
         (raft.commit() < known.current_index() && is_getting_vote(known.previous(), raft.options().id));
}

}  // namespace

std::string_view describe(Readiness readiness) {
  switch (readiness) {
    case Readiness::ready: return "ready";
    case Readiness::not_running: return "this node has failed or stopped";
    case Readiness::state_differs: return "this node's state differs from the majority's, and must be rebuilt";
    case Readiness::machine_failed: return "this node's state machine has failed";
    case Readiness::skip_needs_majority: return "this node waits until a majority wants to skip the same entry";
    case Readiness::skip_needs_format: return "this node waits to skip an entry, which needs format level 2";
    case Readiness::disk_stalled: return "this node's disk is not responding";
    case Readiness::log_full: return "this node's log store is full";
    case Readiness::machine_hung: return "this node's state machine makes no progress (max_machine_stall)";
    case Readiness::state_lost:
      return "this leader has lost its state: if no member has it, put its files back, or use a backup";
    case Readiness::restoring: return "restoring the state from a snapshot";
    case Readiness::no_leader: return "no leader known";
    case Readiness::waiting_for_disk: return "this node waits for its disk";
    case Readiness::taking_over: return "this node is taking over as leader";
    case Readiness::cut_off: return "this leader does not hear a majority";
    case Readiness::no_gate: return "this leader has no gate for the data of commands";
    case Readiness::joining: return "this node is joining the cluster";
    case Readiness::not_member: return "this node is not a member";
    case Readiness::receiving_snapshot: return "receiving a snapshot";
    case Readiness::catching_up: return "catching up with the leader";
    case Readiness::unknown_to_leader: return "the leader has not met this node since its start";
    case Readiness::results_changed: return "this node's release changes past results (docs/guide/releases.md)";
    case Readiness::comparing_state:
      return "comparing this node's state with what callers were given, or waiting for its release to take over";
  }
  return "unknown";
}

// A leader counts as full only when it must refuse commands, but other nodes count as full earlier, so that a new
// leader can serve for a while. Otherwise leadership would alternate between nodes whose disks fill alike.
//
// Likewise a leader whose machine hangs ranks as loading, and other nodes do so earlier and for longer. A command that
// is slow everywhere then moves no leadership, although the members begin and end it at different times.
Fitness Health::fitness() {
  const bool leads = raft.role() == RoleName::leader;
  // A leader that refuses callers stays until LeaderChoice finds a better state, or such nodes would lead in turns.
  if (state.is_broken() || raft.is_stalled() || (state.refuses_callers() && !leads)) return Fitness::broken;
  if (progress.is_hung()) return leads ? Fitness::loading : Fitness::broken;
  if (!leads && progress.is_nearly_hung()) return Fitness::loading;
  // A node that serves while it reloads counts towards the failures tolerated, or a rollout would wait for it forever.
  if (state.fetch() == StateFetch::state && state.may_serve()) return Fitness::damaged;
  if (!restorer.has_state() || !clock.known() ||
      applier.position() < std::min(node.last_index_at_start(), raft.commit()) || gate.lacks_data(applier.position()))
    return Fitness::loading;
  if (is_unproven_replica() || (!leads && !state.may_serve())) return Fitness::loading;  // LeaderChoice judges a leader
  space.check_free_bytes();
  const bool has_space = raft.role() == RoleName::leader ? !space.is_full() : space.has_space_to_lead();
  if (!has_space || (leads ? space.is_unsaved_too_long() : space.is_unsaved_nearly_too_long())) return Fitness::full;
  const bool lacks_snapshot = snapshot_set.is_supported() && !snapshot_set.is_on_demand() &&
                              raft.log().base().index > Index(1) && !snapshot_set.has_readable();
  const bool lacks_gate = gate.gated_voter() != nobody && raft.cluster().can_lead(options.raft.id);
  // For a peer that lags or joins.
  const bool is_poor_source = repair.unreadable_from() || state.is_suspect() || state.is_damaged();
  return is_poor_source || lacks_snapshot || lacks_gate ? Fitness::damaged : Fitness::fit;
}

// A new replica on a host, until its machine has applied all that came before it joined. The move that brings it waits
// for that. While the replica is joining, its configuration may be about an earlier replica on the same host.
bool Health::is_unproven_replica() const {
  if (node.policy().trusts_new_learners || space.drops_entries()) return false;
  if (metadata.notes().joining) return true;
  if (raft.cluster().is_voter(options.raft.id)) return false;
  return !raft.is_member() || applier.position() < raft.configurations().changed_at();
}

// Why this node applies nothing for now, although it learns of commits. Callers would wait for its state machine in
// vain, while another node can serve them.
Readiness Health::readiness_to_apply() const {
  if (state.differs()) return Readiness::state_differs;
  if (state.is_broken()) return Readiness::machine_failed;
  if (state.refuses_callers()) return Readiness::results_changed;
  if (versions.held_at() != Index())
    return has_level_two(raft) ? Readiness::skip_needs_majority : Readiness::skip_needs_format;
  if (raft.is_stalled()) return Readiness::disk_stalled;
  if (space.drops_entries() && raft.role() != RoleName::leader) return Readiness::log_full;
  return progress.is_hung() ? Readiness::machine_hung : Readiness::ready;
}

std::optional<Error> Health::why_hung() const {
  if (!progress.is_hung()) return std::nullopt;
  return Error{ErrorCode::no_leader,
               std::string(describe(Readiness::machine_hung)) + "; try again, or use another node"};
}

std::optional<Error> Health::why_not_ready() {
  const Readiness why = readiness();
  if (why == Readiness::ready) return std::nullopt;
  Error error{why == Readiness::log_full ? ErrorCode::overloaded : ErrorCode::no_leader, std::string(describe(why))};
  if (why == Readiness::results_changed) error.message = state.why_refused().message;
  return why == Readiness::no_leader ? node.with_cause(std::move(error)) : std::move(error);
}

Readiness Health::readiness() {
  if (!node.runs()) return Readiness::not_running;
  if (const Readiness why = readiness_to_apply(); why != Readiness::ready) return why;
  if (state.is_lost() && raft.leader() == options.raft.id) return Readiness::state_lost;
  const bool reloads = state.fetch() == StateFetch::state;
  if (!restorer.has_state() && !reloads) return Readiness::restoring;
  if (raft.leader() == nobody) return Readiness::no_leader;
  if (raft.is_start_pending()) return Readiness::restoring;
  if (outbox.is_paused()) return Readiness::waiting_for_disk;
  if (const auto* leader = std::get_if<Leader>(&raft.role_state())) {
    if (!leader->ready || !clock.known() || founding.is_in_progress() || versions.awaits_founders())
      return Readiness::taking_over;
    if (leader->is_cut_off) return Readiness::cut_off;
    if (gate.gated_voter() != nobody) return Readiness::no_gate;
    if ((space.is_full() && !space.fits(SpaceUse::command)) || space.is_unsaved_too_long()) return Readiness::log_full;
    if (!state.trust().is_trusted()) return Readiness::comparing_state;
    return state.awaits_era() ? Readiness::taking_over : Readiness::ready;
  }
  if (metadata.notes().joining) return Readiness::joining;
  if (!raft.is_member()) return Readiness::not_member;
  if (options.internal.asks_to_join && awaits_promotion(raft)) return Readiness::joining;
  if (reloads && state.may_serve()) return Readiness::ready;
  if (snapshot_set.is_receiving() && state.fetch() == StateFetch::none) return Readiness::receiving_snapshot;
  if (!catch_up.is_caught_up()) return Readiness::catching_up;
  if (!identity.is_known_to(raft.leader())) return Readiness::unknown_to_leader;
  return state.may_serve() && !state.release().awaits_operator ? Readiness::ready : Readiness::comparing_state;
}

}  // namespace keel
