#include "hosts/replicas/release_watch.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "node/storage/machine_state.hpp"

namespace keel::multi {
namespace {

constexpr int patience_with_failed_groups = 60;  // election timeouts

}  // namespace

void ReleaseFindings::add(const ReleaseFindings& other) {
  is_in_doubt = is_in_doubt || other.is_in_doubt;
  refuses_callers = refuses_callers || other.refuses_callers;
  is_held = is_held || other.is_held;
  differing += other.differing;
  if (first_difference.empty()) first_difference = other.first_difference;
}

void ReleaseWatch::add(const HostedGroup& group) {
  if (first_tick_ == Instant::max() && !group.is_range()) unstarted_.insert(group.id());
}

void ReleaseWatch::remove(GroupId group) {
  unstarted_.erase(group);
  starting_.erase(group);
}

void ReleaseWatch::look(const HostedGroup& group) {
  const bool has_past = unstarted_.erase(group.id()) > 0;
  has_seen_machine_ = has_seen_machine_ || has_past;
  if (!group.records_results()) return;
  has_seen_records_ = true;
  if (has_past) starting_.insert(group.id());
  if (group.raft() != nullptr && !group.shared_node()->release().difference.empty()) differing_.insert(group.id());
}

// Such a group can prove nothing, and the hosts that it lacks may be waiting for this one to become ready.
bool ReleaseWatch::lacks_majority(const HostedGroup& group) const {
  const Raft* const raft = group.raft();
  return raft != nullptr && raft->leader() == nobody &&
         !raft->cluster().is_quorum([this](NodeId id) { return links_.is_up(id); });
}

const SharedNode* ReleaseWatch::node_of(GroupId id) const {
  const HostedGroup* const group = find_in(groups_, id);
  return group == nullptr || group->raft() == nullptr ? nullptr : group->shared_node();
}

// A replica that is being rebuilt is absent for a moment, and its doubt stays.
// A group that has failed on all its hosts must not keep them all unready for good.
void ReleaseWatch::tick(Instant now) {
  first_tick_ = std::min(first_tick_, now);
  const bool gives_up = now >= first_tick_ + (patience_with_failed_groups * timeout_);
  std::erase_if(starting_, [&](GroupId id) {
    const SharedNode* const node = node_of(id);
    return node != nullptr && (node->may_serve_release() || (gives_up && node->has_failed_everywhere()));
  });
  note_differences();
  const bool knows_who_is_up = now >= first_tick_ + (2 * timeout_);
  const auto raises_doubt = [&](GroupId id) {
    const HostedGroup* const group = find_in(groups_, id);
    return group == nullptr || !knows_who_is_up || !lacks_majority(*group);
  };
  const bool may_start_more = !unstarted_.empty() && (has_seen_records_ || !has_seen_machine_);
  findings_.is_in_doubt = findings_.is_held || may_start_more || std::ranges::any_of(starting_, raises_doubt);
}

void ReleaseWatch::note_differences() {
  std::erase_if(differing_,
                [this](GroupId id) { return node_of(id) == nullptr || node_of(id)->release().difference.empty(); });
  findings_ = {.differing = differing_.size()};
  changed_.clear();
  for (const GroupId id : differing_) {
    const ReleaseCondition& release = node_of(id)->release();
    const bool refuses = release.is_stuck || release.is_held;
    if (findings_.first_difference.empty() || (refuses && !findings_.refuses_callers))
      findings_.first_difference = fmt::format("group {}: {}", id.value(), release.difference);
    findings_.refuses_callers = findings_.refuses_callers || refuses;
    findings_.is_held = findings_.is_held || release.is_held;
    if (!node_of(id)->is_trusted()) changed_.push_back(id);
  }
}

}  // namespace keel::multi
