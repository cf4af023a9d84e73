#include "server/multi/commit_notices.hpp"

#include <utility>

namespace keel::multi {
namespace {

constexpr std::uint64_t prompt_ticks = 20;
constexpr std::uint64_t deferred_ticks = 3;

}  // namespace

void CommitNotices::look(HostedGroup& group) {
  const Raft* const raft = group.raft();
  if (raft == nullptr) return;
  Seen& seen = seen_[group.id()];
  seen.tick = tick_;
  const Index last = raft->log().last().index;
  const bool has_grown = std::exchange(seen.last, last) != last;
  grown_ += has_grown ? 1 : 0;
  if (has_grown) seen.defer_until = tick_ + deferred_ticks;
  SharedNode& node = *group.shared_node();
  if (group.leads())
    return node.defer_commit_notices(is_crowded_ && tick_ < seen.defer_until && tick_ >= seen.prompt_until);
  // A follower that has just woken is seen for the first time, also if it has no new entries.
  const bool waits = has_grown && raft->leader() != nobody && node.take_consumer_activity();
  if (waits && links_.is_up(raft->leader())) links_.tell_to_wake(raft->leader(), group.id());
}

void CommitNotices::end_tick() {
  std::erase_if(seen_, [this](const auto& each) { return each.second.tick != tick_; });
  is_crowded_ = std::exchange(grown_, 0) >= crowd_;
  ++tick_;
}

void CommitNotices::on_wake_note(GroupId group) {
  if (const auto found = seen_.find(group); found != seen_.end()) found->second.prompt_until = tick_ + prompt_ticks;
}

}  // namespace keel::multi
