#include "hosts/space/snapshot_slots.hpp"

#include <algorithm>
#include <utility>

namespace keel::multi {
namespace {

constexpr std::uint64_t least_snapshot_budget = 32u << 10;
// A save that has got no piece for this many election timeouts may hang, and no longer keeps others waiting.
constexpr int patience_with_saves = 30;

}  // namespace

// Replicas that began to wait at about the same time go in any order, because each asks only with its next heartbeat.
bool SnapshotSlots::admit(GroupId group, Receivers receivers, Instant now) {
  Wait& own = waiting_.try_emplace(group, Wait{now, now}).first->second;
  own = {own.since, now, std::move(receivers)};
  const bool is_first = has_unserved(own.receivers);
  const std::uint64_t budget = std::max(options_.log_bytes / options_.threads, least_snapshot_budget);
  if (!is_first && (saving_ >= max_saving || bytes_ >= budget)) return false;
  const auto is_ahead = [&](const auto& other) {
    return other.second.since + options_.election_timeout < own.since &&
           (!is_first || has_unserved(other.second.receivers));
  };
  if (std::ranges::any_of(waiting_, is_ahead)) return false;
  served_.insert(own.receivers.begin(), own.receivers.end());
  ++saving_;
  slots_.insert_or_assign(group, IdleWatch(now));
  waiting_.erase(group);
  return true;
}

bool SnapshotSlots::has_unserved(const Receivers& receivers) const {
  return std::ranges::any_of(receivers, [this](NodeId host) { return !served_.contains(host); });
}

void SnapshotSlots::remove(GroupId group) {
  slots_.erase(group);
  waiting_.erase(group);
}

void SnapshotSlots::tick(Instant now, const std::function<Use(GroupId)>& use_of) {
  std::erase_if(waiting_, [&](const auto& each) { return each.second.asked_at + options_.election_timeout <= now; });
  saving_ = bytes_ = 0;
  served_.clear();
  for (auto each = slots_.begin(); each != slots_.end();) {
    auto& [group, save] = *each;
    const Use use = use_of(group);
    if (use.bytes) save = IdleWatch(now);
    const Duration idle = save.idle_time(use.reads, now);
    const bool is_saving = !use.bytes && idle < patience_with_saves * options_.election_timeout;
    saving_ += is_saving ? 1 : 0;
    bytes_ += use.bytes.value_or(0);
    if (is_saving || use.bytes > 0u) served_.insert(use.receivers.begin(), use.receivers.end());
    each = use.bytes == 0u ? slots_.erase(each) : std::next(each);
  }
}

}  // namespace keel::multi
