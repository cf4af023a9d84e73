#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "keel/base/time.hpp"
#include "keel/raft/cluster.hpp"
#include "node/state/small_map.hpp"

namespace keel {

// A wall clock minus this node's monotonic clock. It stays the same until somebody sets that wall clock.
using ClockOffset = WallTime::duration;

[[nodiscard]] inline ClockOffset offset_of(WallTime clock, Instant now) {
  return clock.time_since_epoch() - std::chrono::duration_cast<ClockOffset>(now.time_since_epoch());
}

// Finds the time that most voters' clocks show, from their answers to numbered questions.
//
// Two answers support each other only if both clocks showed that time at the same moment. Suppose that B answers with
// tomorrow's date and is corrected, and that A is then set to tomorrow. The latest readings have a majority for
// tomorrow, which the clocks never had. So when a clock jumps, only answers to later questions count. Until they have
// come, the agreed time runs on with the monotonic clock.
class ClockPoll {
 public:
  static constexpr ClockOffset tolerance = std::chrono::seconds(10);

  struct Answer {
    ClockOffset offset{};
    std::uint64_t question = 0;
    Instant received{};
  };

  // `own` is this node's clock, read before the first question is sent. Questions ascend, and are not 0. If the
  // peers answer at different moments, clocks that keep jumping can seem to agree. So `patience` counts in a row may
  // ask in vain for a move beyond the tolerance.
  ClockPoll(NodeId self, ClockOffset own, std::uint64_t first_question, int patience = 0)
      : self_(self),
        own_(own),
        lowest_own_(own),
        asked_(first_question),
        own_jumped_at_(first_question - 1),
        patience_(patience) {}

  // Call this before the question is sent.
  void ask(std::uint64_t question) { asked_ = std::max(asked_, question); }
  void read_own(ClockOffset own);
  // Returns false if the answer is impossible, or tells nothing new.
  bool hear(NodeId member, WallTime clock, std::uint64_t question, Instant now);
  void forget(NodeId member) { answers_.erase(member); }
  // Moves the agreed time as the answers since `oldest` demand, and returns whether a majority has answered. Call
  // `read_own` first. `reached` is a time that is known to have come.
  bool count(const Cluster& voters, Instant oldest, ClockOffset reached = ClockOffset::min());

  // Until a majority has answered, this is the earliest clock.
  [[nodiscard]] ClockOffset agreed() const { return agreed_ ? *agreed_ : earliest(); }
  [[nodiscard]] bool was_own_far_ahead() const { return own_ > agreed() + tolerance; }
  // Whether a majority has ever been near the agreed time. Otherwise that time may be far behind.
  [[nodiscard]] bool is_settled() const { return is_settled_; }
  [[nodiscard]] const SmallMap<NodeId, Answer>& answers() const { return answers_; }

 private:
  struct Bounds {
    ClockOffset low;   // a majority shows this time or a later one
    ClockOffset high;  // a majority shows this time or an earlier one
  };

  [[nodiscard]] std::optional<Bounds> bounds(const Cluster& voters, std::uint64_t after, Instant oldest) const;
  [[nodiscard]] ClockOffset earliest() const;

  NodeId self_;
  ClockOffset own_;
  ClockOffset lowest_own_;
  std::optional<ClockOffset> agreed_;
  std::uint64_t asked_;
  // The last question that was sent before this node saw its own clock jump, and before it saw any clock jump.
  std::uint64_t own_jumped_at_;
  std::uint64_t any_jumped_at_ = own_jumped_at_;
  int patience_;
  int far_counts_ = 0;
  bool is_settled_ = false;
  SmallMap<NodeId, Answer> answers_;
};

}  // namespace keel
