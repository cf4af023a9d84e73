#include "server/multi/budgeted_log.hpp"

#include <algorithm>

namespace keel::multi {

using shared::SpaceBudget;

void BudgetedLog::serve(const Raft& raft) {
  raft_ = &raft;
  written_until_ = raft.log().last().index;
}

void BudgetedLog::write(WriteBatch batch, Completion<void> done) {
  std::uint64_t bytes = 0;
  for (const Entry& entry : batch.entries)
    bytes += entry.payload.frame().size();
  if (batch.reset_to) written_until_ = batch.reset_to->position.index;
  if (batch.truncate_from) written_until_ = std::min(written_until_, batch.truncate_from->previous());
  written_until_ += batch.entries.size();
  log_.write(std::move(batch), std::move(done));
  release(bytes);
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

std::uint64_t BudgetedLog::free_bytes() const { return std::min(gauge_.free_bytes(), free_bytes_of_majority()); }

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
  return Error{ErrorCode::no_leader, "the import has not reached a majority of the group's hosts yet"};
}

std::optional<Error> BudgetedLog::check_command(std::uint64_t bytes, bool frees_space) const {
  if (leader() == nullptr) return std::nullopt;
  if (auto refusal = check_voters()) return refusal;
  if (leader()->uncommitted_bytes >= max_backlog(segment_bytes_))
    return Error{ErrorCode::overloaded, "too many commands of this group are not committed yet; try again"};
  const std::uint64_t reserve = SpaceBudget::min_free_bytes(segment_bytes_);
  const std::uint64_t needed = frees_space ? (reserve / 2) + bytes : reserve + cost_of(bytes);
  const std::uint64_t of_other_hosts = frees_space ? 0 : (peers_.senders() - 1) * bytes;
  if (gauge_.free_bytes() >= needed && peers_.majority_has(*raft_, needed + of_other_hosts)) return std::nullopt;
  return Error{
      ErrorCode::overloaded,
      "the group's hosts have too little disk space for this command; try again, free disk space, or delete data"};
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
