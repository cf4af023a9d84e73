#include "hosts/ranges/range_splitter.hpp"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

namespace keel::multi {
namespace {

// In election timeouts.
constexpr int shortest_split_pause = 5;
constexpr int longest_split_pause = 600;
constexpr int patience_with_splits = 60;  // before a warning

}  // namespace

// A machine that has stopped does not answer, so its measurement is given up here.
void RangeSplitter::look(const HostedGroup& group) {
  const GroupId id = group.id();
  if (group.raft() == nullptr) return remove(id);
  RangeMachine* const range = group.machine().range();
  if (range == nullptr || !range->may_be_large() || !group.leads()) {
    waiting_.erase(id);
    return;
  }
  if (const auto retry = retries_.find(id); retry != retries_.end() && executor_.now() < retry->second.at) return;
  if (!take_turn(id)) return;
  measured_ = id;
  range->find_split_key([this, id](Result<std::string> key) {
    if (measured_ != id) return;
    measured_ = {};
    const Instant began = executor_.now();
    if (!key || key->empty()) return end(id, began, key ? Result<void>() : std::unexpected(key.error()));
    splitting_ = id;
    split_(id, std::move(*key), [this, id, began](const Result<void>& made) {
      splitting_ = {};
      end(id, began, made);
    });
  });
}

// The longest wait comes first, because a range that is overwritten all the time needs one measurement after another.
// A sleeping range may get its next look much later, and does not hold up the others until then.
bool RangeSplitter::take_turn(GroupId group) {
  const Instant now = executor_.now();
  Wait& own = waiting_.try_emplace(group, Wait{now}).first->second;
  own.seen_at = now;
  const auto is_ahead = [&](const auto& other) {
    return other.second.since < own.since && now < other.second.seen_at + timeout_;
  };
  if (measured_ != GroupId() || splitting_ != GroupId() || std::ranges::any_of(waiting_, is_ahead)) return false;
  waiting_.erase(group);
  return true;
}

void RangeSplitter::remove(GroupId group) {
  waiting_.erase(group);
  if (measured_ == group) measured_ = {};
}

// An attempt that ends with `conflict` or `unsupported` has cost nothing. Any other has written to the catalogue, and may have paused
// the range until the split was abandoned. So the range then gets most of the time, and more with each failure.
void RangeSplitter::end(GroupId group, Instant began, const Result<void>& result) {
  const Instant now = executor_.now();
  const Duration shortest = shortest_split_pause * timeout_;
  const Duration longest = longest_split_pause * timeout_;
  std::erase_if(retries_, [&](const auto& each) { return each.second.at + longest <= now; });
  if (result) {
    retries_.erase(group);
    return;
  }
  Retry& retry = retries_.try_emplace(group, Retry{began}).first->second;
  const bool is_indivisible = result.error().code == ErrorCode::unsupported;
  const bool was_free = is_indivisible || result.error().code == ErrorCode::conflict;
  retry.pause = was_free ? shortest : std::clamp(std::max(2 * retry.pause, 8 * (now - began)), shortest, longest);
  retry.at = now + retry.pause;
  const bool may_pass = !is_indivisible && now < retry.failing_since + patience_with_splits * timeout_;
  if (may_pass || now < next_warning_) return;
  next_warning_ = now + longest;
  warn_(fmt::format("group {} is larger than ranges.split_bytes, and cannot be split: {}", group.value(),
                    result.error().message));
}

}  // namespace keel::multi
