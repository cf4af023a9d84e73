#pragma once

#include <deque>
#include <set>

#include <boost/unordered/unordered_flat_map.hpp>

#include "hosts/backups/copy_replay.hpp"
#include "hosts/catalogue/catalogue.hpp"
#include "hosts/links/commit_notices.hpp"
#include "hosts/placement/peer_watch.hpp"
#include "hosts/ranges/range_splitter.hpp"
#include "hosts/replicas/balancer.hpp"
#include "hosts/replicas/closing_snapshots.hpp"
#include "hosts/replicas/loop_versions.hpp"
#include "hosts/replicas/quiescence.hpp"
#include "hosts/replicas/rebuilder.hpp"
#include "hosts/replicas/release_watch.hpp"
#include "hosts/space/cache_trimmer.hpp"
#include "hosts/space/disk_replicas.hpp"
#include "hosts/space/memory_budget.hpp"
#include "hosts/space/space_reclaimer.hpp"
#include "keel/raft/random.hpp"
#include "runtime/port/scoped_timer.hpp"
#include "server/ports/recipe_view.hpp"

namespace keel::multi {

// The hosts' heartbeats notice failures. With thousands of groups awake, Raft's heartbeats would be most of the
// work. Those are not merged into one message, because each would still need a turn of its node, which is most of the
// cost.
[[nodiscard]] inline Duration heartbeat_interval_of_groups(const HostOptions& options) {
  return std::max(options.heartbeat_interval, options.election_timeout / 4);
}

// A split that a replica on this host has applied.
struct AppliedSplit {
  Index parent_since;  // Label::since of the parent's replica
  Origin child;
  Birth birth;
  Result<InitialState> state;  // or the machine's refusal
  bool is_trusted = true;      // the parent's state
};

// The replicas that run on one executor, with their sleep and their leaderships. Lives on that executor, and reaches
// the rest of its host only through a bridge.
class GroupLoop final : private HostedGroup::Listener {
 public:
  static constexpr std::size_t max_lines_per_tick = 4;
  // At most this many groups at a time receive a snapshot of more than one piece. Leaders repeat the offers that are
  // ignored.
  static constexpr std::size_t max_receiving = 4;

  // What a loop tells its host. All calls run on the host's executor.
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void before_split(const Origin& child, Completion<SplitOutcome> done) = 0;
    [[nodiscard]] virtual SplitFacts facts_of_split(GroupId child, Index created) const = 0;
    virtual void on_split(AppliedSplit split, Completion<SplitOutcome> done) = 0;
    // A range that this host leads should be split at this key.
    virtual void on_large_range(GroupId group, std::string key, Completion<void> done) = 0;
    // The replica with this Label::since should start again, with a new state machine.
    virtual void on_unfit_replica(GroupId group, Index since) = 0;
    virtual void on_line(LogSubject subject, LogLevel level, const std::string& line) = 0;
    // As HostVersions::note.
    virtual void on_machine(std::uint64_t kind, std::uint32_t version) = 0;
    // The loop wants another call of `start_waiting`.
    virtual void on_room_for_starts() = 0;
  };
  // What all loops of a host have in common.
  struct Common {
    const HostOptions& options;
    ClusterId cluster;
    HostLinks& links;
    Owner& owner;
    Admission& admission;
    SpaceLedger& ledger;
    const HostsFormat& format;
    std::size_t crowd;  // see CommitNotices
    TrimRounds& trim_rounds;
    RangeStore* ranges;  // null without HostOptions::ranges
    net::Worker::Kind worker_kind;
    Acceptance acceptance;
  };
  // What the host sends to each loop once per heartbeat interval.
  struct Tick {
    PeerStates peers;
    std::uint64_t leads_on_other_loops = 0;
    bool is_draining = false;
    bool is_disk_stalled = false;
    bool balances = false;  // the loops take turns, or each would even out the whole difference
    bool allows_early_elections = false;
  };
  struct Unfit {
    std::vector<GroupId> own;  // ascending
    std::vector<UnfitPeer> peers;
  };
  struct Totals {
    std::uint64_t awake = 0;
    bool is_drained = false;
    bool is_busy = false;        // too busy or too full for more leaderships
    bool has_given_up = false;   // as in Rebuilder
    bool has_last_copy = false;  // likewise
    ReleaseFindings release = {};
  };

