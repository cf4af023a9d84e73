#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <span>
#include <vector>

#include <boost/unordered/unordered_flat_map.hpp>

#include "hosts/links/loop_links.hpp"
#include "hosts/replicas/hosted_group.hpp"

namespace keel::multi {

// Says when a sleeping leader tries again to catch up a follower whose host is short of space. Nobody can predict what
// will fit there, so each wake-up is an attempt, and the pauses between failed attempts double. A snapshot may take
// several attempts, because the follower first makes room. Entries that were refused twice more just need space.
class CatchUpRetries {
 public:
  static constexpr int first_pause = 4;  // ticks
  static constexpr int longest_pause = 512;

  struct Gap {
    NodeId peer;
    Index match;
    Index base;  // of the leader's log
    Index last;

    bool operator==(const Gap&) const = default;
  };

  // Call when the group has gone to sleep while a follower lags by `gap`.
  void schedule(GroupId group, const Gap& gap, std::uint64_t free_bytes) {
    Lag& lag = lags_[group];
    if (lag.gap != gap) lag = {gap, free_bytes};
    if (lag.ticks_left == 0) lag.ticks_left = lag.pause;
  }
  void forget(GroupId group) { lags_.erase(group); }

  // Returns the groups to wake. A pause ends early if the follower's host has gained space since the earlier attempts.
  [[nodiscard]] std::vector<GroupId> tick(const PeerStates& hosts) {
    std::vector<GroupId> due;
    for (auto& [group, lag] : lags_) {
      if (lag.ticks_left == 0) continue;
      const auto host = hosts.find(lag.gap.peer);
      if (host != hosts.end() && host->second.free_bytes / 9 * 8 > lag.free_bytes) {
        lag = {lag.gap, host->second.free_bytes};
      } else if (--lag.ticks_left == 0) {
        const bool needs_space = lag.gap.match >= lag.gap.base && lag.pause > first_pause;
        lag.pause = needs_space ? longest_pause : std::min(2 * lag.pause, longest_pause);
      }
      if (lag.ticks_left == 0) due.push_back(group);
    }
    return due;
  }

 private:
  struct Lag {
    Gap gap;
    std::uint64_t free_bytes = 0;  // of the peer
    int pause = first_pause;
    int ticks_left = 0;  // 0 during an attempt
  };

  std::map<GroupId, Lag> lags_;
};

// Puts idle groups to sleep, and wakes those that Raft::sleep asks to be woken.
//
// A leader sleeps at once, and only notifies its followers. A follower that misses the note, or cannot sleep, wakes the
// leader again, at the latest after an election timeout. So a lost note costs a few messages, and no note needs an answer.
// A follower that wakes by itself, for example to trim its log, wakes its leader at the next tick. Otherwise two such
// followers would elect another leader.
class Quiescence {
 public:
  // No more groups are started or woken for an election while this many have not gone back to sleep. Otherwise their
  // messages would delay the heartbeats of the others, and cause more elections.
  static constexpr std::size_t max_settling = 512;
  // On a crowded loop, only one tick in so many visits a group that does nothing but replicate.
  static constexpr int ticks_between_visits = 5;

  // What the space on this host's disk is enough for.
  enum class Space : std::uint8_t { none, to_follow, to_lead };
  using Visited = std::span<HostedGroup* const>;

  Quiescence(const HostedGroups& groups, LoopLinks& links, const SpaceLedger& ledger)
      : groups_(groups), links_(links), ledger_(ledger) {}

