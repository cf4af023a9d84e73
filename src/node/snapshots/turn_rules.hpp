// When a member may call StateMachine::snapshot, which can block its event loop for seconds. SaveSchedule gathers the
// facts, and carries out these decisions.
#pragma once

#include <cstdint>
#include <span>

#include "keel/base/ids.hpp"
#include "keel/base/time.hpp"
#include "keel/raft/cluster.hpp"

namespace keel {

enum class SaveLength : std::uint8_t { quick, unknown, slow };

// Predicts how long the next save blocks. Each `size` is an upper estimate of the state: the bytes of the newest
// snapshot and of the entries after it. A save is slow if it takes `limit` or more.
class SaveCost {
 public:
  void measured(Duration time, std::uint64_t size);
  // Computers differ, so a peer's time counts only while this node has no useful time of its own.
  void peer_measured(Duration time, std::uint64_t size, Duration limit);

  [[nodiscard]] SaveLength length(std::uint64_t size, Duration limit) const;
  [[nodiscard]] Duration last() const { return time_; }
  [[nodiscard]] bool is_own() const { return is_own_; }

 private:
  Duration time_{};
  std::uint64_t size_ = 0;
  bool is_own_ = false;
};

enum class SaveCause : std::uint8_t {
  policy,  // the other members will soon want to save too
  caller,  // take_snapshot, or a backup
  // A lack of space, a repair, a node that closes, or a peer that needs a newer snapshot. After a hand-over that peer
  // would ask the next leader, which would hand over too.
  urgent,
};

struct SaveFacts {
  SaveLength length = SaveLength::quick;
  SaveCause cause = SaveCause::policy;
  bool is_overdue = false;  // the member has waited as long as it may
  bool leads = false;
  bool has_turn = false;
  bool can_hand_over = false;  // the others could serve without this leader, and no attempt has failed for this save
};

enum class SaveStep : std::uint8_t { save, wait, hand_over };

[[nodiscard]] SaveStep next_step(const SaveFacts& facts);

// A voter as the leader sees it.
struct TurnTaker {
  enum class State : std::uint8_t {
    down,
    busy,  // it has the turn, is saving, or applies what it has missed meanwhile
    lagging,
    current,
  };
  NodeId id;
  State state = State::current;
  Duration waited = Duration::min();  // for its turn; negative if it wants none yet
};

// Whether a majority is alive without this voter.
[[nodiscard]] bool can_spare(NodeId id, std::span<const TurnTaker> voters, const Cluster& cluster);
// The voter that may save now, or `nobody`. It is the one that has waited longest, as soon as a majority is current
// without it. That condition ends after `patience_with_lag`, and is void for a voter that cannot be spared anyway.
[[nodiscard]] NodeId whose_turn(std::span<const TurnTaker> voters, const Cluster& cluster, Duration patience_with_lag);

}  // namespace keel