  GroupLoop(const Common& common, Executor& executor, Bridge& bridge, std::uint64_t seed);

  // Any thread may call `shared`, `leads` and `closing`.
  [[nodiscard]] const HostedGroup::Shared& shared() const { return shared_; }
  [[nodiscard]] std::size_t leads() const { return balancer_.leads(); }
  [[nodiscard]] ClosingSnapshots& closing() { return closing_; }

  [[nodiscard]] const HostedGroups& groups() const { return groups_; }
  void add(std::shared_ptr<HostedGroup> group);
  // Must not be called from a callback of the replica that is removed. `is_moved`: the group lives on elsewhere.
  void remove(GroupId id, bool is_moved);
  // Likewise, for a replica that is about to be added again. Its tasks of `while_leading` wait for that. `then` runs on
  // the host's executor, when the old machine can no longer change what the new one will find.
  void stop_for_restart(GroupId id, Task then);
  // Erases the keys of a range's replica, which was removed.
  void erase_range(GroupId id, Index since) const { RangeMachine::erase(*shared_.ranges, id, since); }
  // Starts up to `most` replicas, as far as there is room for their elections.
  void start_waiting(std::size_t most);
  // Returns the group's replica, and starts it if it is still waiting. Null if this loop has no such replica.
  [[nodiscard]] HostedGroup* find_started(GroupId id);
  // Replays a log copy to make a backup. Only one replay may run at a time. `done` runs on the host's executor.
  void replay(GroupId id, LogCopy copy, Completion<BackupInMemory> done);
  void tick(Tick tick);
  void publish();
  [[nodiscard]] LoopVersions& versions() { return versions_; }
  [[nodiscard]] Totals totals() const;
  void accept_release();
  [[nodiscard]] GroupRecipeMetrics recipes() const;
  [[nodiscard]] Unfit unfit() const;
  // `stop` and `release` apply to every replica, with the rules of HostedGroup::stop and HostedGroup::retire.
  void stop();
  void release();
  [[nodiscard]] RetiredMachines& retired() { return retired_; }

  // The host forwards the events of HostLinks::Listener to these functions.
  void on_group_message(PeerMessage&& message);
  void on_notes(NodeId host, const HostHeartbeat& heartbeat);
  void on_lost_messages(NodeId host) { quiescence_.on_lost_messages(host); }
  void on_dropped_queue(NodeId host, GroupId group) { links_.report_unreachable(group, host); }
  void on_capacity(NodeId host, Capacity capacity) { links_.set_capacity(host, capacity); }
  void on_host_gone(NodeId host);
  void on_host_back(NodeId host);
  void on_lapse(NodeId host) { quiescence_.on_lapse(host); }

 private:
  struct Delivery {
    std::shared_ptr<SnapshotSource> state;
    Completion<SplitOutcome> done;
  };

  void require_format();
  void take_out(GroupId id, std::string why);
  void ask_for_restart(const HostedGroup& group);
  [[nodiscard]] bool has_disk_space_for(const SnapshotOffer& offer, const HostedGroup& group);
  [[nodiscard]] bool has_room_for(const SnapshotOffer& offer, GroupId id);
  [[nodiscard]] bool keeps_transfer_slot(GroupId id, IdleWatch& transfer) const;
  [[nodiscard]] Completion<SplitOutcome> hold(GroupId parent, Completion<SplitOutcome> done);
  [[nodiscard]] bool have_all_hosts_space() const;
  void report_machine(std::uint64_t kind, std::uint32_t version);
  void retire_replays();
  void hurry_children();
  void watch_states_on_disk(Quiescence::Visited visited);
  [[nodiscard]] std::uint64_t steps_of_range(GroupId id) const;
  void split_range(GroupId group, std::string key, Completion<void> done);
  void warn(const std::string& line) const { log_.write(LogSubject::replication, LogLevel::warn, line); }

