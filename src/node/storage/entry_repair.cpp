#include "node/storage/entry_repair.hpp"

#include <algorithm>
#include <utility>

namespace keel {
namespace {

constexpr int patience_with_leader = 2;  // election timeouts

}  // namespace

bool EntryRepair::add(Index index, const Error& why) {
  if (index == last_replaced_ || (damaged_.size() == max_entries && !damaged_.contains(index))) return false;
  if (empty() || index < first()) begin_next();
  damaged_.try_emplace(index, Damage{why});
  return true;
}

void EntryRepair::begin_next() {
  next_question_ = {};
  leader_since_.reset();
}

bool EntryRepair::has_uncommitted(const Raft& raft) const {
  return std::any_of(damaged_.upper_bound(raft.commit()), damaged_.end(),
                     [](const auto& each) { return !each.second.is_committed; });
}

bool EntryRepair::forget_outside(const Log& log) {
  const auto is_outside = [&](const auto& each) { return each.first < log.first() || each.first > log.last().index; };
  if (std::erase_if(damaged_, is_outside) == 0) return false;
  begin_next();
  return true;
}

bool EntryRepair::is_time_to_ask(const Raft& raft) {
  leader_since_ = raft.leader() == nobody ? std::nullopt : std::optional(leader_since_.value_or(raft.now()));
  if (empty() || is_writing_ || raft.now() < next_question_) return false;
  next_question_ = raft.now() + raft.options().election_timeout / 2;
  return true;
}

bool EntryRepair::is_in_vain(const Raft& raft) const {
  if (empty() || is_writing_ || !leader_since_) return false;
  const bool follows = raft.role() != RoleName::leader;
  return (follows && damaged_.begin()->second.needs_leader) ||
         raft.now() >= *leader_since_ + patience_with_leader * raft.options().election_timeout;
}

std::optional<Instant> EntryRepair::next_deadline() const {
  return empty() || is_writing_ ? std::nullopt : std::optional(next_question_);
}

bool EntryRepair::take_copy(Index index) { return !empty() && index == first() && !std::exchange(is_writing_, true); }

void EntryRepair::replaced(Index index, bool worked) {
  is_writing_ = false;
  const auto damage = damaged_.find(index);
  if (damage == damaged_.end()) return;
  damage->second.needs_leader = true;
  if (!worked) return;
  last_replaced_ = index;
  damaged_.erase(damage);
  begin_next();
}

void EntryRepair::peer_lacks(bool is_leader, bool is_compacted) {
  Damage& damage = damaged_.begin()->second;
  damage.is_committed = damage.is_committed || is_compacted;
  damage.needs_leader = damage.needs_leader || is_leader;
}

void EntryRepair::give_up_first() {
  damaged_.erase(damaged_.begin());
  begin_next();
}

}  // namespace keel
