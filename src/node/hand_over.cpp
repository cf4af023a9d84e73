// Hand-over: a leader that cannot serve transfers leadership to a node that can.
//
// Each node reports with its heartbeat replies how well it could lead (Fitness). A leader that is less than fit hands
// over to a peer that is fitter than itself and has all committed entries (thesis 3.10). So leadership only moves to
// fitter nodes, and settles: if all disks are full or all state machines have failed, it stays where it is.
#include <algorithm>
#include <limits>

#include "node/impl.hpp"

namespace keel {

// A leader counts as full only when it must refuse commands, but other nodes count as full earlier, so that a new
// leader can serve for a while. Otherwise leadership would alternate between nodes whose disks fill alike.
Fitness Node::Impl::fitness() {
  if (machine_broken || raft.is_stalled()) return Fitness::broken;
  if (!snapshots.has_state() || !clock.known() || applier.position() < std::min(last_index_at_start, raft.commit()) ||
      lacks_data(applier.position()))
    return Fitness::loading;
  check_free_bytes();
  const bool has_space = raft.role() == RoleName::leader ? !disk_full : has_space_to_lead();
  if (!has_space) return Fitness::full;
  const bool lacks_snapshot = has_snapshots() && raft.log().base().index > Index(1) && !snapshots.has_readable();
  const bool lacks_gate = gated_voter() != nobody && raft.cluster().can_lead(options.raft.id);
  return unreadable_from || lacks_snapshot || lacks_gate ? Fitness::damaged : Fitness::fit;
}

// Why this node applies nothing for now, although it learns of commits; null if it does apply. Callers would wait for
// its state machine in vain, while another node can serve them.
const char* Node::Impl::why_not_applying() const {
  if (differs()) return "this node's state differs from the majority's, and must be rebuilt";
  if (machine_broken) return "this node's state machine has failed";
  if (held_at != Index())
    return "this node waits until a majority wants to skip the same entry, which needs format level 2";
  if (raft.is_stalled()) return "this node's disk is not responding";
  if (free_bytes_wanted != 0 && raft.role() != RoleName::leader) return "this node's log store is full";
  return nullptr;
}

std::uint64_t Node::Impl::free_bytes_to_lead() const {
  const std::uint64_t spare = std::max<std::uint64_t>(options.min_free_bytes, options.raft.max_entry_bytes);
  return options.min_free_bytes + std::min(spare, std::numeric_limits<std::uint64_t>::max() - options.min_free_bytes);
}

// A log whose own limit is too low for that margin has space while it is less than half full.
bool Node::Impl::has_space_to_lead() {
  const std::uint64_t free = free_bytes_for_commands();
  if (free >= free_bytes_to_lead()) return true;
  const LogStats log = pilot.log.stats();
  const bool is_small = !log.disk_limits && log.bytes + log.left < free_bytes_to_lead();
  return is_small && free > options.min_free_bytes && log.bytes < log.left;
}

// Reports a full disk before the first command is refused, and reports when there is space again.
void Node::Impl::check_free_bytes() {
  if (disk_full) {
    if (has_space_to_lead()) set_disk_full(false);
  } else if (raft.role() == RoleName::leader && free_bytes_for_commands() < options.min_free_bytes) {
    set_disk_full(true);
  }
}

void Node::Impl::set_disk_full(bool now_full) {
  if (disk_full == now_full) return;
  disk_full = now_full;
  events.record(StorageFull{disk_full, free_bytes()});
}

// Retried only after a while, because nothing can be appended during a transfer.
void Node::Impl::hand_over_if_unfit() {
  if (raft.role() != RoleName::leader || executor.now() < next_hand_over) return;
  const Fitness own = fitness();
  if (own != Fitness::loading) loading_since.reset();
  if (own == Fitness::fit) return;
  if (own == Fitness::loading) {  // a short replay takes less time than an election
    if (!loading_since) loading_since = executor.now();
    if (executor.now() < *loading_since + raft.options().election_timeout) return;
    if (blocks_the_others()) return raft.step_down();
  }
  const RaftStatus status = raft.status();
  if (status.transferring_to != nobody) return;
  if (own == Fitness::broken && peer_fitness.empty() && !std::exchange(asked_for_fitness, true)) {
    raft.expire(Timer::heartbeat);  // the replies contain it; in other cases the next regular heartbeat is early enough
  }
  const NodeId best = fitter_peer(own, status);
  if (best == nobody) return;
  next_hand_over = executor.now() + 2 * raft.options().election_timeout;
  (void)raft.transfer_leadership(best);  // fails only if the peer cannot lead, which fitter_peer has checked
}

NodeId Node::Impl::fitter_peer(Fitness own, const RaftStatus& status) const {
  NodeId best = nobody;
  Fitness most = own;
  Index match;
  for (const PeerStatus& peer : status.peers) {
    const auto report = peer_fitness.find(peer.id);
    if (report == peer_fitness.end() || !raft.cluster().can_lead(peer.id)) continue;
    const bool is_alive = peer.last_heard && raft.now() < *peer.last_heard + raft.options().election_timeout;
    if (!is_alive || peer.match < raft.commit()) continue;
    if (report->second > most || (best != nobody && report->second == most && peer.match > match)) {
      best = peer.id;
      most = report->second;
      match = peer.match;
    }
  }
  return best;
}

// Records the clock and the fitness that a peer reports with its replies.
void Node::Impl::record_peer_report(const Message& message) {
  if (!raft.cluster().is_member(message.from)) return;
  if (const auto* vote = std::get_if<VoteReply>(&message.body)) {
    clock.set_member_clock(message.from, vote->clock);
  } else if (const auto* answer = std::get_if<HeartbeatReply>(&message.body)) {
    clock.set_member_clock(message.from, answer->clock);
    peer_fitness[message.from] = answer->fitness;
  }
}

// Adds this node's clock and fitness to its replies.
void Node::Impl::add_own_report(Message& message) {
  if (auto* vote = std::get_if<VoteReply>(&message.body)) {
    vote->clock = executor.wall_now();
  } else if (auto* answer = std::get_if<HeartbeatReply>(&message.body)) {
    answer->clock = executor.wall_now();
    answer->fitness = fitness();
  }
}

// Runs once per election timeout. The first time, all reachable nodes have reported their clocks to this leader.
void Node::Impl::compare_clocks() {
  if (raft.role() != RoleName::leader || executor.now() < next_clock_comparison) return;
  next_clock_comparison = executor.now() + raft.options().election_timeout;
  for (const ClockDiffers& change : clock.take_changes(raft.cluster()))
    events.record(change);
}

// The disk has failed, so this node will not serve again. Nothing may be sent that could depend on the failed write. A
// request to take over (TimeoutNow) does not depend on any write.
void Node::Impl::hand_over_at_once() {
  if (raft.role() != RoleName::leader) return;
  raft.step_down();
  Output last;  // not `output`, which may be in use further up the stack
  raft.take_output(last);
  for (RaftEvent& event : last.events)
    events.record(std::move(event));
  for (Message& message : last.send) {
    const NodeId to = message.to;
    if (std::holds_alternative<TimeoutNow>(message.body)) outbox.send(to_peer(to, std::move(message)), nullptr);
  }
  outbox.flush_transport();
}

}  // namespace keel
