#pragma once

#include <cstdint>
#include <optional>

#include "client/log_source.hpp"

namespace keel::client {

// Decides whether a new history contains all commands that a consumer has received.
//
// The consumer reads its last command again in the new history. If the history has inherited that entry from its
// source, and index, term, time and bytes are equal, all earlier commands are equal too. If a snapshot has replaced the
// entry, the history's record says up to which index it shares the log of its source.
class ConsumerPast {
 public:
  void got(const FollowedCommand& last);
  // A snapshot has replaced all that the consumer had got.
  void forget() { last_.reset(); }

  // The command to read again; empty if the consumer has got none since it began or read a snapshot.
  [[nodiscard]] std::optional<Index> last_index() const;
  // Whether the history `next` has all received commands. `read` is the result of reading `next` from `last_index` on;
  // `own` is the consumer's history.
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
