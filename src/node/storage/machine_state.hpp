#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "node/identity/metadata_store.hpp"
#include "node/state/applier.hpp"
#include "node/state/digester.hpp"
#include "node/state/runtime.hpp"

namespace keel {

// Whether a state is the one that callers were told of: see StateProof.
enum class StateTrust : std::uint8_t { proven, suspended, unproven, changed };

struct MachineStateNeeds {
  Runtime& node;
  MetadataStore& metadata;
  Applier& applier;
  MachineDigester& digester;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// What the node knows about its state machine: how far the state has come, and whether it can still be trusted.
class MachineState : private MachineStateNeeds {
 public:
  // Is called once, when applying stops for good. No caller can be answered from then on.
  using Stopped = std::function<void(const Error& why)>;
  // `applied`: the last entry that the machine has at the start.
  MachineState(const MachineStateNeeds& needs, Index applied, WallTime log_time, Stopped stopped);

  // Call this before the first turn: a difference that was found before the restart still holds.
  void start();

  // Whether the state machine has failed, or its state differs from the majority's. Then nothing is applied any more.
  [[nodiscard]] bool is_broken() const { return is_broken_; }
  [[nodiscard]] bool differs() const { return metadata.notes().differs_at != Index(); }
  [[nodiscard]] const std::optional<Error>& failure() const { return failure_; }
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

  [[nodiscard]] StateTrust trust() const { return trust_; }
  void set_trust(StateTrust trust) { trust_ = trust; }
  // Also true while there is nothing to prove.
  [[nodiscard]] bool is_proven() const { return trust_ == StateTrust::proven || !needs_proof(); }
  // The state counts as lost, but no snapshot is asked for until `want_snapshot`.
  void set_changed(const Error& why, bool holds_callers);
  // Whether callers wait while a changed state is replaced, or are refused: see StateReload.
  [[nodiscard]] bool holds_callers() const { return trust_ == StateTrust::changed && holds_callers_; }
  [[nodiscard]] bool refuses_callers() const {
    return is_barred_ || (trust_ == StateTrust::changed && !holds_callers_);
  }
  // This release has crashed on a command that an older leader has answered, so no reload makes the node ready.
  [[nodiscard]] bool is_barred() const { return is_barred_; }
  void set_barred(bool is_barred) { is_barred_ = is_barred; }
  void release_callers() { holds_callers_ = false; }
  // Whether the state has differed from that of the present leader, and so is likely to do so again.
  [[nodiscard]] bool has_other_release() const { return has_other_release_; }
  void leader_changed() { has_other_release_ = false; }
  [[nodiscard]] Error why_changed() const { return {ErrorCode::failed, why_changed_}; }
  // Whether the leader had the same results up to this entry: see ResultCheck.
  [[nodiscard]] bool is_confirmed(Index index) const { return index <= unconfirmed_after_.value_or(index); }
  void set_unconfirmed_after(std::optional<Index> index) { unconfirmed_after_ = index; }

  // No snapshot here is intact, so the leader's is needed.
  [[nodiscard]] bool is_lost() const { return is_lost_; }
  void lose() { is_lost_ = true; }
  // The entry that a snapshot must contain to replace the lost state; empty if none is wanted now.
  [[nodiscard]] std::optional<Index> wanted_snapshot() const;
  void want_snapshot(Index entry) { wanted_ = entry; }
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
  // The bytes of the entries applied since the newest snapshot was taken.
  [[nodiscard]] std::uint64_t log_bytes() const { return log_bytes_; }
  void snapshot_covers(std::uint64_t bytes) { log_bytes_ -= std::min(log_bytes_, bytes); }
  // The last entry that Raft knows to be applied.
  [[nodiscard]] Index reported() const { return reported_; }
  void report_to_raft();

 private:
  void stop_applying();
  [[nodiscard]] bool needs_proof() const;

  Stopped stopped_;
  std::optional<Error> failure_;
  bool is_broken_ = false;
  bool is_suspect_ = false;
  bool is_damaged_ = false;
  bool is_lost_ = false;
  bool holds_callers_ = false;
  bool is_barred_ = false;
  bool has_other_release_ = false;
  StateTrust trust_ = StateTrust::proven;
  std::string why_changed_;
  std::optional<Index> unconfirmed_after_;
  std::optional<Index> wanted_;
  std::uint64_t restores_ = 0;
  Index applied_at_start_;
  Index restored_at_;
  Index last_command_;
  Index reported_;
  WallTime log_time_;
  std::uint64_t log_bytes_ = 0;
};

}  // namespace keel
