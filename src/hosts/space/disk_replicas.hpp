#pragma once

#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <set>

#include "hosts/catalogue/idle_watch.hpp"
#include "hosts/replicas/hosted_group.hpp"
#include "hosts/space/snapshot_slots.hpp"

namespace keel::multi {

// When the replicas of a host that are on disk trim their logs: all in the same round, once together they have applied
// half of HostOptions::log_bytes. So a busy group gets as much of the log as it needs, one flush of a database serves all
// its ranges, and whole files of the log become garbage. Safe from any thread.
class TrimRounds {
 public:
  explicit TrimRounds(std::uint64_t log_bytes);

  // Counts applied bytes, and returns the number of the latest round.
  std::uint64_t add(std::uint64_t bytes);

 private:
  const std::uint64_t bytes_per_round_;
  std::atomic<std::uint64_t> bytes_ = 0;  // since the last round
  std::atomic<std::uint64_t> round_ = 0;
};

// The replicas of one loop whose machines are Flushable. It tells them when to trim their logs, limits their
// snapshots, and reserves the disk space that their machines will need. Lives on that loop.
class DiskReplicas {
 public:
  DiskReplicas(const HostOptions& options, Executor& executor, TrimRounds& rounds, SpaceLedger& ledger)
      : options_(options), executor_(executor), rounds_(rounds), ledger_(ledger) {}

  [[nodiscard]] bool empty() const { return replicas_.empty(); }
  // `group` has just started, and its machine is Flushable.
  void add(HostedGroup& group);
  // Call this after the replica's node has stopped.
  void remove(GroupId group);
  // Counts what the group has applied since the last look, and notices if its machine has fallen behind.
  void look(const HostedGroup& group);
  void tick();
  // Whether the group may receive a snapshot of this size, beside those that the host has accepted.
  [[nodiscard]] bool accept_snapshot(GroupId group, std::uint64_t bytes);

 private:
  class Replica final : public StateOnDisk, public std::enable_shared_from_this<Replica> {
   public:
    Replica(DiskReplicas& all, HostedGroup& group) : all_(all), group_(group) {}

    [[nodiscard]] SharedNode* node() const { return group_.raft() == nullptr ? nullptr : group_.shared_node(); }
    [[nodiscard]] SnapshotSlots::Use use_of_slot() const;
    [[nodiscard]] bool would_free_space(std::uint64_t snapshot_bytes) const;
    [[nodiscard]] bool is_receiving() const;
    [[nodiscard]] std::uint64_t bytes_received() const;
    [[nodiscard]] bool has_snapshot_to_load() const;  // or one that was loaded, and is not dropped yet
    void begin_flush();
    // Reserves space for the log while the machine is behind, and returns whether it is.
    bool watch_backlog();

    void flush(Completion<Index> done) override;
    [[nodiscard]] bool admit_snapshot() override;

   private:
    DiskReplicas& all_;
    HostedGroup& group_;
    Completion<Index> flushed_;
    SpaceLedger::Reservation backlog_ = all_.ledger_.reserve_machine_files();
    Index awaited_;  // a committed entry that the machine did not have at `awaited_since_`
    Instant awaited_since_{};
    std::optional<Instant> unflushed_since_;  // when the oldest flush that has not succeeded was asked for
  };

  struct Incoming {
    SpaceLedger::Reservation files;
    IdleWatch received;
  };

  [[nodiscard]] Incoming& incoming_of(GroupId group);
  void end_loaded_snapshots();
  void trim_if_due();

  const HostOptions& options_;
  Executor& executor_;
  TrimRounds& rounds_;
  SpaceLedger& ledger_;
  std::map<GroupId, Incoming> incoming_;  // the snapshots that were accepted, and are not yet loaded and dropped
  std::map<GroupId, std::shared_ptr<Replica>> replicas_;
  std::set<GroupId> to_flush_;
  std::set<GroupId> behind_;  // the replicas whose machines are behind
  SnapshotSlots slots_{options_};
  std::uint64_t grown_bytes_ = 0;  // not yet counted by `rounds_`
  std::uint64_t round_ = 0;
  int rounds_to_empty_ = 0;  // after so many more, the logs have nothing that was applied so far
  std::uint64_t ticks_ = 0;
};

}  // namespace keel::multi
