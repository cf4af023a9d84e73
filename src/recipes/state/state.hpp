#pragma once

#include <deque>
#include <map>
#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "recipes/state/draft.hpp"
#include "recipes/state/locks.hpp"
#include "recipes/state/maps.hpp"
#include "recipes/state/queues.hpp"

namespace keel::recipes {

// The outcomes of the latest commands, so that a command that is sent again is not applied again. Unlike sessions, this
// needs nothing from a cluster's beginning, and nothing that a sender must open or keep alive.
class Outcomes {
 public:
  static constexpr std::size_t max_kept = 65'536;

  // The outcome of an earlier copy of the command; `forgotten` if one may have been dropped; empty if there was none.
  [[nodiscard]] std::optional<Outcome> find(const Request& request) const;
  [[nodiscard]] bool contains(CommandId id) const { return by_id_.contains(id); }
  void add(CommandId id, Index index, Outcome outcome);

  void save(ByteWriter& out) const;
  void load(ByteReader& in);

 private:
  std::map<CommandId, Outcome> by_id_;
  std::deque<std::tuple<Index, CommandId, Outcome>> order_;  // the oldest first; `save` needs no lookups
  Index last_dropped_;
};

// The replicated state of the recipes. It depends only on the commands, and on their indexes, times and levels.
class State {
 public:
  // Takes the format level of the next command or timer. Below level 4, rules and bytes are those of release 0.4. The
  // new ones stay once they have begun, because a group that is imported begins at level 2 again.
  void follow_level(std::uint32_t level);
  // Applies a command that has passed `check`, after the deadlines up to `now`.
  Answer execute(const Request& command, Index index, WallTime now);
  // Applies the timer.
  void expire(Index index, WallTime now);

  // Leaves Answer::index to the caller.
  [[nodiscard]] Answer answer(const Request& query) const;
  [[nodiscard]] RecipeReport report(std::size_t limit) const;
  // The log time at which the timer must fire.
  [[nodiscard]] WallTime next_deadline() const;
  // Whether any command was executed. Until then, the recipes add nothing to snapshots and digests.
  [[nodiscard]] bool was_used() const { return last_command_ != Index(); }
  // A hash of a few totals, which costs nothing. It shows a replica that has missed a command, but not a changed value.
  [[nodiscard]] std::uint64_t digest() const;

  // Returns the size of what it has appended. Locks, outcomes and changes have low bounds, and are encoded at once.
  std::uint64_t save(Draft& draft) const;
  void save(std::vector<std::byte>& bytes) const;
  [[nodiscard]] static std::optional<State> load(ByteView bytes);

 private:
  [[nodiscard]] Step step_at(Index index, WallTime now);
  [[nodiscard]] WallTime first_lease_deadline() const;
  void advance(Index index, WallTime now);
  void plan_check(Index index, Index seen);
  Outcome carry_out(const Request& command, Step& step);
  void restart_lease(const Request& command, const Outcome& outcome, const Step& step);
  Outcome add_to_counter(const Request& command, Step& step);
  void save_end(ByteWriter& out) const;

  Index last_command_;
  WallTime last_time_{};  // of a command or timer
  std::uint64_t last_number_ = 0;
  bool has_level_four_ = false;
  LeaseClock clock_;  // shows the log time below level 4
  Maps maps_;
  Locks locks_;
  Queues queues_;
  SnapshotMap<std::string, std::uint64_t> counters_;  // those that are not 0, in two's complement
  std::uint64_t counter_bytes_ = 0;
  std::uint64_t saved_counter_bytes_ = saved_number_size;
  Outcomes outcomes_;
};

}  // namespace keel::recipes
