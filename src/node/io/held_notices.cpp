#include "node/io/held_notices.hpp"

#include <algorithm>
#include <variant>

namespace keel {

bool HeldNotices::holds(const Message& message, Index prompt_until, Instant now) {
  if (const auto* append = std::get_if<AppendRequest>(&message.body)) {
    note_append(message.to, *append, now);
    return false;
  }
  const auto* notice = std::get_if<Heartbeat>(&message.body);
  const bool is_notice = notice != nullptr && notice->round == 0;
  if (is_notice) {
    drop_up_to(message.to, notice->commit);
    if (!first_notice_) first_notice_ = now;
  }
  if (!is_notice || credit_ < least_credit || announced_ < prompt_until) {
    release();  // the answer to a follower's read, for example, is of no use without the notice
    return false;
  }
  if (held_.empty()) held_since_ = *first_notice_;
  held_.push_back(message);
  if (!timer_.is_set()) arm_timer();
  return true;
}

void HeldNotices::note_append(NodeId to, const AppendRequest& append, Instant now) {
  if (const auto since = std::exchange(first_notice_, std::nullopt)) {
    const Duration gap = close_gap + gap_per_entry * static_cast<Duration::rep>(append.entries.size());
    const bool is_close = now - *since <= std::min(gap, longest_hold);
    credit_ = std::clamp(credit_ + (is_close ? 1 : -miss_cost), 0, 2 * least_credit);
  }
  announced_ = append.commit;
  drop_up_to(to, std::min(append.commit, append.previous.index + append.entries.size()));
}

void HeldNotices::drop_up_to(NodeId to, Index commit) {
  std::erase_if(held_,
                [&](const Message& held) { return held.to == to && std::get<Heartbeat>(held.body).commit <= commit; });
}

// One timer outlasts several notices, because setting it costs a system call.
void HeldNotices::arm_timer() {
  timer_.at(held_since_ + longest_hold, [this, since = held_since_] {
    if (!held_.empty()) held_since_ == since ? release() : arm_timer();
  });
}

void HeldNotices::release() {
  if (held_.empty()) return;
  for (Message& notice : std::exchange(held_, {}))
    send_(std::move(notice));
}

}  // namespace keel
