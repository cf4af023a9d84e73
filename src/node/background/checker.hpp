#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "node/background/check_results.hpp"
#include "node/background/check_schedule.hpp"
#include "node/background/verifiers.hpp"
#include "node/commands/proposer.hpp"
#include "node/identity/founding.hpp"
#include "node/identity/messenger.hpp"
#include "node/identity/metadata_store.hpp"
#include "node/state/digester.hpp"
#include "node/state/machine_reports.hpp"
#include "node/state/runtime.hpp"
#include "node/storage/log_space.hpp"
#include "node/storage/machine_state.hpp"
#include "node/storage/progress_watch.hpp"
#include "node/storage/snapshot_digests.hpp"
#include "node/storage/snapshot_set.hpp"
#include "node/storage/versions.hpp"

namespace keel {

struct CheckerNeeds {
  Runtime& node;
  const MetadataStore& metadata;
  Messenger& messenger;
  MachineDigester& digester;
  MachineReports& reports;
  const Founding& founding;
  MachineState& state;
  const SnapshotSet& snapshot_set;
  LogSpace& space;
  const Versions& versions;
  const SnapshotDigests& digests;
  Proposer& proposer;
  Applier& applier;
  const ProgressWatch& progress;
  Raft& raft = node.raft();
  const NodeOptions& options = node.options();
};

// Notices that replicas differ.
//
//   leader    appends an entry of kind `check`, at an interval and when a member asks for one
//   member    digests its state at that entry, beside normal work, and reports the digest to all others (MachineReports)
//   member    judges for itself (CheckResults), and stops serving if a majority of the voters has another digest
class Checker : private CheckerNeeds {
 public:
  explicit Checker(const CheckerNeeds& needs) : CheckerNeeds(needs) {}

  void run();
  [[nodiscard]] std::optional<Instant> next_deadline() const;
  void handle_report(NodeId from, const Sender& sender, const MachineReport& report);
  // Sends this node's report again if the member has not confirmed it. A member drops reports until it has met this
  // start, and the group may be asleep before the next report is due.
  void repeat_report(NodeId member);
  void heard_leader() { has_heard_leader_ = true; }
  // For Node::verify.
  void verify(Duration timeout, Completion<StateCheck> done);
  [[nodiscard]] bool has_callers() const { return !verifiers_.empty(); }
  void end_all(const Error& why) { verifiers_.end_all(why, node.completions()); }
  // The latest check for which no more digests are expected.
  [[nodiscard]] std::optional<StateCheck> latest() const { return results_.latest(checked_members()); }

  // Whether the check entry that comes next must wait for a snapshot. Then `resume_applying` tells the applier when it
  // may go on.
  [[nodiscard]] bool waits_for_snapshot();
  void resume_applying();
  // The machine is idle, and has the state at this check entry.
  void check_state(Index index, std::uint32_t format_level);
  void digest_finished(const DigestAt& digest);
  // Requests a check after a skipped command, in case some member has applied that command.
  void command_skipped(Index index) { last_skipped_ = index; }

 private:
  [[nodiscard]] CheckResults::Members checked_members() const;
  [[nodiscard]] Instant patience_ends_at() const;
  void exchange_reports();
  void note_own_verdict();
  [[nodiscard]] MachineFacts own_facts() const;
  bool needs_check();
  void answer_verifiers();

  CheckSchedule schedule_{options.check_interval, node.now()};
  CheckResults results_;
  Verifiers verifiers_;
  std::shared_ptr<const Configuration> reported_to_;  // the configuration whose members get this node's reports
  DigestAt own_digest_;                               // at the latest check that this node has digested
  Index last_skipped_;
  std::optional<Instant> waits_until_;  // set while a check entry waits
  Index waits_after_;                   // the entry before the waiting check entry
  bool has_heard_leader_ = false;       // in this turn
  const Term last_term_at_start_ = raft.log().last().term;
};

}  // namespace keel