  void look_up_split(GroupId parent, const Origin& child) override;
  void ask_to_split(GroupId parent, const Origin& child, Completion<SplitOutcome> done) override;
  [[nodiscard]] bool counts_refusals() const override { return true; }
  void deliver(GroupId parent, const Origin& child, const Birth& birth, Result<InitialState> state,
               Completion<SplitOutcome> done) override;
  void on_started(HostedGroup& group) override;
  void on_state_changed(HostedGroup& group) override { unpublished_.insert(group.id()); }
  void on_event(HostedGroup& group, const NodeEvent& event) override;
  [[nodiscard]] bool is_paused(GroupId group) const override { return deliveries_.contains(group); }
  [[nodiscard]] NodeOptions node_options() override;
  [[nodiscard]] std::uint64_t share_of_log() const override;

  const HostOptions& options_;
  const HostsFormat& format_;
  std::uint16_t required_format_ = 0;  // all running groups have heard of it
  Owner& owner_;                       // only for tasks on the bridge
  Bridge& bridge_;
  Random random_;
  const EventLog log_;
  LoopLinks links_;
  const SpaceLedger& ledger_;
  PeerSpace peer_space_{links_, options_.threads, ledger_};
  RetiredMachines retired_;
  TurnQueue turns_;
  const HostedGroup::Shared shared_;
  HostedGroups groups_;
  boost::unordered_flat_map<std::uint64_t, HostedGroup*> by_id_;  // the same groups: each message needs one
  CommitNotices notices_;
  Quiescence quiescence_{groups_, links_, ledger_};
  Balancer balancer_{groups_, links_};
  SpaceReclaimer reclaimer_{groups_, shared_.executor};
  Rebuilder rebuilder_{options_,         groups_,        retired_,
                       shared_.executor, shared_.ranges, std::bind_front(&GroupLoop::ask_for_restart, this)};
  std::map<GroupId, std::shared_ptr<LeaderWork>> kept_work_;  // of the replicas that are being restarted
  PeerWatch peer_watch_{links_};
  ReleaseWatch release_watch_{groups_, links_, options_.election_timeout};
  ClosingSnapshots closing_{options_, groups_, shared_.executor};
  DiskReplicas disk_replicas_;
  RangeSplitter splitter_{shared_.executor, options_.election_timeout, std::bind_front(&GroupLoop::split_range, this),
                          std::bind_front(&GroupLoop::warn, this)};
  GroupId looked_at_;  // the last sleeping group that `watch_states_on_disk` has visited
  LoopVersions versions_{groups_, std::bind_front(&GroupLoop::report_machine, this)};
  BacklogWatch backlog_{options_};
  CacheTrimmer caches_{groups_, MemoryBudget(options_.memory_bytes).caches / options_.threads};
  std::deque<GroupId> unstarted_;
  std::set<GroupId> unpublished_;  // replicas whose published state may be out of date
  // The groups that have begun to receive a large snapshot; some may have finished.
  std::map<GroupId, IdleWatch> receiving_;
  std::map<GroupId, std::shared_ptr<Delivery>> deliveries_;  // by parent
  std::map<GroupId, Instant> children_;                      // new ranges without a leader, and until when to hurry
  ScopedTimer next_hurry_{shared_.executor};
  std::unique_ptr<CopyReplay> replay_;
  std::vector<std::unique_ptr<CopyReplay>> ended_replays_;
  bool starts_between_ticks_ = false;  // set only while the disk has space and time for many starts
  std::size_t lines_ = 0;              // log lines since the last tick
  bool has_accepted_release_ = false;
};

}  // namespace keel::multi
