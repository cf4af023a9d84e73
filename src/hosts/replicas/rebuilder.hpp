#pragma once

#include <functional>
#include <map>
#include <optional>
#include <vector>

#include "hosts/replicas/hosted_group.hpp"

namespace keel::multi {

// Rebuilds the replicas of one loop whose state machines have failed, hang, or could not be made. Such a replica first
// asks for its leader's snapshot (LogRelief), and then starts again with a new machine. If none comes, a failed one starts
// from its own state and log. It keeps its vote and its entries all the while, so a rebuild needs no majority and no spare
// host, and never costs the group a copy.
//
// The wait before a rebuild grows with each relapse: 5 s, 20 s, 80 s and so on, with an election timeout of 1 s.
//
// A range whose keys are damaged serves the others for as long as it leads or has no leader, because it may be the best
// copy. As a follower it fails on purpose, and then replaces all its keys by the leader's snapshot.
class Rebuilder {
 public:
  static constexpr int timeouts_before_first = 5;
  static constexpr int most_attempts = 8;
  // Damage says nothing about the next copy, so a damaged range is never given up, and its wait grows only so often.
  static constexpr int longest_wait_with_damage = 3;
  // Each loop fails only so many damaged ranges at a time, because the others would just wait for their snapshots.
  static constexpr std::size_t most_reloads = 4;
  // A replica that has worked for so long begins again with the shortest wait.
  static constexpr Duration time_to_forget = std::chrono::hours(1);

  // `ranges` may be null. `restart` must not act before it has returned.
  Rebuilder(const HostOptions& options, const HostedGroups& groups, const RetiredMachines& retired,
            const Executor& executor, const RangeLane* ranges, std::function<void(const HostedGroup&)> restart)
      : options_(options),
        groups_(groups),
        retired_(retired),
        executor_(executor),
        ranges_(ranges),
        restart_(std::move(restart)) {}

  // Call this for each replica that fails, and on each tick for each that is awake. A stuck one never sleeps.
  void look(HostedGroup& group);
  // `is_paused`: whether a group's machine waits for its host in a split, which looks like a hang.
  void tick(const std::function<bool(GroupId)>& is_paused);
  // `is_moved`: the group lives on elsewhere.
  void remove(GroupId group, bool is_moved);
  // The replicas that were unfit at the last tick, ascending.
  [[nodiscard]] std::vector<GroupId> unfit() const;
  // Whether an unfit replica was moved away lately. Placement must then not even out the hosts by sending it back. The
  // time is `time_to_forget` at first, and doubles with each relapse.
  [[nodiscard]] bool has_given_up() const { return executor_.now() < given_up_until_; }
  // Whether a replica may have writes that its peers have lost. Placement must then take nothing from this host.
  [[nodiscard]] bool has_last_copy() const;

 private:
  struct Record {
    Instant since;  // the last change of `is_unfit`, or the last attempt
    bool is_unfit = true;
    int attempts = 0;
    Index wanted = {};         // the entry that the leader's snapshot must have; 0 until the replica asks
    bool was_stopped = false;  // for its damage, after it had waited already
  };
  enum class Source : std::uint8_t { none, own_state, snapshot };

  void watch_damage(const std::function<bool(GroupId)>& is_paused);
  void stop_if_due(HostedGroup& group, const std::string& damage);
  [[nodiscard]] Duration usual_wait(GroupId group, int attempts) const;
  [[nodiscard]] std::optional<Duration> wait_of(HostedGroup& group, const Record& record) const;
  [[nodiscard]] Source find_source(HostedGroup& group, Record& record, Duration waited) const;
  void restart_if_due(HostedGroup& group, Record& record);

  const HostOptions& options_;
  const HostedGroups& groups_;
  const RetiredMachines& retired_;
  const Executor& executor_;
  const RangeLane* const ranges_;
  const std::function<void(const HostedGroup&)> restart_;
  RangeTable::DamagedReplicas damaged_;  // of the whole host, at the last tick
  std::map<GroupId, Record> records_;
  Instant given_up_until_ = Instant::min();
  int times_given_up_ = 0;
};

}  // namespace keel::multi
