#include "client/consumer_past.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "core/wire/checksum.hpp"

namespace keel::client {

ConsumerPast::Fingerprint ConsumerPast::fingerprint_of(const FollowedCommand& command) {
  return {{command.term, command.index}, command.time, wire::checksum_of(command.bytes)};
}

void ConsumerPast::got(const FollowedCommand& last) { last_ = fingerprint_of(last); }

std::optional<Index> ConsumerPast::last_index() const {
  return last_ ? std::optional(last_->position.index) : std::nullopt;
}

bool ConsumerPast::is_in(const HistoryRecord& next, HistoryId own, const Result<LogPart>& read) const {
  if (!last_) return false;
  if (next.taken_until != Index() && last_->position.index > next.taken_until) return false;
  if (read) return !read->commands.empty() && fingerprint_of(read->commands.front()) == *last_;
  return next.parent == own.number && last_->position.index <= next.shared_until;
}

// Following from `first_available` misses no command that the new history has added.
Error other_history_error(const HistoryRecord& next, HistoryId own, Index position) {
  const Index first = next.parent == own.number ? std::min(position, next.shared_until.next()) : Index(1);
  return {.code = ErrorCode::compacted,
          .message = fmt::format("entry {} is a position from before the cluster was restored or recovered, and the "
                                 "cluster may lack commands that this consumer has got: start from a snapshot",
                                 position.value()),
          .first_available = first.value(),
          .other_history = true};
}

}  // namespace keel::client
