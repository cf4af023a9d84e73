#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "node/identity/metadata_store.hpp"
#include "node/state/applier.hpp"
#include "node/state/digester.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/state_trust.hpp"

namespace keel {

// What the jobs in releases/ have decided, for the jobs that they are built on.
struct ReleaseCondition {
  bool awaits_level = false;     // the machine records its results, and the cluster's format level does not yet
  bool is_compared = false;      // a provisional state may be read, unless it is known to differ
  bool is_admitted = false;      // the node may be ready with another release than the era's
  bool is_held = false;          // until an operator accepts the release
  bool is_stuck = false;         // the state differs, and no member can replace it
  bool awaits_operator = false;  // the leader does
  bool differs = false;          // from the era's release
  bool needs_snapshot = false;   // which a provisional state may not save
  LogPosition era_entry;         // the last one with which this node has begun an era
  Index wants_check_after;
  std::string difference;  // NodeStatus::release_difference
};

// Why a node that has a state asks for the leader's snapshot: see StateReload.
enum class StateFetch : std::uint8_t { none, copy, state };

struct MachineStateNeeds {
  Runtime& node;
  MetadataStore& metadata;
  Applier& applier;
  MachineDigester& digester;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// What the node knows about its state machine: how far the state has come, and whether it can still be trusted.
//
//   condition    set by           ends                     occurs together with
//   -----------  ---------------  -----------------------  ---------------------------------------------------------
//   failed       any job          at a restart             anything; `is_broken` is this or `differs`
//   differs      Checker          when the node is rebuilt anything
//   suspect      Checker          at the next check        anything
//   damaged      a host           with the damage          anything
//   lost         Restorer         with a snapshot          no applying
//   provisional  EraWatch         see StateTrust           a guarded format level only
//   held, stuck  ReleaseAdmission see release_rules.hpp    a reported difference; a held node is not admitted
class MachineState : private MachineStateNeeds {
 public:
  // Is called once, when applying stops for good. No caller can be answered from then on.
  using Stopped = std::function<void(const Error& why)>;
  // `applied`: the last entry that the machine has at the start.
  MachineState(const MachineStateNeeds& needs, Index applied, WallTime log_time, Stopped stopped);

  // Call this before the first turn: a difference that was found before the restart still holds.
  void start();

  // Whether the state machine has failed, or its state differs from the majority's. Then nothing is applied any more.
  [[nodiscard]] bool is_broken() const { return failure_ || differs(); }
  [[nodiscard]] bool differs() const { return metadata.notes().differs_at != Index(); }
  [[nodiscard]] const Error* failure() const { return failure_.get(); }  // or null
  // Requires `is_broken`.
  [[nodiscard]] Error why_stopped() const;
  // `first`: the first entry that the state machine has not applied.
  void stop_as_failed(Index first, Error error);
  // `index`: the check that has shown the difference.
  void stop_as_different(Index index);
  // The majority had another digest at the latest check. If that is a hash of snapshots, the states may still be equal.
  [[nodiscard]] bool is_suspect() const { return is_suspect_; }
  void set_suspect(bool is_suspect) { is_suspect_ = is_suspect; }
  // The machine cannot read a part of its files, and so can make no snapshot.
  [[nodiscard]] bool is_damaged() const { return is_damaged_; }
  void set_damaged(bool is_damaged) { is_damaged_ = is_damaged; }

  [[nodiscard]] const StateTrust& trust() const { return trust_; }
  [[nodiscard]] StateTrust& trust() { return trust_; }
  [[nodiscard]] const ReleaseCondition& release() const { return release_; }
  [[nodiscard]] ReleaseCondition& release() { return release_; }
  // Whether a follower's release lets it be ready.
  [[nodiscard]] bool may_serve() const {
    return trust_.is_current() || (release_.is_admitted && (release_.is_compared || trust_.is_trusted()));
  }
  [[nodiscard]] bool refuses_callers() const { return release_.is_held || release_.is_stuck; }
  [[nodiscard]] Error why_refused() const { return {ErrorCode::failed, release_.difference}; }
  // Whether a leader must begin an era, or give way, before it may append a command.
  [[nodiscard]] bool awaits_era() const;
  // Whether the leader had the same results up to this entry: see ResultCheck.
  [[nodiscard]] bool is_confirmed(Index index) const { return index <= unconfirmed_after_.value_or(index); }
  void set_unconfirmed_after(std::optional<Index> index) { unconfirmed_after_ = index; }