  // Call when the group's replica has just started.
  void add(GroupId group);
  void remove(GroupId group) {
    awake_.erase(group.value());
    restarted_.erase(group);
    short_of_space_.erase(group);
    retries_.forget(group);
    offered_.erase(group);
  }
  void note_snapshot_offer(GroupId group) { offered_.insert(group); }
  // Call before a `tick`, to spare the replicas of restarted hosts their election timeout. Unless that
  // `is_allowed`, they only wait for the first tick at which it is.
  void campaign_after_restart(bool is_allowed);
  // Call before each `tick`.
  void watch_space();
  // Call once per heartbeat interval, before the HostHeartbeat. On a crowded loop, groups that were written stay awake for
  // a while: they will probably be written again, and waking costs as much as a second of heartbeats.
  // Unless it `may_skip`, the next tick visits all groups that are awake.
  void tick(Visited visited, bool is_crowded, bool may_skip);
  // Whether another group may begin to elect now.
  [[nodiscard]] bool has_room() const { return load_ < max_settling * load_of_election; }
  [[nodiscard]] std::size_t awake() const { return awake_.size(); }
  // The groups that this tick visits, in the order of their ids. Pass them to `tick`.
  [[nodiscard]] std::vector<HostedGroup*> groups_to_visit() const;
  // How many of the others had new entries at their last visit.
  [[nodiscard]] std::size_t skipped_with_entries() const { return skipped_with_entries_; }
  // Something has happened to the group, so the next tick visits it if it is awake.
  void visit_soon(GroupId group);

  // The loop calls these functions for the events of HostLinks::Listener.
  void before_message(HostedGroup& group, const PeerMessage& message);
  void after_message(HostedGroup& group);
  void on_notes(NodeId host, const HostHeartbeat& heartbeat);
  void on_lost_messages(NodeId host);
  void on_host_gone(NodeId host);
  void on_host_back(NodeId host);
  void on_lapse(NodeId host);

 private:
  static constexpr std::size_t load_of_election = 4;  // relative to a replica that only catches up with its leader

  struct Awake {
    HostedGroup* group;
    Index last = {};     // the replica's last log index at the previous visit
    NodeId leader = {};  // the leader that it knew then
    int tied_ticks = 0;  // ticks since the group's election has ended without a winner
    int tie_pause = 0;   // ticks to wait in addition: one for each tie since the last leader
    int idle_ticks = 0;  // ticks since the log has last grown
    int ticks_to_skip = 0;
    int skipped_ticks = 0;    // since the last visit
    int ticks_to_settle = 0;  // remaining ticks for which the group counts towards `max_settling`
    std::size_t load = load_of_election;
    std::optional<Instant> heard_before_waking = {};  // Follower::last_heard, until the tick after it woke by itself
  };
  // Why a sleeping group waits to be woken.
  enum class Alarm : std::uint8_t { check, leader_is_gone };

  [[nodiscard]] bool has_quorum(const Raft& raft) const;
  [[nodiscard]] bool may_sleep(const HostedGroup& group) const;
  [[nodiscard]] bool is_short_of_space(const Progress& peer, const HostedGroup& group) const;
  bool sleep_as_follower(HostedGroup& group, NodeId leader, LogPosition last);
  [[nodiscard]] bool visit(Awake& seen, bool is_crowded, bool may_skip);
  void schedule_retry(const HostedGroup& group);
  void begin_settling(GroupId group);
  void break_tie(HostedGroup& group, Awake& seen);
  void wake_silent_leader(const HostedGroup& group, Awake& seen);
  bool sleep(HostedGroup& group);
  void woken(HostedGroup& group);
  [[nodiscard]] std::vector<HostedGroup*> awake_groups(int most_ticks_to_skip) const;
  void ring(GroupId id, Alarm alarm);

  const HostedGroups& groups_;
  LoopLinks& links_;
  const SpaceLedger& ledger_;
  CatchUpRetries retries_;
  std::set<GroupId> offered_;  // followers that were offered a snapshot since they last slept with the whole log
  // Each tick goes through all of these. Whatever it does to a group posts a turn, so that no group wakes meanwhile.
  boost::unordered_flat_map<std::uint64_t, Awake> awake_;
  std::map<GroupId, Alarm> alarms_;
  std::map<GroupId, Space> short_of_space_;  // followers, with the space that there was when they went to sleep
  std::map<GroupId, int> restarted_;         // replicas that have found no leader yet, with the ticks since their start
  bool is_called_by_leader_ = false;         // the message in delivery is from the leader of a sleeping follower
  int ticks_with_more_space_ = 0;
  Space space_ = Space::to_lead;
  std::size_t skipped_with_entries_ = 0;
  std::size_t load_ = 0;  // of the groups that are settling
};

}  // namespace keel::multi
