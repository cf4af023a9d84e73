#include "server/multi/replicas/release_watch.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace keel::multi {

void ReleaseFindings::add(const ReleaseFindings& other) {
  is_in_doubt = is_in_doubt || other.is_in_doubt;
  avoids_leading = avoids_leading || other.avoids_leading;
  changed += other.changed;
  if (first_change.empty()) first_change = other.first_change;
}

void ReleaseWatch::add(const HostedGroup& group) {
  if (first_tick_ == Instant::max() && !group.is_range()) unstarted_.insert(group.id());
}

void ReleaseWatch::remove(GroupId group) {
  unstarted_.erase(group);
  unproven_.erase(group);
}

void ReleaseWatch::look(const HostedGroup& group) {
  const bool has_past = unstarted_.erase(group.id()) > 0;
  has_seen_machine_ = has_seen_machine_ || has_past;
  if (!group.records_results()) return;
  has_seen_records_ = true;
  const bool has_changed = group.raft() != nullptr && group.shared_node()->why_changed();
  has_yielded_ = has_yielded_ || (group.raft() != nullptr && group.shared_node()->has_yielded_to_fix());
  has_new_change_ = has_new_change_ || has_changed;
  if (has_past || has_changed) unproven_.insert(group.id());
}

// Such a group can prove nothing, and the hosts that it lacks may be waiting for this one to become ready.
bool ReleaseWatch::lacks_majority(const HostedGroup& group) const {
  const Raft* const raft = group.raft();
  return raft != nullptr && raft->leader() == nobody &&
         !raft->cluster().is_quorum([this](NodeId id) { return links_.is_up(id); });
}

// A replica that is being rebuilt is absent for a moment, and its doubt stays.
// A group that has failed on all its hosts must not keep them all unready for good.
void ReleaseWatch::tick(Instant now) {
  first_tick_ = std::min(first_tick_, now);
  std::erase_if(unproven_, [&](GroupId id) {
    const HostedGroup* const group = find_in(groups_, id);
    if (group == nullptr || group->raft() == nullptr) return false;
    const SharedNode& node = *group->shared_node();
    return node.may_serve_release() || (now >= first_tick_ + trial_ && node.has_failed_everywhere());
  });
  findings_ = {.avoids_leading = has_yielded_};
  changed_.clear();
  const bool knows_who_is_up = now >= first_tick_ + (2 * timeout_);
  bool has_doubt = !unstarted_.empty() && (has_seen_records_ || !has_seen_machine_);
  for (const GroupId id : unproven_) {
    const HostedGroup* const group = find_in(groups_, id);
    const auto why = group != nullptr && group->raft() != nullptr ? group->shared_node()->why_changed() : std::nullopt;
    has_doubt = has_doubt || why || group == nullptr || !knows_who_is_up || !lacks_majority(*group);
    if (why) changed_.push_back(id);
    if (why && ++findings_.changed == 1) findings_.first_change = fmt::format("group {}: {}", id.value(), why->message);
  }
  if (now >= trial_ends_) return;
  if (std::exchange(has_new_change_, false)) avoids_leading_until_ = now + trial_;
  if (!unproven_.empty() || !unstarted_.empty() || now == first_tick_) trial_ends_ = now + trial_;
  findings_.is_in_doubt = has_doubt;
  findings_.avoids_leading = has_yielded_ || (has_doubt && has_seen_records_) || now < avoids_leading_until_;
}

}  // namespace keel::multi
