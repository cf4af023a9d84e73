#pragma once

#include <cstdint>
#include <optional>

#include "client/log_source.hpp"

namespace keel::client {

// What a consumer has got so far, and whether a new history has all of that too.
//
// A command that a new history has taken from its source is the consumer's if index, term, time and bytes are the same, and then
// so are all before it. So the consumer reads its last command again. If a snapshot has replaced that one, the new history says how far it is its source's.
class ConsumerPast {
 public:
  void got(const FollowedCommand& last);
  // A snapshot has replaced all that the consumer had got.
  void forget() { last_.reset(); }

  // The command to read again; empty if the consumer has got none since it began or read a snapshot.
  [[nodiscard]] std::optional<Index> last_index() const;
  // `read`: the result of reading from `last_index` on in the history `next`. `own`: the consumer's history.
  [[nodiscard]] bool is_in(const HistoryRecord& next, HistoryId own, const Result<LogPart>& read) const;

 private:
  struct Fingerprint {
    LogPosition position;
    WallTime time;
    std::uint64_t checksum = 0;
    bool operator==(const Fingerprint&) const = default;
  };
  [[nodiscard]] static Fingerprint fingerprint_of(const FollowedCommand& command);

  std::optional<Fingerprint> last_;
};

// The error for a consumer at `position` of the history `own`, which cannot go on in the history `next`.
[[nodiscard]] Error other_history_error(const HistoryRecord& next, HistoryId own, Index position);

}  // namespace keel::client
