#include "sim/random/losses.hpp"

#include <algorithm>
#include <memory>

#include "sim/random/storm.hpp"

namespace keel::sim {
namespace {

using namespace std::chrono_literals;

constexpr Duration until_noticed = 2s;           // the time until an operator notices a fault
constexpr int lone_starts = 4;                   // how often an older copy starts in isolation
constexpr Duration between_lone_starts = 300ms;  // all lone starts must fit into `until_noticed`
constexpr Duration between_looks_at_logs = 50ms;
// A polling interval short enough to act before lost entries are resent.
constexpr Duration loss_poll_interval = 500us;
constexpr Duration between_restarts = 400ms;
constexpr Duration longest_wait_for_a_leader = 5s;

}  // namespace

Result<Notes> Losses::notes_of(NodeId node) const { return decode_notes(world_.checks().durable(node).notes); }

bool Losses::may_lose(NodeId node) const {
  const bool in_order = readmitting_ == nobody && !reverted_;  // one node at a time
  return in_order && storm_.can_spare(node) && world_.is_up(node) && !storm_.has_failed(node) &&
         !world_.disk(node).files().empty();
}

std::optional<Notes::Peer> Losses::as_known_by(NodeId other, NodeId node) const {
  const auto notes = notes_of(other);
  if (!notes || !notes->peers.contains(node)) return std::nullopt;
  return notes->peers.at(node);
}

bool Losses::all_have_met(NodeId node, std::uint32_t start) const {
  const auto own = notes_of(node);
  return own && std::ranges::all_of(world_.all(), [&](NodeId other) {
           if (other == node || lost_.contains(other)) return true;
           const auto met = as_known_by(other, node);
           return met && met->incarnation == own->incarnation && met->run.count >= start;
         });
}

SimMedia Losses::copy_of(NodeId node) const {
  return world_.disk(node).copy(static_cast<std::uint64_t>(world_.now().time_since_epoch().count()));
}

// The node is on a new machine: its old connections are gone, and so are messages in transit.
void Losses::lose(NodeId node, SimMedia left, std::string_view what) {
  world_.crash(node);
  while (world_.network().drop_one(Messages::any().involving(node))) {
  }
  world_.replace_disk(node, std::move(left));
  lost_.insert(node);
  storm_.count(what, node);
  storm_.revive(node);
  storm_.later(until_noticed, [this, node] { wait_for_the_others(node); });
}

bool Losses::may_start(NodeId node) const { return !stopped_.contains(node); }

void Losses::lose_directory(const PlannedFault&, NodeId node) {
  if (may_lose(node) && all_have_met(node, 1)) lose(node, emptied(copy_of(node)), "directories lost");
}

void Losses::old_copy(const PlannedFault& fault, NodeId node) {
  if (!may_lose(node)) return;
  world_.crash(node);
  const auto copy = std::make_shared<SimMedia>(copy_of(node));
  storm_.revive(node);
  const auto notes = notes_of(node);  // as in the copy, which does not include the current start
  if (!world_.is_up(node) || !notes) return;
  storm_.later(fault.lasts, [this, node, copy, next = notes->starts + 1] {
    if (!may_lose(node) || !all_have_met(node, next)) return;
    world_.network().isolate(node);
    lose(node, std::move(*copy), "older copies put back");
    start_alone(node, lone_starts);
  });
}

// The node's isolation may end early, because the end of any other partition heals all links.
void Losses::start_alone(NodeId node, int times) {
  storm_.later(between_lone_starts, [this, node, times] {
    if (times == 0) return world_.network().heal();
    storm_.reboot(node);
    start_alone(node, times - 1);
  });
}

// Synced writes.

void Losses::lose_writes(const PlannedFault& fault, NodeId node) {
  if (!may_lose(node)) return;
  const auto disk = std::make_shared<SimMedia>(copy_of(node));
  storm_.later(fault.lasts, [this, node, disk, earlier = world_.checks().durable(node), leader_dies = fault.power_cut] {
    if (may_lose(node)) revert(node, earlier, std::move(*disk), leader_dies);
  });
}

// Only entries may be lost: a node that forgets its vote or the peers it has met must not restart. The leader must have
// the lost entries, and must know that the node had them.
void Losses::revert(NodeId node, const SafetyChecks::Durable& earlier, SimMedia disk, bool leader_dies) {
  const SafetyChecks::Durable& now = world_.checks().durable(node);
  if (now.hard_state != earlier.hard_state || now.notes != earlier.notes || now.last() <= earlier.last()) return;
  const NodeId leader = world_.leader();
  if (leader == nobody || leader == node || !leader_has_all_of(leader, node)) return;

  world_.crash(node);
  world_.revert_disk(node, std::move(disk));
  const Messages others = Messages::any().involving(node) && !Messages::any().involving(leader);
  while (world_.network().drop_one(others)) {
  }
  reverted_ =
      Reverted{node, leader, leader_dies, world_.network().drop(others), world_.now() + longest_wait_for_a_leader};
  lost_.insert(node);
  storm_.count("synced writes lost", node);
  storm_.revive(node);
  watch_reverted();
}

bool Losses::leader_has_all_of(NodeId leader, NodeId node) const {
  const SafetyChecks::Durable& durable = world_.checks().durable(node);
  const RaftStatus status = world_.raft(leader).status();
  const auto peer = std::ranges::find(status.peers, node, &PeerStatus::id);
  return status.term == durable.hard_state.term && std::min(status.stable, status.commit) >= durable.last() &&
         peer != status.peers.end() && peer->match == durable.last();
}

// A node that lost entries also waits for an entry of the term in which it noticed: acknowledgements of more may have
// been on their way.
bool Losses::votes_again(NodeId node) const {
  const auto notes = notes_of(node);
  return world_.is_up(node) && notes && world_.raft(node).log().last() >= notes->acknowledged;
}

// Once the node has durably recorded its loss, it may communicate with all nodes again. If the leader stops before it
// has told the node, the node must not restart with this disk.
void Losses::watch_reverted() {
  const NodeId node = reverted_->node;
  const LostEntries missing = world_.checks().lost_entries(node);
  if (reverted_->wall && missing != LostEntries::unnoticed) end_isolation();
  if (missing == LostEntries::none && votes_again(node)) {
    lost_.erase(node);
    reverted_.reset();
    return;
  }
  if (reverted_->wall && world_.now() >= reverted_->until) {
    world_.crash(node);
    stopped_.insert(node);
    world_.network().remove(*reverted_->wall);
    reverted_.reset();
    return wait_for_the_others(node);
  }
  storm_.later(reverted_->wall ? loss_poll_interval : between_looks_at_logs, [this] { watch_reverted(); });
}

// Without the leader, the others may need the node's vote for an election while it still lacks entries. It must not
// vote without them, not even after a restart.
void Losses::end_isolation() {
  world_.network().remove(*std::exchange(reverted_->wall, std::nullopt));
  const NodeId leader = reverted_->leader;
  if (!reverted_->leader_dies || !world_.is_up(leader)) return;
  world_.crash(leader);
  storm_.later(until_noticed, [this, leader] { storm_.revive(leader); });
  storm_.reboot(reverted_->node);
}

// Follows docs/guide/troubleshooting.md, "A node that lost its directory": when all others have everything, each of
// them restarts with `forget`; then the node starts with an empty directory.

void Losses::wait_for_the_others(NodeId node) {
  const bool is_alone = readmitting_ == nobody && lost_.size() == 1 && storm_.rotten_.empty() && storm_.cut_.empty();
  if (!is_alone || !others_are_caught_up(node)) {
    return storm_.later(between_looks_at_logs, [this, node] { wait_for_the_others(node); });
  }
  readmitting_ = node;
  world_.crash(node);
  stopped_.insert(node);
  readmit();
}

bool Losses::others_are_caught_up(NodeId node) const {
  const NodeId leader = world_.leader();
  if (leader == nobody || leader == node) return false;
  const LogPosition last = world_.raft(leader).log().last();
  return std::ranges::all_of(world_.all(), [&](NodeId other) {
    if (other == node) return true;
    if (!world_.is_up(other) || storm_.has_failed(other)) return false;
    const Raft& raft = world_.raft(other);
    return raft.term() == world_.raft(leader).term() && raft.log().last() == last && raft.log().stable() == last.index;
  });
}

void Losses::readmit() {
  const NodeId node = readmitting_;
  if (const NodeId peer = who_remembers(node); peer != nobody) {
    restart_to_forget(peer, node);
  } else if (stopped_.erase(node) > 0) {
    world_.replace_disk(node, emptied(copy_of(node)));
    world_.checks().readmit(node);
    // The node receives the whole log at once, and creates a file per segment.
    storm_.expect(node, Trouble::storage_stalls);
    storm_.revive(node);
  } else if (storm_.has_failed(node)) {  // the node was refused by late messages from peers that still remembered it
    storm_.reboot(node);
  } else if (all_have_met(node, 1) && notes_of(node)->peers.size() + 1 == world_.size() && nobody_forgets() &&
             is_named_everywhere(node)) {
    for (const NodeId each : world_.all())
      world_.options(each).forget.clear();
    readmitting_ = nobody;
    lost_.erase(node);
    storm_.over(node, Trouble::storage_stalls);
    return storm_.count("nodes readmitted", node);
  }
  storm_.later(between_restarts, [this] { readmit(); });
}

// A peer that remembers `node` with a directory other than its current one, or `nobody`.
NodeId Losses::who_remembers(NodeId node) const {
  const auto own = notes_of(node);
  for (const NodeId other : world_.all()) {
    const auto met = other == node ? std::nullopt : as_known_by(other, node);
    if (met && (stopped_.contains(node) || !own || met->incarnation != own->incarnation)) return other;
  }
  return nobody;
}

// A node that was started with `forget` accepts any directory until it has met the peer again, even if it had already
// met the peer before this start.
bool Losses::nobody_forgets() const {
  return std::ranges::all_of(world_.running(),
                             [&](NodeId each) { return world_.node(each).status().peers_met + 1 == world_.size(); });
}

// Where the log names directories, the new one must be committed before the others stop forgetting.
bool Losses::is_named_everywhere(NodeId node) const {
  return std::ranges::all_of(world_.all(), [&](NodeId each) {
    if (!world_.is_up(each)) return false;
    const Configurations& known = world_.raft(each).configurations();
    const Incarnation named = known.current()->find(node)->directory;
    return named == Incarnation() ||
           (named == notes_of(node)->incarnation && world_.raft(each).commit() >= known.current_index());
  });
}

// If the peer is down, the fault that stopped it will restart it.
void Losses::restart_to_forget(NodeId peer, NodeId node) {
  world_.options(peer).forget = {node};
  if (!world_.is_up(peer)) return;
  world_.resume(peer);
  world_.stop(peer);
  storm_.revive(peer);
}

void Losses::end() {
  if (reverted_ && reverted_->wall) world_.network().remove(*reverted_->wall);
  if (reverted_ && !reverted_->wall)
    lost_.erase(reverted_->node);  // the node knows of its loss, and will receive the entries again
  reverted_.reset();
  for (const NodeId each : world_.all())
    world_.options(each).forget.clear();
}

}  // namespace keel::sim
