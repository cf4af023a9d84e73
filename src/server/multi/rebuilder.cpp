#include "server/multi/rebuilder.hpp"

#include <algorithm>
#include <utility>

namespace keel::multi {
namespace {

constexpr int timeouts_for_an_offer = 10;

bool is_unfit_replica(HostedGroup& group) {
  return group.raft() == nullptr || group.shared_node()->machine_fault() != MachineFault::none;
}

}  // namespace

void Rebuilder::look(HostedGroup& group) {
  if (is_unfit_replica(group)) records_.try_emplace(group.id(), Record{executor_.now()});
}

void Rebuilder::tick(const std::function<bool(GroupId)>& is_paused) {
  const Instant now = executor_.now();
  for (auto& [id, record] : records_) {
    HostedGroup* const group = find_in(groups_, id);
    if (group == nullptr || group->is_waiting()) continue;  // it is being restarted
    const bool is_unfit = is_unfit_replica(*group) && !is_paused(id);
    if (is_unfit != record.is_unfit) record = {now, is_unfit, record.attempts};
    if (is_unfit) restart_if_due(*group, record);
  }
  std::erase_if(records_, [now](const auto& each) {
    return !each.second.is_unfit && (each.second.attempts == 0 || now >= each.second.since + time_to_forget);
  });
}

void Rebuilder::restart_if_due(HostedGroup& group, Record& record) {
  const std::optional<Duration> wait = wait_of(group, record);
  if (!wait || record.attempts == most_attempts) return;
  const Instant now = executor_.now();
  if (now < record.since + *wait || !has_source(group, record)) return;
  record = {now, true, record.attempts + 1};
  restart_(group);
}

// Empty if only a move can replace this replica. A state that differs is evidence, a failed node may have broken a rule
// of Raft, and a hung machine may still write to its files. A range finds its keys only at its first start.
std::optional<Duration> Rebuilder::wait_of(HostedGroup& group, const Record& record) const {
  const Duration usual = (timeouts_before_first << (2 * record.attempts)) * options_.election_timeout;
  if (group.node() == nullptr) return !group.is_range() || record.attempts > 0 ? std::optional(usual) : std::nullopt;
  if (group.raft() == nullptr) return std::nullopt;
  const MachineFault fault = group.shared_node()->machine_fault();
  if (fault == MachineFault::failed) return usual;
  if (fault != MachineFault::hung || group.is_range() || !group.may_be_copied()) return std::nullopt;
  return usual + std::min(stalls_before_each * options_.max_machine_stall,
                          options_.placement ? options_.placement->dead_after : Duration::max());
}

// Whether a new machine has something to start from, which another replica has shown to work. Without snapshots that is
// the log, if the leader still commits entries. A machine that has hung would probably hang there again.
bool Rebuilder::has_source(HostedGroup& group, Record& record) const {
  const Raft* const raft = group.raft();
  if (raft == nullptr) return true;
  if (raft->leader() == nobody || group.leads()) return false;
  const Instant now = executor_.now();
  if (!record.fetch || record.fetch->commit.term != raft->term())
    record.fetch = {{raft->term(), std::max(raft->commit(), Index(1))}, now};
  SharedNode& node = *group.shared_node();
  if (node.fetch_state(record.fetch->commit.index)) return true;
  if (group.is_range() || node.machine_fault() != MachineFault::failed) return false;
  const bool has_new_entries = raft->commit() > record.fetch->commit.index.next();  // besides a new leader's own
  return has_new_entries && now >= record.fetch->began + (timeouts_for_an_offer * options_.election_timeout) &&
         group.node()->status().snapshot_bytes_wanted == 0;
}

std::vector<GroupId> Rebuilder::unfit() const {
  std::vector<GroupId> groups;
  for (const auto& [id, record] : records_) {
    if (record.is_unfit) groups.push_back(id);
  }
  return groups;
}

void Rebuilder::remove(GroupId group, bool is_moved) {
  const auto record = records_.extract(group);
  if (!record || !is_moved || has_given_up()) return;
  given_up_until_ = executor_.now() + (time_to_forget * (1 << times_given_up_));
  times_given_up_ = std::min(times_given_up_ + 1, most_attempts);
}

}  // namespace keel::multi
