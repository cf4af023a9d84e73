#pragma once

#include <map>
#include <utility>

#include "hosts/catalogue/learner_pace.hpp"
#include "hosts/links/loop_links.hpp"
#include "hosts/replicas/bridged_stores.hpp"
#include "keel/port/log_store.hpp"
#include "keel/raft/raft.hpp"
#include "node/state/shared_parts.hpp"

namespace keel::multi {

// Estimates the disk space of the other hosts, for the groups of one loop: what their heartbeats have reported, less
// what this loop's leaders may have sent them since. Without any majority, space is not a group's problem, and counts
// as unlimited.
class PeerSpace {
 public:
  // Other loops and other hosts send entries too, so each byte of this loop counts for all `threads` of all other
  // hosts.
  PeerSpace(const LoopLinks& links, std::size_t threads, const SpaceLedger& ledger)
      : links_(links), threads_(threads), ledger_(ledger) {}

  [[nodiscard]] bool has_full_peer() const { return links_.has_full_peer(); }
  [[nodiscard]] Capacity capacity_of(const Cluster& group) const;
  [[nodiscard]] bool majority_stores(const Raft& leader, SpaceUse use, std::uint64_t bytes) const;

  void count_proposed(const Leader& leader, std::uint64_t bytes);
  // On each tick, call `begin_tick`, and then `count_backlog` for each group that is awake.
  void begin_tick();
  void count_backlog(const Raft& raft);
  // Call on each tick. The estimate of space can be wrong, and then a leader has entries that no follower can store,
  // which hold up the deletion or the move after them. Returns whether the leader should step down, so that its
  // successor drops those entries.
  [[nodiscard]] bool is_blocked(GroupId group, const Raft& leader, Instant now);

 private:
  // The bytes sent to a peer that its reported space may not reflect. The loop gets a report with its own tick, when
  // the report is up to a tick old.
  struct Unreported {
    std::uint64_t since_last_tick = 0;
    std::uint64_t since_tick_before = 0;
  };

  struct Blockage {
    Index stored_until;  // by the best follower
    Instant since;
  };

  [[nodiscard]] bool is_nearly_full(const Progress& peer, const Raft& leader) const;

  const LoopLinks& links_;
  const std::uint64_t threads_;
  const SpaceLedger& ledger_;
  std::map<GroupId, Blockage> blockages_;
  std::map<GroupId, Blockage> last_blockages_;  // at the tick before
  std::map<NodeId, Unreported> unreported_;
};

// A group's log as its node sees it. Its space is what the other groups leave, on this host and on a majority of the
// group. A command that no majority can store would stay in the leader's log, and hold up the deletion or the move
// after it.
class BudgetedLog final : public LogStore, public SharedLogStore, public SharedSpace {
 public:
  // A leader accepts a command of any size while its uncommitted bytes are below this limit, so a large command need
  // not wait until the group is idle.
  [[nodiscard]] static std::size_t max_backlog(std::uint64_t segment_bytes) {
    return std::min<std::size_t>(8u << 20, segment_bytes / 2);
  }

  BudgetedLog(LogStore& log, SpaceLedger& ledger, PeerSpace& peers, bool has_state_on_disk)
      : log_(log), ledger_(ledger), peers_(peers), has_state_on_disk_(has_state_on_disk) {}

  // Call when the node has started.
  void serve(const Raft& raft);
  // Makes a leader refuse commands while it is the only voter: see Label::needs_other_voters.
  void need_other_voters() { needs_other_voters_ = true; }
  [[nodiscard]] std::optional<Error> check_voters() const;
  // See Shortage::machine_behind.
  void set_machine_behind(bool is_behind) { is_machine_behind_ = is_behind; }
  // Call on each tick while the group's leader is here, and awake.
  void pace_learner(Instant now) { pace_.look(*raft_, now); }

  Result<Recovered> open() override { return log_.open(); }
  void write(WriteBatch batch, Completion<void> done) override;
  void append(std::span<const Entry> entries, Completion<void>&& done) override;
  void read(IndexRange range, std::size_t max_bytes, Completion<std::vector<Entry>> done) override {
    log_.read(range, max_bytes, std::move(done));
  }
  [[nodiscard]] bool can_replace() const override { return log_.can_replace(); }
  void replace(Entry entry, Completion<void> done) override { log_.replace(std::move(entry), std::move(done)); }
  [[nodiscard]] LogStats stats() const override { return log_.stats(); }
  void close() override;

  [[nodiscard]] Shortage shortage(SpaceUse use, std::uint64_t bytes) const override;
  [[nodiscard]] bool majority_stores(SpaceUse use, std::uint64_t bytes) const override {
    return leader() == nullptr || peers_.majority_stores(*raft_, use, bytes);
  }
  [[nodiscard]] std::optional<Error> check_backlog(EntryKind kind) const override;
  [[nodiscard]] Pressure pressure() const override;
  [[nodiscard]] bool is_majority_full() const {
    return peers_.has_full_peer() && is_barred_by_majority(SpaceUse::leadership);
  }
  void reserve(std::uint64_t bytes) override;
  void end_turn() override;

 private:
  [[nodiscard]] const Leader* leader() const;
  [[nodiscard, gnu::cold]] bool is_barred_by_majority(SpaceUse use) const;

  LogStore& log_;
  shared::GroupLog* const direct_ = dynamic_cast<shared::GroupLog*>(&log_);  // null if the log is on another thread
  BridgedLog* const bridged_ = dynamic_cast<BridgedLog*>(&log_);             // null otherwise
  SpaceLedger& ledger_;
  PeerSpace& peers_;
  const bool has_state_on_disk_;
  const Raft* raft_ = nullptr;  // null before `serve` and after `close`
  bool needs_other_voters_ = false;
  bool is_machine_behind_ = false;
  SpaceLedger::Reservation reserved_ = ledger_.reserve_entries();
  LearnerPace pace_;
  Index written_until_;  // the last entry that was given to `log_`
};

}  // namespace keel::multi
