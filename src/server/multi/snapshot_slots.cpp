#include "server/multi/snapshot_slots.hpp"

#include <algorithm>

namespace keel::multi {
namespace {

constexpr std::uint64_t least_snapshot_budget = 32u << 10;
// A save that has got no piece for this many election timeouts may hang, and no longer keeps others waiting.
constexpr int patience_with_saves = 30;

}  // namespace

// Replicas that began to wait at about the same time go in any order, because each asks only with its next heartbeat.
bool SnapshotSlots::admit(GroupId group, bool is_for_full_host, Instant now) {
  Wait& own = waiting_.try_emplace(group, Wait{now, now}).first->second;
  own = {own.since, now, is_for_full_host};
  const Load& load = is_for_full_host ? of_all_ : of_hosts_with_space_;
  const std::uint64_t budget = std::max(options_.log_bytes / options_.threads, least_snapshot_budget);
  if (load.saving >= max_saving || load.bytes >= budget) return false;
  const auto is_ahead = [&](const auto& other) {
    return other.second.is_for_full_host == is_for_full_host &&
           other.second.since + options_.election_timeout < own.since;
  };
  if (std::ranges::any_of(waiting_, is_ahead)) return false;
  waiting_.erase(group);
  count(slots_.insert_or_assign(group, Slot{ProgressWatch(now), is_for_full_host}).first->second, {.saving = 1});
  return true;
}

void SnapshotSlots::remove(GroupId group) {
  slots_.erase(group);
  waiting_.erase(group);
}

void SnapshotSlots::tick(Instant now, const std::function<Use(GroupId)>& use_of) {
  std::erase_if(waiting_, [&](const auto& each) { return each.second.asked_at + options_.election_timeout <= now; });
  of_all_ = of_hosts_with_space_ = {};
  for (auto each = slots_.begin(); each != slots_.end();) {
    Slot& slot = each->second;
    const Use use = use_of(each->first);
    if (use.bytes) slot.save = ProgressWatch(now);
    const Duration idle = slot.save.idle_time(use.reads, now);
    const bool is_saving = !use.bytes && idle < patience_with_saves * options_.election_timeout;
    count(slot, {is_saving ? 1u : 0u, use.bytes.value_or(0)});
    each = use.bytes == 0u ? slots_.erase(each) : std::next(each);
  }
}

void SnapshotSlots::count(const Slot& slot, const Load& load) {
  const auto add_to = [&load](Load& sum) { sum = {sum.saving + load.saving, sum.bytes + load.bytes}; };
  add_to(of_all_);
  if (!slot.is_for_full_host) add_to(of_hosts_with_space_);
}

}  // namespace keel::multi
