#include "server/group/retries.hpp"

#include <algorithm>
#include <utility>

namespace keel {

// A call keeps its place, so commands that wait for a leader stay in their order. Under overload the calls take turns
// instead, because a later one may free space.
void Retries::add(std::unique_ptr<Retry> call, bool overloaded) {
  if (ended_ || executor_.now() >= call->deadline()) {
    Retry& last = *call;
    return last.give_up(std::move(call));
  }
  first_deadline_ = std::min(first_deadline_, call->deadline());
  if (call->place_ == 0 || overloaded) call->place_ = ++last_place_;
  const std::uint64_t place = call->place_;
  waiting_.emplace_hint(waiting_.end(), place, std::move(call));
  may_be_refused_ -= std::min<std::size_t>(may_be_refused_, 1);
  overloaded_ = overloaded_ || overloaded;
  arm();
}

void Retries::arm() {
  if (timer_.is_set() || waiting_.empty()) return;
  const Instant now = executor_.now();
  pause_ = now < due_ + interval ? std::min(2 * pause_, interval) : first_pause;
  due_ = now + pause_;
  timer_.at(due_, [this] {
    try {
      round();
    } catch (...) {  // of a caller's callback
      arm();
      throw;
    }
    arm();
  });
}

// A call that is refused at once has its turn only once.
void Retries::round() {
  end_expired();
  const Instant now = executor_.now();
  const bool tries_all =
      !std::exchange(overloaded_, false) && (may_be_refused_ > 0 || now >= all_tried_at_ + full_interval);
  if (tries_all) all_tried_at_ = now;
  may_be_refused_ = tries_all ? waiting_.size() : std::min(few, waiting_.size());
  auto next = waiting_.begin();
  for (std::size_t left = may_be_refused_; left > 0 && next != waiting_.end(); --left) {
    auto call = waiting_.extract(next);
    Retry& each = *call.mapped();
    each.again(std::move(call.mapped()));
    next = waiting_.upper_bound(call.key());
  }
}

void Retries::end_expired() {
  const Instant now = executor_.now();
  if (now < first_deadline_) return;
  Instant first = Instant::max();
  for (auto next = waiting_.begin(); next != waiting_.end();) {
    Retry& each = *next->second;
    if (now < each.deadline()) {
      first = std::min(first, each.deadline());
      ++next;
      continue;
    }
    auto call = waiting_.extract(next);
    each.give_up(std::move(call.mapped()));
    next = waiting_.upper_bound(call.key());
  }
  first_deadline_ = first;
}

void Retries::end() {
  ended_ = true;
  timer_.cancel();
  for (auto& [place, call] : std::exchange(waiting_, {})) {
    Retry& each = *call;
    each.give_up(std::move(call));
  }
}

}  // namespace keel