  // No snapshot here is intact, so the leader's is needed.
  [[nodiscard]] bool is_lost() const { return is_lost_; }
  void lose() { is_lost_ = true; }
  // The entry that the leader's snapshot must contain; empty if none is wanted now.
  [[nodiscard]] std::optional<Index> wanted_snapshot() const;
  [[nodiscard]] StateFetch fetch() const { return fetch_; }
  // Nothing after `entry` is applied until a state has come, or the fetch is given up with StateFetch::none.
  void begin_fetch(StateFetch fetch, Index entry, NodeId source);
  // The member that is asked for snapshots: the leader, unless a fetch has named another.
  [[nodiscard]] NodeId snapshot_source() const {
    return fetch_ != StateFetch::none && fetch_source_ != nobody ? fetch_source_ : raft.leader();
  }
  [[nodiscard]] bool waits_for_state(Index entry) const { return fetch_ == StateFetch::state && entry > fetched_from_; }
  // A snapshot of the leader is durable here. Returns whether it is to replace the state.
  [[nodiscard]] bool take_fetched(const LogBase& snapshot);
  // Callers have got the leader's replies up to this entry, so no read may show an earlier state.
  void note_answered(Index entry) { answered_ = std::max(answered_, entry); }
  [[nodiscard]] Index answered() const { return answered_; }
  void restored(const LogBase& base);
  [[nodiscard]] std::uint64_t restores() const { return restores_; }
  // The entry up to which the state was built without computing digests: from disk, from a snapshot or by a replay.
  [[nodiscard]] Index restored_at() const { return restored_at_; }
  void passed_check(Index index) { restored_at_ = index; }

  // `envelope` is null for entries that the machine does not see.
  void applied(const Entry& entry, const Envelope* envelope);
  // The node's own state has reached a stored snapshot, without a restore.
  void reached(const LogBase& snapshot);
  // The time of the last applied command.
  [[nodiscard]] WallTime log_time() const { return log_time_; }
  // The last command that was applied since the start; 0: none.
  [[nodiscard]] Index last_command() const { return last_command_; }
  // The last entry that the machine had in its own files at the start.
  [[nodiscard]] Index applied_at_start() const { return applied_at_start_; }
  // The bytes of the entries applied since the newest snapshot was taken, unless that was for a release.
  [[nodiscard]] std::uint64_t log_bytes() const { return log_bytes_; }
  void snapshot_covers(std::uint64_t bytes) { log_bytes_ -= std::min(log_bytes_, bytes); }
  // The last entry that Raft knows to be applied.
  [[nodiscard]] Index reported() const { return reported_; }
  void report_to_raft();
  void check_invariants() const;

 private:
  void stop_applying();

  Stopped stopped_;
  std::unique_ptr<const Error> failure_;
  bool is_suspect_ = false;
  bool is_damaged_ = false;
  bool is_lost_ = false;
  StateFetch fetch_ = StateFetch::none;
  StateTrust trust_;
  ReleaseCondition release_;
  std::optional<Index> unconfirmed_after_;
  Index fetched_from_;
  NodeId fetch_source_ = nobody;
  Index answered_;
  std::uint64_t restores_ = 0;
  Index applied_at_start_;
  Index restored_at_;
  Index last_command_;
  Index reported_;
  WallTime log_time_;
  std::uint64_t log_bytes_ = 0;
};

}  // namespace keel
