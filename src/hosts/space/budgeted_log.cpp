#include "hosts/space/budgeted_log.hpp"

#include <algorithm>
#include <utility>

namespace keel::multi {
namespace {

// This host counts in any case: its own space is checked by the node.
bool has_majority_with(const Cluster& group, const LoopLinks& links, const auto& has_space) {
  return group.is_quorum([&](NodeId host) {
    const auto peer = links.peers().find(host);
    return host == links.self() || (peer != links.peers().end() && peer->second.is_up && has_space(host, peer->second));
  });
}

std::uint64_t size_of_frames(std::span<const Entry> entries) {
  std::uint64_t bytes = 0;
  for (const Entry& entry : entries)
    bytes += entry.payload.frame().size();
  return bytes;
}

}  // namespace

Capacity PeerSpace::capacity_of(const Cluster& group) const {
  if (!links_.has_full_peer()) return Capacity::all;
  for (const Capacity least : {Capacity::only_commands, Capacity::only_deletions, Capacity::none}) {
    if (has_majority_with(group, links_, [least](NodeId, const PeerState& peer) { return peer.capacity <= least; }))
      return least;
  }
  return Capacity::all;
}

bool PeerSpace::is_nearly_full(const Progress& peer, const Raft& leader) const {
  if (peer.is_fit) return false;
  const auto host = links_.peers().find(peer.id);
  return host != links_.peers().end() &&
         !ledger_.fits_on_peer(host->second.free_bytes, SpaceUse::command, 2 * leader.options().max_entry_bytes);
}

// A follower that lacks committed entries needs its last space for those.
bool PeerSpace::majority_stores(const Raft& leader, SpaceUse use, std::uint64_t bytes) const {
  // Each other host may be sending a command like this one at the same moment.
  const std::uint64_t senders = std::max<std::uint64_t>(links_.peers().size(), 2);
  const std::uint64_t of_others = use == SpaceUse::command ? (senders - 1) * bytes : 0;
  const std::uint64_t cost = cost_on_host(bytes, ledger_.segment_bytes()) + (2 * of_others);
  if (use == SpaceUse::deletion) use = SpaceUse::replicated_deletion;
  const Cluster& group = leader.cluster();
  const auto has_space = [&](NodeId host, const PeerState& peer) {
    const Progress* const progress = progress_of(host, leader);
    if (progress != nullptr && progress->match < leader.commit() && is_nearly_full(*progress, leader)) return false;
    const auto sent = unreported_.find(host);
    const std::uint64_t unreported =
        sent == unreported_.end() ? 0 : senders * threads_ * sent->second.since_tick_before;
    return ledger_.fits_on_peer(peer.free_bytes, use, cost + (2 * unreported));
  };
  return has_majority_with(group, links_, has_space) ||
         !group.is_quorum([this](NodeId host) { return links_.is_up(host); });
}

void PeerSpace::count_proposed(const Leader& leader, std::uint64_t bytes) {
  for (const Progress& peer : leader.peers) {
    Unreported& sent = unreported_[peer.id];
    sent.since_last_tick += bytes;
    sent.since_tick_before += bytes;
  }
}

void PeerSpace::begin_tick() {
  last_blockages_ = std::exchange(blockages_, {});
  std::erase_if(unreported_, [](const auto& each) { return each.second.since_last_tick == 0; });
  for (auto& [host, sent] : unreported_)
    sent.since_tick_before = std::exchange(sent.since_last_tick, 0);
}

// An unfit peer may be dropping the uncommitted entries, so they do not count against its space. Otherwise they would
// block the deletions of other groups.
void PeerSpace::count_backlog(const Raft& raft) {
  const auto* leader = std::get_if<Leader>(&raft.role_state());
  if (leader == nullptr) return;
  for (const Progress& peer : leader->peers) {
    if (peer.is_fit && peer.match < raft.log().last().index)
      unreported_[peer.id].since_last_tick += leader->uncommitted_bytes;
  }
}

// The successor must win without this leader's vote, and a host without any space does not vote.
bool PeerSpace::is_blocked(GroupId group, const Raft& leader, Instant now) {
  if (leader.commit() == leader.log().last().index) return false;
  const Progress* const best = progress_of(leader.best_successor(), leader);
  if (best == nullptr || best->match == leader.log().last().index || !is_nearly_full(*best, leader)) return false;
  const auto votes = [this](NodeId host) {
    return host != links_.self() && links_.is_up(host) &&
           ledger_.fits_on_peer(links_.peers().at(host).free_bytes, SpaceUse::vote);
  };
  if (!votes(best->id) || !leader.cluster().is_quorum(votes)) return false;
  const auto before = last_blockages_.find(group);
  const bool is_same = before != last_blockages_.end() && before->second.stored_until == best->match;
  const Blockage& blockage = blockages_[group] = is_same ? before->second : Blockage{best->match, now};
  return now >= blockage.since + 3 * leader.options().election_timeout;
}

void BudgetedLog::serve(const Raft& raft) {
  raft_ = &raft;
  written_until_ = raft.log().last().index;
}

void BudgetedLog::write(WriteBatch batch, Completion<void> done) {
  const std::uint64_t bytes = size_of_frames(batch.entries);
  if (batch.reset_to) written_until_ = batch.reset_to->position.index;
  if (batch.truncate_from) written_until_ = std::min(written_until_, batch.truncate_from->previous());
  written_until_ += batch.entries.size();
  log_.write(std::move(batch), std::move(done));
  reserved_.release(bytes);
  end_turn();
}

void BudgetedLog::append(std::span<const Entry> entries, Completion<void>&& done) {
  written_until_ += entries.size();
  direct_ != nullptr ? direct_->append(entries, std::move(done)) : bridged_->append(entries, std::move(done));
  reserved_.release(size_of_frames(entries));
  end_turn();
}

void BudgetedLog::close() {
  raft_ = nullptr;
  reserved_.set(0);
  log_.close();
}

const Leader* BudgetedLog::leader() const {
  return raft_ == nullptr ? nullptr : std::get_if<Leader>(&raft_->role_state());
}

Shortage BudgetedLog::shortage(SpaceUse use, std::uint64_t bytes) const {
  const std::uint64_t cost = cost_on_host(bytes, ledger_.segment_bytes());
  // A follower that offers to lead must not drop entries, however large they are.
  if (!ledger_.fits(use, cost) && (leader() != nullptr || !ledger_.fits(SpaceUse::leadership)))
    return Shortage::this_host;
  // The deletions of a machine that lags free nothing yet.
  if (is_machine_behind_ &&
      !ledger_.fits(std::min(use, SpaceUse::replicated_command), cost + ledger_.kept_for_machines()))
    return Shortage::machine_behind;
  return peers_.has_full_peer() && is_barred_by_majority(use) ? Shortage::majority : Shortage::none;
}

// If no majority has space, a follower takes any entry but does not offer to lead. Otherwise the leader would transfer
// its leadership in vain.
bool BudgetedLog::is_barred_by_majority(SpaceUse use) const {
  if (raft_ == nullptr || (leader() == nullptr && use != SpaceUse::leadership)) return false;
  if (use == SpaceUse::replicated_command || use == SpaceUse::replicated_deletion) return false;
  return peers_.capacity_of(raft_->cluster()) >= (use <= SpaceUse::command ? Capacity::only_deletions : Capacity::none);
}

// A state in memory answers high pressure with early snapshots. If it also dropped those that peers are reading, a busy
// group could never be moved off this host.
Pressure BudgetedLog::pressure() const {
  const Pressure of_host = ledger_.pressure();
  return of_host == Pressure::high && !has_state_on_disk_ ? Pressure::low : of_host;
}

std::optional<Error> BudgetedLog::check_voters() const {
  if (!needs_other_voters_ || leader() == nullptr || raft_->cluster().incoming().size() > 1) return std::nullopt;
  return Error{ErrorCode::no_leader,
               "the import has not reached a majority of the group's hosts yet, or its min_election_voters"};
}

std::optional<Error> BudgetedLog::check_backlog(EntryKind kind) const {
  if (auto refusal = check_voters()) return refusal;
  // A split is the way out for a group with too much load.
  if (leader() == nullptr || kind == EntryKind::split) return std::nullopt;
  if (leader()->uncommitted_bytes >= max_backlog(ledger_.segment_bytes()))
    return Error{ErrorCode::overloaded, "too many commands of this group are not committed yet; try again"};
  if (pace_.holds_back(*raft_))
    return Error{ErrorCode::overloaded, "this group is slowed down until its new replica has caught up; try again"};
  return std::nullopt;
}

void BudgetedLog::reserve(std::uint64_t bytes) {
  if (raft_ == nullptr) return;
  reserved_.set(reserved_.bytes() + bytes);
  if (leader() != nullptr) peers_.count_proposed(*leader(), bytes);
}

// Not all that was reserved gets written: a follower may have had the entries already.
void BudgetedLog::end_turn() {
  if (reserved_.bytes() > 0 && raft_->log().last().index == written_until_) reserved_.set(0);
}

}  // namespace keel::multi
