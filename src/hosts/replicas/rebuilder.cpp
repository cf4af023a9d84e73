#include "hosts/replicas/rebuilder.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "core/base/timeout.hpp"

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
  if (ranges_ != nullptr) watch_damage(is_paused);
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

void Rebuilder::watch_damage(const std::function<bool(GroupId)>& is_paused) {
  for (const auto& [id, before] : std::exchange(damaged_, ranges_->store.table()->damaged())) {
    HostedGroup* const group = find_in(groups_, id);
    if (group != nullptr && group->raft() != nullptr && !damaged_.contains(id))
      group->shared_node()->set_machine_damage({});
  }
  for (const auto& [id, damage] : damaged_) {
    HostedGroup* const group = find_in(groups_, id);
    if (group == nullptr || is_unfit_replica(*group) || group->shared_node()->is_restoring()) continue;
    group->shared_node()->set_machine_damage(fmt::format(
        "this replica's keys are damaged, and will be reloaded if another replica is healthy; check the disk: {}",
        damage.message));
    if (group->raft() != nullptr && !is_paused(id)) stop_if_due(*group, damage.message);
  }
}

// The replica serves during its wait, so that the keys it can read stay available if no healthy copy exists.
void Rebuilder::stop_if_due(HostedGroup& group, const std::string& damage) {
  if (group.leads() || group.raft()->leader() == nobody) return;
  const Instant now = executor_.now();
  Record& record = records_.try_emplace(group.id(), Record{now, false}).first->second;
  if (record.attempts > 0 && now < record.since + usual_wait(group.id(), record.attempts)) return;
  const auto is_reloading = [](const auto& each) { return each.second.was_stopped; };
  if (std::cmp_greater_equal(std::ranges::count_if(records_, is_reloading), most_reloads)) return;
  record = {.since = now, .attempts = record.attempts, .was_stopped = true};
  group.shared_node()->fail_machine({ErrorCode::corrupt, "this replica's keys are damaged: " + damage});
}

void Rebuilder::restart_if_due(HostedGroup& group, Record& record) {
  const bool is_damaged = damaged_.contains(group.id());
  const std::optional<Duration> wait = wait_of(group, record);
  if (!wait || (record.attempts == most_attempts && !is_damaged)) return;
  const Instant now = executor_.now();
  if (now < record.since + *wait) return;
  const Source source = find_source(group, record, now - record.since - *wait);
  if (source == Source::none) return;
  // The snapshot may have no later entry than the damaged keys, which a new machine would then keep.
  if (source == Source::snapshot && is_damaged) ranges_->store.table()->start_empty(group.id());
  record = {now, true, std::min(record.attempts + 1, most_attempts)};
  restart_(group);
}

Duration Rebuilder::usual_wait(GroupId group, int attempts) const {
  const int relapses = damaged_.contains(group) ? std::min(attempts, longest_wait_with_damage) : attempts;
  return (timeouts_before_first << (2 * relapses)) * options_.election_timeout;
}

// Empty if only a move can replace this replica. A state that differs is evidence, a failed node may have broken a rule
// of Raft, and a hung machine may still write to its files.
std::optional<Duration> Rebuilder::wait_of(HostedGroup& group, const Record& record) const {
  const Duration usual = record.was_stopped ? Duration() : usual_wait(group.id(), record.attempts);
  if (group.node() == nullptr) return usual;
  if (group.raft() == nullptr) return std::nullopt;
  const MachineFault fault = group.shared_node()->machine_fault();
  if (fault == MachineFault::failed) return usual;
  if (fault != MachineFault::hung || group.is_range() || !group.may_be_copied() || !retired_.has_room(group.id()))
    return std::nullopt;
  return usual + bounded_timeout(options_.max_machine_hang);
}

// What a new machine can start from. The leader's snapshot is best, because it is past the entry at fault.
// A hung machine gets nothing else: it may only be slow, and would begin the same command again.
Rebuilder::Source Rebuilder::find_source(HostedGroup& group, Record& record, Duration waited) const {
  const Raft* const raft = group.raft();
  if (raft == nullptr) return Source::own_state;
  SharedNode& node = *group.shared_node();
  if (raft->leader() != nobody && !group.leads()) {
    if (record.wanted == Index()) record.wanted = std::max(raft->commit(), Index(1));
    if (node.fetch_state(record.wanted)) return Source::snapshot;
    if (group.node()->status().snapshot_bytes_wanted != 0) return Source::none;
  }
  const bool has_waited = group.leads() || waited >= timeouts_for_an_offer * options_.election_timeout;
  return node.machine_fault() == MachineFault::failed && has_waited ? Source::own_state : Source::none;
}

std::vector<GroupId> Rebuilder::unfit() const {
  std::vector<GroupId> groups;
  for (const auto& [id, record] : records_) {
    if (record.is_unfit) groups.push_back(id);
  }
  return groups;
}

bool Rebuilder::has_last_copy() const {
  return std::ranges::any_of(records_, [this](const auto& each) {
    const HostedGroup* const group = find_in(groups_, each.first);
    return group != nullptr && group->may_be_last_copy();
  });
}

void Rebuilder::remove(GroupId group, bool is_moved) {
  const auto record = records_.extract(group);
  if (!record || !is_moved || has_given_up()) return;
  given_up_until_ = executor_.now() + (time_to_forget * (1 << times_given_up_));
  times_given_up_ = std::min(times_given_up_ + 1, most_attempts);
}

}  // namespace keel::multi
