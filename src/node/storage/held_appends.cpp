#include "node/storage/held_appends.hpp"

#include <algorithm>
#include <utility>

#include "keel/raft/log.hpp"

namespace keel {

void HeldAppends::hold(Message message) {
  const auto& request = std::get<AppendRequest>(message.body);
  std::size_t bytes = 0;
  for (const Entry& entry : request.entries)
    bytes += Log::cost(entry);
  Held& place = held_[request.previous.index];
  if (place.bytes >= bytes) return;
  held_bytes_ += bytes - place.bytes;
  place = {std::move(message), bytes};
  while (held_.size() > max_held || (held_.size() > 1 && held_bytes_ > max_held_bytes))
    (void)take(std::prev(held_.end()));
}

Message HeldAppends::take(std::map<Index, Held>::iterator at) {
  held_bytes_ -= at->second.bytes;
  return std::move(held_.extract(at).mapped().message);
}

void HeldAppends::clear() {
  held_.clear();
  held_bytes_ = 0;
}

void HeldAppends::drop_before(Term term) {
  for (auto at = held_.begin(); at != held_.end();) {
    const auto next = std::next(at);
    if (at->second.message.term < term) (void)take(at);
    at = next;
  }
}

bool HeldAppends::holds(LogPosition position) const {
  const auto next = held_.lower_bound(position.index);
  if (next == held_.begin()) return false;
  const Entries& entries = std::prev(next)->second.entries();
  return std::ranges::any_of(entries,
                             [&](const Entry& entry) { return LogPosition{entry.term, entry.index} == position; });
}

}  // namespace keel
