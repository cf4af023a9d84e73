#include "server/group/retries.hpp"

#include <algorithm>
#include <utility>

namespace keel {

void Retries::add(std::unique_ptr<Retry> call, bool overloaded) {
  if (ended_ || executor_.now() >= call->deadline()) {
    Retry& last = *call;
    return last.give_up(std::move(call));
  }
  waiting_.push_back(std::move(call));
  overloaded_ = overloaded_ || overloaded;
  arm();
}

void Retries::arm() {
  if (timer_.is_set() || waiting_.empty()) return;
  const Instant now = executor_.now();
  pause_ = now < due_ + interval ? std::min(2 * pause_, interval) : first_pause;
  due_ = now + pause_;
  timer_.at(due_, [this] { round(); });
}

void Retries::round() {
  const std::size_t limit = std::exchange(overloaded_, false) ? few : waiting_.size();
  std::size_t tried = 0;
  for (std::unique_ptr<Retry>& call : std::exchange(waiting_, {})) {
    Retry& each = *call;
    if (executor_.now() >= each.deadline()) {
      each.give_up(std::move(call));
    } else if (tried < limit) {
      ++tried;
      each.again(std::move(call));
    } else {
      waiting_.push_back(std::move(call));
    }
  }
  arm();
}

void Retries::end() {
  ended_ = true;
  timer_.cancel();
  for (std::unique_ptr<Retry>& call : std::exchange(waiting_, {})) {
    Retry& each = *call;
    each.give_up(std::move(call));
  }
}

}  // namespace keel
