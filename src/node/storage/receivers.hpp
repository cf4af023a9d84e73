#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <vector>

#include "keel/raft/progress.hpp"

namespace keel {

// The peers that this leader has sent a snapshot to, until they have caught up. A receiver continues from the log after
// its transfer. If the log had moved on by then, it would need another snapshot, and under load it might never finish.
//
//   a receiver that                                        keeps the entries that it lacks
//   -----------------------------------------------------  -------------------------------
//   has not installed its snapshot                         no: the snapshot keeps them
//   has been silent or has stored nothing for too long     no
//   lags twice as far as when it first held the log back   as many as a named consumer
//   is any other                                           all
//
// No fixed bound in bytes would let each receiver catch up, because its lag depends on how long its transfer took.
class Receivers {
 public:
  // In election timeouts. Between these, a receiver may pause for twice the time that its transfer has cost.
  static constexpr int shortest_patience = 5;
  static constexpr int longest_patience = 30;

  struct Facts {
    std::span<const Progress> peers;  // empty unless this node leads and is awake
    Index base;                       // of the log
    Index commit;
    Instant now;
    Duration election_timeout;
  };
  // The first entries that must stay in the log.
  struct Needs {
    std::optional<Index> catching_up = {};
    std::optional<Index> falling_behind = {};
    bool operator==(const Needs&) const = default;
  };

  // `peer` reads a piece of the snapshot at this index.
  void note_piece(NodeId peer, Index snapshot, const Facts& facts);
  // What stays although the log could be compacted up to `recoverable`. A need moves only when `recoverable` rises, so
  // that a receiver's replies cause no compactions, but it ends at any time.
  [[nodiscard]] Needs needs(Index recoverable, const Facts& facts);
  // Whether a receiver has yet to catch up, and is still expected to.
  [[nodiscard]] bool is_any_behind(const Facts& facts) const;

 private:
  struct Receiver {
    NodeId id;
    Index snapshot;
    Instant first_piece;
    Instant last_piece = {};
    // How the receiver stood when `recoverable` last rose. All are 0 unless it holds the log back.
    struct Sample {
      Index recoverable;
      Index match;
      std::uint64_t lag;  // in entries
      std::uint64_t first_lag;
    } sample = {};
  };

  // Null if the receiver has caught up, or is no peer any more.
  [[nodiscard]] static const Progress* progress_if_behind(const Receiver& receiver, const Facts& facts);
  [[nodiscard]] static bool is_expected(const Receiver& receiver, const Progress& peer, const Facts& facts);
  void forget_finished(const Facts& facts);

  std::vector<Receiver> all_;
};

}  // namespace keel
