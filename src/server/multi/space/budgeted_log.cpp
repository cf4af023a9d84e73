#include "server/multi/space/budgeted_log.hpp"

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

const Progress* progress_of(NodeId host, const Raft& leader) {
  const auto& peers = std::get<Leader>(leader.role_state()).peers;
  const auto peer = std::ranges::find(peers, host, &Progress::id);
  return peer == peers.end() ? nullptr : &*peer;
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
  return host != links_.peers().end() && host->second.free_bytes < reserve_ + leader.options().max_entry_bytes;
}

// A follower that lacks committed entries needs its last space for those.
bool PeerSpace::majority_has(const Raft& leader, std::uint64_t free_bytes) const {
  const Cluster& group = leader.cluster();
  const auto has_space = [&](NodeId host, const PeerState& peer) {
    const Progress* const progress = progress_of(host, leader);
    if (progress != nullptr && progress->match < leader.commit() && is_nearly_full(*progress, leader)) return false;
    const auto sent = unreported_.find(host);
    return peer.free_bytes >=
           free_bytes + (sent == unreported_.end() ? 0 : senders() * threads_ * sent->second.since_tick_before);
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
    return host != links_.self() && links_.is_up(host) && links_.peers().at(host).free_bytes >= reserve_ / 4;
  };
  if (!votes(best->id) || !leader.cluster().is_quorum(votes)) return false;
  const auto before = last_blockages_.find(group);
  const bool is_same = before != last_blockages_.end() && before->second.stored_until == best->match;
  const Blockage& blockage = blockages_[group] = is_same ? before->second : Blockage{best->match, now};
  return now >= blockage.since + 3 * leader.options().election_timeout;
}

using shared::SpaceBudget;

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
  release(bytes);
  end_turn();
}

void BudgetedLog::append(std::span<const Entry> entries, Completion<void>&& done) {
  if (direct_ == nullptr) {
    WriteBatch batch;
    batch.entries.assign(entries.begin(), entries.end());
    return write(std::move(batch), std::move(done));
  }
  written_until_ += entries.size();
  direct_->append(entries, std::move(done));
  release(size_of_frames(entries));
  end_turn();
}

LogStats BudgetedLog::stats() const {
  LogStats stats = log_.stats();
  stats.room = stats.room_from_keel = stats.left = stats.free_bytes = free_bytes();
  return stats;
}

void BudgetedLog::close() {
  raft_ = nullptr;
  release(reserved_);
  log_.close();
}

const Leader* BudgetedLog::leader() const {
  return raft_ == nullptr ? nullptr : std::get_if<Leader>(&raft_->role_state());
}

std::uint64_t BudgetedLog::free_bytes_here() const {
  const std::uint64_t free = gauge_.free_bytes();
  if (left_free_ == 0) return free;
  const std::uint64_t for_votes = std::min(free, SpaceBudget::min_free_bytes(segment_bytes_) / 2);
  return std::max(for_votes, free - std::min(free, left_free_));
}

std::uint64_t BudgetedLog::free_bytes() const {
  return peers_.has_full_peer() ? std::min(free_bytes_here(), free_bytes_of_majority()) : free_bytes_here();
}

// If no majority has space, a follower is shown enough bytes for any entry but too few to lead. Otherwise the leader
// would transfer its leadership in vain.
std::uint64_t BudgetedLog::free_bytes_of_majority() const {
  const std::uint64_t reserve = SpaceBudget::min_free_bytes(segment_bytes_);
  const Capacity capacity = raft_ == nullptr ? Capacity::all : peers_.capacity_of(raft_->cluster());
  if (capacity < Capacity::only_deletions) return ~std::uint64_t{0};
  if (leader() == nullptr) return enough_to_follow(reserve, raft_->options().max_entry_bytes);
  return (capacity == Capacity::only_deletions ? reserve : kept_by_deletions(reserve)) - 1;
}

// The cleaner needs the space for a copy of a large command.
std::uint64_t BudgetedLog::cost_of(std::uint64_t bytes) const {
  return SpaceBudget::is_large(bytes, segment_bytes_) ? 2 * bytes : bytes;
}

std::optional<Error> BudgetedLog::check_voters() const {
  if (!needs_other_voters_ || leader() == nullptr || raft_->cluster().incoming().size() > 1) return std::nullopt;
  return Error{ErrorCode::no_leader,
               "the import has not reached a majority of the group's hosts yet, or its min_election_voters"};
}

std::optional<Error> BudgetedLog::check_command(std::uint64_t bytes, Purpose purpose) const {
  if (leader() == nullptr) return std::nullopt;
  if (auto refusal = check_voters()) return refusal;
  const std::uint64_t reserve = SpaceBudget::min_free_bytes(segment_bytes_);
  const bool frees_space = purpose != Purpose::other;
  const std::uint64_t kept = purpose == Purpose::deletion ? reserve / 2 : kept_by(purpose, reserve);
  const std::uint64_t needed = kept + (frees_space ? bytes : cost_of(bytes));
  const std::uint64_t of_other_hosts = frees_space ? 0 : (peers_.senders() - 1) * bytes;
  // Each child keeps a little space for good, also on a host that has less than the majority. So splits stop well before
  // the working space ends, which the free bytes do not show.
  const bool fits_here =
      free_bytes_here() >= needed && (purpose != Purpose::split || gauge_.room_for_snapshots() >= 3 * segment_bytes_);
  if (fits_here && peers_.majority_has(*raft_, needed + of_other_hosts)) return std::nullopt;
  return Error{
      ErrorCode::overloaded,
      "the group's hosts have too little disk space for this command; try again, free disk space, or delete data"};
}

std::optional<Error> BudgetedLog::check_backlog() const {
  if (leader() == nullptr) return std::nullopt;
  if (leader()->uncommitted_bytes >= max_backlog(segment_bytes_))
    return Error{ErrorCode::overloaded, "too many commands of this group are not committed yet; try again"};
  if (pace_.holds_back(*raft_))
    return Error{ErrorCode::overloaded, "this group is slowed down until its new replica has caught up; try again"};
  return std::nullopt;
}

void BudgetedLog::reserve(std::uint64_t bytes) {
  if (raft_ == nullptr) return;
  reserved_ += bytes;
  gauge_.reserve(bytes);
  if (leader() != nullptr) peers_.count_proposed(*leader(), bytes);
}

// Not all that was reserved gets written: a follower may have had the entries already.
void BudgetedLog::end_turn() {
  if (reserved_ > 0 && raft_->log().last().index == written_until_) release(reserved_);
}

void BudgetedLog::release(std::uint64_t bytes) {
  bytes = std::min(bytes, reserved_);
  reserved_ -= bytes;
  if (bytes > 0) gauge_.release(bytes);
}

}  // namespace keel::multi
