#include "hosts/links/commit_notices.hpp"

#include <algorithm>
#include <utility>

namespace keel::multi {
namespace {

constexpr std::uint64_t ticks_for_a_note = 4;  // the follower's tick, its host's heartbeat, and their ways
constexpr std::uint64_t prompt_ticks = 30;
static_assert(prompt_ticks > CommitNotices::ticks_between_writes + (2 * ticks_for_a_note),
              "a consumer's note must hold until the note for the busy group's next write");
constexpr std::uint64_t crowded_ticks = 3;

}  // namespace

void CommitNotices::look(const Raft& raft, SharedNode& node, History& history) {
  const Index last = raft.log().last().index;
  const bool has_grown = std::exchange(history.last, last) != last;
  if (has_grown) {
    ++grown_;
    if (tick_ > history.defer_until) history.defer_from = std::max(history.defer_from, tick_ + ticks_for_a_note);
    history.defer_until = tick_ + ticks_between_writes;
  }
  if (raft.role() == RoleName::leader)
    return node.defer_commit_notices(is_crowded() && tick_ >= history.defer_from && tick_ < history.defer_until);
  const bool waits = has_grown && raft.leader() != nobody && node.take_consumer_activity();
  if (waits && links_.is_up(raft.leader())) links_.tell_to_wake(raft.leader(), raft.options().group);
}

void CommitNotices::end_tick(std::size_t skipped) {
  ++tick_;
  if (std::exchange(grown_, 0) + skipped >= crowd_) crowded_until_ = tick_ + crowded_ticks;
}

void CommitNotices::on_wake_note(History& history) const { history.defer_from = tick_ + prompt_ticks; }

}  // namespace keel::multi
